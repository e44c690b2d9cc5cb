package previous

import (
	"bytes"
	"context"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// replayedStream has what a peer sends, and discards the answers.
type replayedStream struct {
	io.Reader
	io.Writer
}

func (replayedStream) Close() error { return nil }

// FuzzDirectoryStream reads any bytes as the stream of a peer while a request waits. The feed gets only frames that are neither requests nor
// responses, and the request collects no more than its limit.
func FuzzDirectoryStream(f *testing.F) {
	var seed bytes.Buffer
	for _, frame := range []*pb.Frame{
		{Version: 1, Body: &pb.Frame_Hello{Hello: &pb.Hello{Incarnation: 1}}},
		{Version: 1, Room: "r", Body: &pb.Frame_Solicit{Solicit: &pb.Solicit{}}},
		{Version: 1, Room: "r", Body: &pb.Frame_Request{Request: &pb.Request{Id: 3}}},
		{Version: 1, Body: &pb.Frame_Response{Response: &pb.Response{Id: 1, More: true, Participants: []*pb.Participant{{Id: "p"}}}}},
		{Version: 1, Body: &pb.Frame_Response{Response: &pb.Response{Id: 1}}},
		{Version: 1, Body: &pb.Frame_Response{Response: &pb.Response{Id: 1}}},
	} {
		require.NoError(f, meshnet.WriteMessage(&seed, frame))
		f.Add(bytes.Clone(seed.Bytes()))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		const limit = 100
		d := &directoryStreams{
			hello: &pb.Frame{}, out: map[mesh.NodeID]*FrameStream{}, incoming: map[mesh.NodeID]*incomingFrames{}, pending: map[uint64]*directoryRequest{},
			feed: cluster.CarriedFeed{
				Spawn: func(func(context.Context)) bool { return false }, Meet: func(mesh.NodeID, uint64) {},
				Receive: func(_ context.Context, _ mesh.NodeID, message []byte) {
					var frame pb.Frame
					require.NoError(t, proto.Unmarshal(message, &frame))
					require.True(t, frame.GetRequest() == nil && frame.GetResponse() == nil)
				},
			},
		}
		pipe, err := d.open(t.Context(), "old", cluster.Route{Method: "request", Limits: cluster.Limits{AnswerBytes: limit}})
		require.NoError(t, err)
		d.receive(t.Context(), "old", replayedStream{bytes.NewReader(b), io.Discard})
		require.Empty(t, d.incoming)
		if len(d.pending) > 0 {
			require.LessOrEqual(t, len(pipe.(*directoryRequest).got.GetParticipants()), limit)
		}
	})
}
