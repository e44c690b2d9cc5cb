package call

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Nodes reconcile each new version with the one that they had, so a result must be stable against both of its sources.
func TestReconcileKeepsAnswersAndEndsAndSettles(t *testing.T) {
	at := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	versions := []Call{
		{State: Ringing},
		{State: Active, AnsweredAt: at},
		{State: Ended, AnsweredAt: at, Outcome: Completed},
		{State: Ended, AnsweredAt: at, Outcome: Failed},
		{State: Ended, AnsweredAt: at, Outcome: Failed, HungUp: true},
		{State: Ended, Outcome: Failed},
		{State: Ended, Outcome: Outcome(Missed)},
		{State: Ended, Outcome: Outcome(Declined)},
		{State: Ended, Outcome: Outcome(Cancelled)},
	}
	for _, lost := range versions {
		for _, won := range versions {
			c, _ := Reconcile(&lost, &won)
			require.Equal(t, lost.AnsweredAt.IsZero() && won.AnsweredAt.IsZero(), c.AnsweredAt.IsZero())
			if won.State == Ended || lost.Outcome == Completed || lost.HungUp {
				require.Equal(t, Ended, c.State)
			} else if won.State == Active {
				require.Equal(t, Active, c.State, "only a hang-up ends a call that goes on")
			}
			for _, source := range []*Call{&lost, &won} {
				_, changed := Reconcile(source, &c)
				require.False(t, changed, "%+v against %+v", lost, won)
			}
		}
	}
}
