package cluster

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

// FuzzFeedBatches gives three batches to the receiving end. Whatever they are, it acknowledges exactly the messages that it has passed on since the
// latest loss, and a batch that is repeated passes nothing on.
func FuzzFeedBatches(f *testing.F) {
	batch := func(session, first uint64, messages int) []byte {
		b, err := proto.Marshal(&pb.Batch{Session: session, First: first, Messages: make([][]byte, messages), Incarnation: session / 10})
		require.NoError(f, err)
		return b
	}
	f.Add(batch(11, 0, 2), batch(11, 1, 3), batch(11, 9, 1))
	f.Add(batch(12, 0, 2), batch(11, 0, 1), batch(13, 0, 0))
	f.Add(batch(0, 0, 1), batch(11, 0, 1), batch(11, 1<<64-1, 2))
	f.Add(batch(11, 0, 1), batch(21, 0, 1), batch(11, 0, 1))
	f.Fuzz(func(t *testing.T, first, second, third []byte) {
		var received uint64
		feed := &Feed[[]byte]{cluster: &Cluster{log: slog.New(slog.DiscardHandler)}, cfg: FeedConfig[[]byte]{
			Receive:   func(context.Context, mesh.NodeID, *[]byte) { received++ },
			Lost:      func(mesh.NodeID) { received = 0 },
			Restarted: func(mesh.NodeID) {},
		}}
		in := &inFeed{turn: make(chan struct{}, 1)}
		for _, b := range [][]byte{first, second, third} {
			batch, err := decode[pb.Batch](b)
			if err != nil {
				return
			}
			feed.meet(t.Context(), "a", in, batch.GetIncarnation())
			before := received
			ack := feed.take(t.Context(), "a", in, batch)
			if ack.GetGap() {
				require.Equal(t, before, received)
				continue
			}
			require.Equal(t, received, ack.GetNext())
			require.Equal(t, ack.GetNext(), feed.take(t.Context(), "a", in, batch).GetNext())
			require.Equal(t, received, ack.GetNext())
		}
	})
}
