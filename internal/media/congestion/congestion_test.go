package congestion

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

func TestMinDelayForgetsAfterTwoWindows(t *testing.T) {
	m := MinDelay{Window: time.Second}
	m.Add(20*ms, 0)
	m.Add(50*ms, 500*ms)
	require.Equal(t, 20*ms, m.Delay())
	m.Add(40*ms, time.Second)
	require.Equal(t, 20*ms, m.Delay(), "the window before still counts")
	require.Zero(t, m.Age(time.Second))
	m.Add(45*ms, 2*time.Second)
	require.Equal(t, 40*ms, m.Delay())
}

func TestCompetition(t *testing.T) {
	c := Compete(time.Second)
	require.InDelta(t, 2*9600*10, c.Growth(2, 100*ms, time.Second, 1100*ms), 1, "two packets after a round trip")
	require.InDelta(t, 2*9600*10, c.Growth(2, 100*ms, 100*ms, time.Minute), 1, "a pause does not count")
	require.False(t, c.Lost(900*ms, time.Minute), "before the competition")
	require.True(t, c.Lost(59*time.Second, time.Minute))
	require.False(t, c.Lost(59*time.Second, time.Minute+ms), "once")

	require.False(t, c.Over(true, 61*time.Second))
	require.False(t, c.Over(true, 62*time.Second))
	require.False(t, c.Over(false, 62*time.Second+ms))
	require.False(t, c.Over(true, 63*time.Second))
	require.True(t, c.Over(true, 64*time.Second+ms))
}
