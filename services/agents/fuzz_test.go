package agents

import (
	"log/slog"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/agentspb"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
)

// FuzzCall answers arbitrary calls of other nodes: none may crash the owner of a room.
func FuzzCall(f *testing.F) {
	job, err := proto.Marshal(&livekit.Job{Id: "AJ_1", Room: &livekit.Room{Name: "r"}})
	require.NoError(f, err)
	for _, c := range []*pb.Call{
		{Body: &pb.Call_Supply{Supply: &pb.Supply{Groups: []*pb.Group{{Kind: 1, Agent: "a", Free: 1}}}}},
		{Body: &pb.Call_Offer{Offer: &pb.Offer{Job: job}}},
		{Body: &pb.Call_Stop{Stop: &pb.Stop{Job: "AJ_1", Worker: "AW_1", Absent: true}}},
		{Body: &pb.Call_News{News: &pb.News{Room: "r", Job: "AJ_1", Gone: true}}},
		{Body: &pb.Call_Change{Change: &pb.Change{Room: "r", Add: []byte(`{"v":1,"dispatches":[{"id":"AD_1"}]}`)}}},
		{Body: &pb.Call_Change{Change: &pb.Change{Room: "r", Remove: "AD_1"}}},
		{},
	} {
		b, err := proto.Marshal(c)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m := &fakeMesh{room: mesh.Room{Name: "r", ID: "RM_1", Owner: "a", Epoch: 1, CreatedAt: time.Now()}}
		n := &fakeNode{mesh: m, id: "a"}
		n.Agents = New(Deps{
			Cluster: clustertest.Alone("a"), Rooms: n,
			RoomInfo: func(mesh.Room) *livekit.Room { return &livekit.Room{} }, ParticipantInfo: func(*mesh.Participant) *livekit.ParticipantInfo { return nil },
		}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
		if c := new(pb.Call); proto.Unmarshal(b, c) == nil {
			n.execute(t.Context(), c)
		}
		n.step("r")
	})
}
