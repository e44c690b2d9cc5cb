package webhook

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// answers makes the receiver answer the events of the room "red" with these numbers with a status.
func (a *app) answers(status int, numbers ...int) {
	a.set(func() {
		a.statuses = map[int]int{}
		for _, n := range numbers {
			a.statuses[n] = status
		}
	})
}

func TestRejectedEventLetsLaterOnesPass(t *testing.T) {
	for _, status := range []int{http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity} {
		dir := t.TempDir()
		testbubble.Run(t, func(t *testing.T) {
			h := newHooks(t)
			h.app.answers(status, numbers(1, 20)...)
			n := h.start("a", dir)
			defer func() { n.stop() }()
			for i := 1; i <= 22; i++ {
				n.add("red", 1, i)
			}
			time.Sleep(7 * time.Second)
			require.Equal(t, []int{21, 22}, h.app.all("red"))
			require.Contains(t, n.Status()[0].Rooms[0].Problem, fmt.Sprint(status))

			n = h.start("a", n.kill())
			n.add("red", 1, 23)
			time.Sleep(7 * time.Second)
			require.Equal(t, []int{21, 22, 23}, h.app.all("red"), "also after a restart")

			time.Sleep(3 * time.Hour)
			h.app.set(func() { require.Less(t, h.app.requests, 20*15, "rejected events are repeated seldom") })
			h.app.answers(status, 1)
			time.Sleep(time.Hour + time.Minute)
			require.Equal(t, numbers(2, 20), h.app.all("red")[3:], "a mended receiver gets them, in their order")
			n.mu.Lock()
			n.cfg.MaxAge = 5 * time.Hour // The cluster's ticks of three days would take many seconds.
			n.mu.Unlock()
			time.Sleep(3 * time.Hour)
			require.Zero(t, n.Status()[0].Waiting)
		})
	}
}

func TestEventThatOnlyFailsByItselfLetsLaterOnesPass(t *testing.T) {
	for status, want := range map[int][]int{http.StatusInternalServerError: {2}, http.StatusNotFound: {2}, http.StatusServiceUnavailable: nil, http.StatusTooManyRequests: nil} {
		dir := t.TempDir()
		testbubble.Run(t, func(t *testing.T) {
			h := newHooks(t)
			h.app.answers(status, 1)
			n := h.start("a", dir)
			defer n.stop()
			n.add("red", 1, 1)
			n.add("red", 1, 2)
			for i := range 200 {
				n.add("green", 1, i)
				time.Sleep(200 * time.Millisecond)
			}
			require.Equal(t, want, h.app.all("red"), status)
		})
	}
}

// These statuses are those of a receiver with a wrong key, a missing route, or a database that is down.
func TestReceiverThatFailsForAllEventsGetsThemInOrder(t *testing.T) {
	for _, status := range []int{http.StatusUnauthorized, http.StatusNotFound, http.StatusInternalServerError} {
		dir := t.TempDir()
		testbubble.Run(t, func(t *testing.T) {
			h := newHooks(t)
			h.app.answers(status, numbers(1, 9)...)
			n := h.start("a", dir)
			defer n.stop()
			for i := 1; i <= 9; i++ {
				n.add("red", 1, i)
				time.Sleep(time.Minute)
			}
			h.app.answers(status)
			n.add("red", 1, 10)
			time.Sleep(time.Minute)
			require.Equal(t, numbers(1, 10), h.app.all("red"), status)
		})
	}
}
