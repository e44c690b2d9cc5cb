package servicecost

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/plan"
)

func TestTypicalReplacesOnlyWhatWasMeasured(t *testing.T) {
	rounds := []Round{{Costs: plan.ServiceCosts{Relay: 9, JoinHeard: -5}}, {Costs: plan.ServiceCosts{Relay: 3, JoinHeard: -1}}, {Costs: plan.ServiceCosts{Relay: 4}}}
	services := []string{"turn", "audiences"}
	got := typical(plan.ServiceCosts{Relay: 1, Ring: 7, JoinHeard: 2}, services, rounds)
	require.Equal(t, plan.ServiceCosts{Relay: 4, Ring: 7}, got)
	var text strings.Builder
	require.NoError(t, Write(&text, got, services, rounds))
	require.Contains(t, text.String(), "| a packet through TURN, µs | 4 | 3 | 9 |")
	require.NotContains(t, text.String(), "a ring")
}

func TestMeasureNamesTheTrialThatFailed(t *testing.T) {
	broken := errors.New("broken")
	lab := Lab{Progress: func(string) {}, Start: func(context.Context, string, string, ...string) (Mesh, error) { return Mesh{}, broken }}
	_, _, err := Measure(t.Context(), lab, plan.DefaultCalibration(), Services, 1)
	require.ErrorIs(t, err, broken)
	require.ErrorContains(t, err, "plain calls")
}
