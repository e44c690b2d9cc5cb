package cascade

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// steppedRemote is a source of node a with links to a and b. It has no goroutines: the test runs the steps of the peers
// in any order.
type steppedRemote struct {
	*Cascade
	cam    *linktest.Camera
	remote *remote
}

func newSteppedRemote(t *testing.T) *steppedRemote {
	t.Helper()
	c, err := New(DefaultConfig(), Deps{
		Net: &linktest.Net{Hub: linktest.NewHub(0), ID: "self"}, Resolve: linktest.ResolveAny,
		Local: func(mesh.NodeID, mesh.RoomName, mesh.SourceID) (*rtpstream.Source, bool) { return nil, false },
	}, linktest.Quiet(), nil)
	require.NoError(t, err)
	h := &steppedRemote{Cascade: c, cam: linktest.NewCamera("TR_1", false, 1)}
	h.remote = c.Remote(linktest.Room, h.cam.MeshSource(), "a").remote
	h.remote.media.Subscribe(new(linktest.Screen)).SetDemand(linktest.AllLayers(0))
	for _, id := range []mesh.NodeID{"a", "b"} {
		t.Cleanup(c.Keep(id))
		ours, theirs := net.Pipe()
		t.Cleanup(func() { _ = ours.Close() })
		p := c.peers[id]
		p.link = newLink(p, theirs, 1, false)
		t.Cleanup(p.link.abandon)
		c.mu.Lock()
		p.link.establishLocked(1, 1)
		c.mu.Unlock()
	}
	return h
}

// move runs a step of a peer. Flows that it opens are accepted.
func (h *steppedRemote) move(id mesh.NodeID) {
	h.peers[id].step(h.now())
	for flow := range h.peers[id].inFlows {
		flow.accepted()
	}
}

// comes delivers a packet on a flow, and runs a step of its peer.
func (h *steppedRemote) comes(flow *inFlow) {
	p := h.cam.Packet(0)
	flow.Write(flow.media.Stream(0), p, false, 0)
	p.Release()
	h.move(flow.peer.id)
}

// ways returns the nodes of the primary and the previous flow.
func (h *steppedRemote) ways() (primary, previous mesh.NodeID) {
	if h.remote.previous != nil {
		previous = h.remote.previous.peer.id
	}
	return h.remote.primary.peer.id, previous
}

// detour makes b the node of the primary flow and a that of the standby flow, and lets some time pass.
func (h *steppedRemote) detour(t *testing.T, always bool) {
	t.Helper()
	h.move("a")
	h.comes(h.remote.primary)
	h.remote.pullFrom("b")
	h.remote.setStandby("a", always)
	h.move("b")
	h.comes(h.remote.primary)
	time.Sleep(switchOverlap)
	h.move("b")
	h.move("a")
	primary, previous := h.ways()
	require.Equal(t, [2]mesh.NodeID{"b", ""}, [2]mesh.NodeID{primary, previous})
	require.NotNil(t, h.remote.standby)
	time.Sleep(switchPatience + time.Second)
	h.move("a")
}

// settles checks that the previous flow ends after the new one has carried media for a while, and not before.
func (h *steppedRemote) settles(t *testing.T) {
	t.Helper()
	both := func() {
		t.Helper()
		primary, previous := h.ways()
		require.Equal(t, [2]mesh.NodeID{"a", "b"}, [2]mesh.NodeID{primary, previous}, "both ways run")
	}
	h.move("a")
	both()
	time.Sleep(2 * switchOverlap)
	h.move("a")
	both()
	h.comes(h.remote.primary)
	time.Sleep(switchOverlap - time.Millisecond)
	h.move("a")
	both()
	time.Sleep(time.Millisecond)
	h.move("a")
	primary, previous := h.ways()
	require.Equal(t, [2]mesh.NodeID{"a", ""}, [2]mesh.NodeID{primary, previous}, "it has settled")
}

// The peer's goroutine has just read that a flow is on standby when this flow becomes the primary one. It does not
// count as having been silent since it was opened.
func TestSwitchBackDuringAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newSteppedRemote(t)
		h.detour(t, false)
		p := h.peers["a"]
		l, _, _, _ := p.collect()
		require.Len(t, p.steps, 1)
		require.True(t, p.steps[0].standby, "it waits")
		h.remote.pullFrom("a")
		h.remote.setStandby("b", false)
		p.steps[0].inFlow.step(h.now(), l, p.steps[0])
		h.settles(t)
		require.Equal(t, mesh.NodeID("b"), h.remote.standby.peer.id)
	})
}

// A duplicate flow that has brought nothing recently does not count as working.
func TestSwitchBackToASilentDuplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newSteppedRemote(t)
		h.detour(t, true)
		h.remote.pullFrom("a")
		h.remote.setStandby("b", true)
		h.settles(t)
	})
}

// A flow that stays silent counts as that of a silent source, from the time at which it became the primary one.
func TestSwitchToASilentFlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newSteppedRemote(t)
		h.detour(t, true)
		h.remote.pullFrom("a")
		h.move("a")
		time.Sleep(switchPatience - time.Millisecond)
		h.move("a")
		_, previous := h.ways()
		require.Equal(t, mesh.NodeID("b"), previous)
		time.Sleep(time.Millisecond)
		h.move("a")
		_, previous = h.ways()
		require.Empty(t, previous)
	})
}

// A step that was decided before the source moved away and back again does not end a flow.
func TestSwitchBackAndForthDuringAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newSteppedRemote(t)
		h.detour(t, true)
		h.remote.pullFrom("a")
		h.move("a")
		h.comes(h.remote.primary)
		time.Sleep(switchOverlap)
		p := h.peers["a"]
		l, _, _, _ := p.collect()
		h.remote.pullFrom("b")
		h.remote.pullFrom("a")
		p.steps[0].inFlow.step(h.now(), l, p.steps[0])
		h.settles(t)
	})
}
