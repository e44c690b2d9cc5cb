//go:build long

package observed

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// For four weeks eu-west gets one more call of two each day, and us-east stays as it is. The nodes run only for each day's peak, so all
// history comes through their files. On the last day eu-west has 60 of 200 participants, so it is full 70 days later.
func TestDateOfAGrowingMesh(t *testing.T) {
	testbubble.RunWithLibraries(t, func(t *testing.T) {
		nodes, began := configure(t, "eu-west", "eu-west", "us-east"), time.Now().Add(12*time.Hour)
		for day := range 30 {
			time.Sleep(time.Until(began.AddDate(0, 0, day)))
			runDay(t, nodes, append(slices.Repeat([][]int{{0, 1}}, day+1), []int{2, 2}), 1, func() {
				r := ask(t, nodes[2])
				in, _, err := Scenario(r, prices(t))
				require.NoError(t, err)
				f := Foresee(r, in, plan.DefaultCalibration(), prices(t), 0)
				eu, us := f.Regions[0], f.Regions[1]
				require.InDelta(t, 2*(day+1), eu.Participants, 0)
				require.Equal(t, "participants", eu.First)
				if day < 22 {
					require.Equal(t, []string{"too_little_history", "too_little_history"}, []string{eu.State, us.State})
					return
				}
				require.Equal(t, began.AddDate(0, 0, 99).UTC().Format(time.DateOnly), eu.FullOn)
				require.Equal(t, "history", eu.GrowthFrom)
				require.Equal(t, "no_growth", us.State)
				require.InEpsilon(t, 2*(day+1), plan.Make(in, plan.DefaultCalibration(), prices(t)).Regions[0].Load.Clients, 0.03)
			})
		}
	})
}
