package webhook

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestDeadReceiverIsAProblemBeforeAndAfterEventsAreDropped(t *testing.T) {
	dir := t.TempDir()
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		n := h.start("a", dir)
		n.mu.Lock()
		n.cfg.MaxEvents = 10
		n.mu.Unlock()
		requireProblem := func(text string, urgent bool) {
			t.Helper()
			list := n.Problems(time.Now())
			require.Len(t, list, 1)
			require.Contains(t, list[0].Text, `"app.example.org" `+text)
			require.Equal(t, urgent, list[0].Urgent)
		}
		n.add("red", 1, 1)
		time.Sleep(stuckAfter - time.Second)
		require.Empty(t, n.Problems(time.Now()))
		time.Sleep(2 * time.Second)
		requireProblem("has not taken 1 events, the oldest for 5m", false)

		for i := range 14 {
			n.add("red", 1, i+2)
		}
		requireProblem("has lost 5 events", true)
		h.app.set(func() { h.app.down = false })
		time.Sleep(time.Minute)
		requireProblem("has lost 5 events", false)
		require.Empty(t, n.Problems(time.Now().Add(dropsToldFor)))
		n.stop()
	})
}
