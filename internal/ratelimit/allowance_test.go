package ratelimit

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

func TestAllowance(t *testing.T) {
	a := NewAllowance(100, 50)
	require.True(t, a.Open(0))
	a.Spend(60)
	require.False(t, a.Open(0))
	require.False(t, a.Open(90*ms))
	require.True(t, a.Open(110*ms))
	require.True(t, a.Low(110*ms))
	require.False(t, a.Low(time.Hour))
	require.True(t, a.Open(0), "a clock that goes back takes nothing")
}
