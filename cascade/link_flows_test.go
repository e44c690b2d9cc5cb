package cascade

import (
	"net"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// newTestLink returns a link that does not run.
func newTestLink(t *testing.T) *link {
	t.Helper()
	c, err := New(DefaultConfig(), Deps{
		Net: &linktest.Net{Hub: linktest.NewHub(0), ID: "self"}, Resolve: linktest.ResolveAny,
		Local: func(mesh.NodeID, mesh.RoomName, mesh.SourceID) (*rtpstream.Source, bool) { return nil, false },
	}, linktest.Quiet(), nil)
	require.NoError(t, err)
	ours, theirs := net.Pipe()
	t.Cleanup(func() { _ = ours.Close() })
	l := newLink(c.peerLocked("peer"), theirs, 1, false)
	t.Cleanup(l.abandon)
	return l
}

func TestInvalidContexts(t *testing.T) {
	l := newTestLink(t)
	for name, m := range map[string]*cascadepb.HeaderContext{
		"encoding": {Encoding: rtpstream.MaxEncodings, Octets: 0x8060},
		"number":   {Context: wire.Contexts, Octets: 0x8060},
		"version":  {Octets: 0x4060},
		"marker":   {Octets: 0x80e0},
		"too long": {Octets: 0x18060},
	} {
		require.False(t, l.takeContext(m), name)
	}
	require.True(t, l.takeContext(&cascadepb.HeaderContext{FlowId: 4000, Octets: 0x8060}), "it ended, perhaps")
}

// A flow that ends is served or recently closed at every moment, so that a message that crosses its end is never invalid.
func TestEndingFlowIsNeverUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the clock stands still, so no closed flow expires
		const flows = 1000
		l, cam := newTestLink(t), linktest.NewCamera("s", false, 1)
		for id := range uint32(flows) {
			f := &outFlow{Flow: sender.Flow{ID: id}, link: l}
			f.sub = cam.Subscribe(f)
			l.addFlow(f)
		}
		go func() {
			for id := range uint32(flows) {
				l.endFlow(id)
			}
		}()
		for id := uint32(0); id < flows; {
			if f, _ := l.servedFlow(id); f == nil {
				require.True(t, l.closedOut.Recent(id, l.c.now()), "flow %d", id)
				id++
			}
		}
		synctest.Wait()
	})
}

// What a peer reports about its links is bounded.
func TestLinkStatesAreBounded(t *testing.T) {
	l := newTestLink(t)
	require.False(t, l.setPeerLinks(&cascadepb.LinkState{Links: make([]*cascadepb.NodeLink, maxLinkStates+1)}))
	require.False(t, l.setPeerLinks(&cascadepb.LinkState{Links: []*cascadepb.NodeLink{{Node: "not a node!"}}}))
	require.True(t, l.setPeerLinks(&cascadepb.LinkState{Links: []*cascadepb.NodeLink{{Node: "z", LossIn: 1 << 31, Rtt: 1 << 31}}}))
	legs := l.c.Legs()
	require.Len(t, legs, 1)
	require.LessOrEqual(t, legs[0].LossIn, 1.0)
}
