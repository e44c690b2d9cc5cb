//go:build long

package trunk

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// On a quiet machine every contestant costs more than the harness, and UDP's packets arrive. TestRun checks the rest of a result.
func TestRunOnAQuietMachine(t *testing.T) {
	cell := Cell{RTT: 20 * time.Millisecond, Rate: 2e6, Duration: 500 * time.Millisecond}
	res, err := newTestBench(t).Run(t.Context(), cell, func(string, time.Duration) {})
	require.NoError(t, err)
	require.Len(t, res.Outcomes, 3)
	for name, o := range res.Outcomes {
		require.Positive(t, o.CPU, name)
	}
	require.Less(t, res.Outcomes[UDP].NeverArrived, 0.01)
}
