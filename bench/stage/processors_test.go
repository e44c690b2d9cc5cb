package stage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/internal/machine"
)

func TestBusySince(t *testing.T) {
	before, after := Processors{machine.Times{Busy: 150, Idle: 850}}, Processors{machine.Times{Busy: 220, Idle: 880}}
	require.InDelta(t, 0.7, after.BusySince(before), 0.001)
	require.Zero(t, before.BusySince(before))
}
