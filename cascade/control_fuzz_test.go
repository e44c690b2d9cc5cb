package cascade

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// FuzzControl passes any control message to a link. There must be no panic, and no source is sent without a valid
// request.
func FuzzControl(f *testing.F) {
	for _, m := range []*cascadepb.LinkMessage{
		linktest.Hello(1, 1, 2, 1),
		{Body: &cascadepb.LinkMessage_FlowOpen{FlowOpen: &cascadepb.FlowOpen{FlowId: 3, Room: "r", Source: "s", Path: []string{"peer"}, Hops: 1, Demand: wire.DemandMessage(linktest.AllLayers(0), 0)}}},
		{Body: &cascadepb.LinkMessage_FlowDemand{FlowDemand: &cascadepb.FlowDemand{FlowId: 3, Path: []string{"peer"}, Hops: 2}}},
		{Body: &cascadepb.LinkMessage_KeyframeRequest{KeyframeRequest: &cascadepb.KeyframeRequest{FlowId: 3, Encoding: 9}}},
		{Body: &cascadepb.LinkMessage_ClockUpdate{ClockUpdate: &cascadepb.ClockUpdate{FlowId: 1, Encoding: 2}}},
		{Body: &cascadepb.LinkMessage_FlowRefuse{FlowRefuse: &cascadepb.FlowRefuse{FlowId: 1}}},
		{Body: &cascadepb.LinkMessage_FlowAccept{FlowAccept: &cascadepb.FlowAccept{FlowId: 1}}},
		{Body: &cascadepb.LinkMessage_FlowLimit{FlowLimit: &cascadepb.FlowLimit{FlowId: 1, Encodings: 1}}},
		{Body: &cascadepb.LinkMessage_FlowClose{FlowClose: &cascadepb.FlowClose{FlowId: 3}}},
		{Body: &cascadepb.LinkMessage_SourceEnded{SourceEnded: &cascadepb.SourceEnded{FlowId: 1}}},
		{Body: &cascadepb.LinkMessage_LanesWanted{LanesWanted: &cascadepb.LanesWanted{Lanes: 1 << 30}}},
		{Body: &cascadepb.LinkMessage_LinkUse{LinkUse: &cascadepb.LinkUse{Wanted: true}}},
		{Body: &cascadepb.LinkMessage_LinkState{LinkState: &cascadepb.LinkState{Links: []*cascadepb.NodeLink{
			{Node: "third", Rtt: 80_000, Jitter: 900, LossIn: 300, LossOut: 65535}, {Node: "fourth", Down: true}, {Node: "self", Rtt: 1 << 31},
		}}}},
		{Body: &cascadepb.LinkMessage_Ping{Ping: &cascadepb.Ping{Token: 9}}},
		{Body: &cascadepb.LinkMessage_Pong{Pong: &cascadepb.Pong{Token: 9}}},
		wire.CloseMessage(cascadepb.CloseReason_CLOSE_REASON_IDLE),
	} {
		b, err := proto.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	cam := linktest.NewCamera("s", false, 2)
	h := linktest.NewHub(0)
	c, err := New(DefaultConfig(), Deps{
		Net: &linktest.Net{Hub: h, ID: "self"}, Resolve: linktest.ResolveAny,
		Local: func(mesh.NodeID, mesh.RoomName, mesh.SourceID) (*rtpstream.Source, bool) { return cam.Source, true },
	}, linktest.Quiet(), nil)
	if err != nil {
		f.Fatal(err)
	}
	remote := c.Remote(linktest.Room, linktest.NewCamera("TR_r", false, 2).MeshSource(), "peer")
	remote.Media().Subscribe(new(linktest.Counter)).SetDemand(linktest.AllLayers(0, 1))
	f.Fuzz(func(t *testing.T, b []byte) {
		var m cascadepb.LinkMessage
		if proto.Unmarshal(b, &m) != nil {
			return
		}
		ours, theirs := net.Pipe()
		defer func() { _ = ours.Close() }()
		l := newLink(newPeer(c, "peer"), theirs, 1, false)
		defer l.abandon()
		l.features.Store(wire.Features)
		l.rx.SetFlow(1, remote.remote.primary)
		for range 2 {
			l.dispatch(&m)
		}
		for _, fl := range l.served() {
			require.Less(t, fl.ID, uint32(wire.MaxFlowIDs))
			require.Equal(t, mesh.NodeID("peer"), fl.path[0])
		}
		l.endFlows()
		require.Zero(t, cam.Subscribers())
	})
}
