package calls

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestEndedCallsThatWaitForTheDatabaseAreBounded(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		s := newStoppedService(t)
		s.mu.Lock()
		defer s.mu.Unlock()
		end := func(i int) {
			r := &call.Record{Call: call.Call{ID: fmt.Sprint(i), State: call.Ended}}
			s.board.put(s.board.entry(r.ID), r)
			s.replicas.forgetCallsLocked(s.clock.Now())
		}
		for i := range 100_000 {
			end(i)
		}
		require.Zero(t, testutil.ToFloat64(s.metrics.historyLost))
		end(100_000)
		require.EqualValues(t, 1, testutil.ToFloat64(s.metrics.historyLost))
		require.Len(t, s.board.unstored, 100_000)
	})
}
