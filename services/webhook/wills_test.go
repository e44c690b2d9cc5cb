package webhook

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func redEvent(epoch uint64, n int) Event {
	return Event{ID: fmt.Sprint("EV_", n), Room: "red", Epoch: epoch, Body: fmt.Appendf(nil, `{"Room":"red","N":%d}`, n)}
}

// begin announces a room and a participant as the events 1 and 2. The events 3 and 4 end them.
func (n *hookNode) begin() {
	n.Begin(redEvent(1, 1), redEvent(1, 4), Subject{Room: "RM_1"})
	n.Begin(redEvent(1, 2), redEvent(1, 3), Subject{Room: "RM_1", Participant: "PA_1"})
}

func (h *hooks) endedSubjects(_ context.Context, _ mesh.RoomName, subjects []Subject) map[Subject]bool {
	ended := map[Subject]bool{}
	for _, s := range subjects {
		ended[s] = h.ended.Load()
	}
	return ended
}

func TestEachEndIsSentOnceAndInOrder(t *testing.T) {
	for name, end := range map[string]func(*hooks){
		"announced":             func(h *hooks) { h.nodes["a"].Add(redEvent(1, 3)); h.nodes["a"].Add(redEvent(1, 4)) },
		"by a new owner":        func(h *hooks) { h.nodes["b"].Add(redEvent(2, 3)); h.nodes["b"].Add(redEvent(2, 4)) },
		"only that of the room": func(h *hooks) { h.nodes["a"].kill(); h.nodes["b"].Add(redEvent(2, 4)) },
		"by nobody":             func(h *hooks) { h.nodes["a"].kill() },
		"before the owner returns": func(h *hooks) {
			dir := h.nodes["a"].kill()
			time.Sleep(time.Minute)
			h.start("a", dir)
		},
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				h := newHooks(t)
				h.startAll("abcde")
				h.nodes["a"].begin()
				time.Sleep(3 * willInterval)
				require.Equal(t, []int{1, 2}, h.app.all("red"))
				h.ended.Store(true)
				end(h)
				time.Sleep(2 * askInterval)
				require.Equal(t, []int{1, 2, 3, 4}, h.app.all("red"))
				for _, n := range h.nodes {
					n.mu.Lock()
					left := len(n.events)
					n.mu.Unlock()
					require.True(t, n.dead || left == 0, "%s keeps %d events", n.id, left)
				}
			})
		})
	}
}

// Whenever the owner dies, the receiver has seen nothing that does not end.
func TestNoBeginningIsSentAheadOfItsWill(t *testing.T) {
	for after := 50 * time.Millisecond; after < 400*time.Millisecond; after += 40 * time.Millisecond {
		testbubble.Run(t, func(t *testing.T) {
			h := newHooks(t)
			h.net.Delay(5 * time.Millisecond)
			h.startAll("abc")
			h.nodes["a"].begin()
			time.Sleep(after)
			h.nodes["a"].kill()
			h.ended.Store(true)
			time.Sleep(time.Minute)
			if got := h.app.all("red"); len(got) > 0 {
				require.Subset(t, got, []int{1, 2, 3, 4}, after)
			}
		})
	}
}

func TestLoneNodeSendsNoBeginningAheadOfItsDisk(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "unusable")
		require.NoError(t, os.WriteFile(dir, nil, 0o600))
		h := newHooks(t)
		h.start("a", dir).begin()
		time.Sleep(maxUncopied / 2)
		require.Empty(t, h.app.all("red"))
		time.Sleep(maxUncopied)
		require.Equal(t, []int{1, 2}, h.app.all("red"), "a broken disk only delays events")
	})
}

// A restored mesh counts its epochs from the start.
func TestRoomEndsBeforeItsNameIsUsedAgain(t *testing.T) {
	for _, ended := range []bool{true, false} {
		for _, epoch := range []uint64{0, 2} {
			testbubble.Run(t, func(t *testing.T) {
				h := newHooks(t)
				h.startAll("abc")
				h.nodes["a"].begin()
				time.Sleep(time.Second)
				h.start("a", h.nodes["a"].kill())
				h.ended.Store(ended)
				h.nodes["a"].Begin(redEvent(epoch, 5), redEvent(epoch, 6), Subject{Room: "RM_2"})
				time.Sleep(willInterval)
				require.Equal(t, map[bool][]int{true: {1, 2, 3, 4, 5}, false: {1, 2, 5}}[ended], h.app.all("red"))
			})
		}
	}
}

func TestScaleInLosesNoEvent(t *testing.T) {
	for _, stays := range []mesh.NodeID{"b", "c", "d"} {
		testbubble.Run(t, func(t *testing.T) {
			h := newHooks(t)
			h.app.down, h.draining = true, func(id mesh.NodeID) bool { return id != stays }
			h.startAll("abcd")
			h.nodes["a"].begin()
			time.Sleep(time.Second)
			h.nodes["a"].stop()
			for id, n := range h.nodes {
				if id != stays {
					n.kill()
				}
			}
			h.ended.Store(true)
			h.app.set(func() { h.app.down = false })
			time.Sleep(time.Minute)
			require.Equal(t, []int{1, 2, 3, 4}, h.app.all("red"))
		})
	}
}

// The new owner cannot copy what it has taken over, so the journal of the node that returns has the only other copy.
func TestReturningNodeKeepsEventsUntilTheyHaveAnotherCopy(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.startAll("abc")
		a := h.nodes["a"]
		a.begin()
		time.Sleep(time.Second)
		owner := h.nodes[a.homes("red", "")[0]]
		owner.mu.Lock()
		owner.cfg.CopyAfter = time.Hour
		owner.mu.Unlock()
		dir := a.kill()
		owner.add("red", 2, 9)
		time.Sleep(3 * exchangeTimeout)
		h.start("a", dir)
		time.Sleep(3 * time.Second)
		owner.kill()
		h.ended.Store(true)
		time.Sleep(time.Minute)
		require.Equal(t, []int{1, 2, 9, 3, 4}, h.app.all("red"))
	})
}
