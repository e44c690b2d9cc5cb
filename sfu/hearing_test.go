package sfu

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSilenceLeavesOutTheStallsOfTheNode(t *testing.T) {
	var h hearing
	h.hear(time.Unix(100, 0), 0)
	h.hear(time.Unix(110, 0), 9500*time.Millisecond)
	require.Zero(t, h.Past)
	h.hear(time.Unix(115, 0), 10500*time.Millisecond)
	require.Equal(t, Silence{From: time.Unix(110, 0), To: time.Unix(115, 0), Lasted: 4 * time.Second}, h.Past[len(h.Past)-1])
}

func TestABetterPairAtTheBeginningIsNoMove(t *testing.T) {
	var h hearing
	v4, v6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	h.useAddress(v4, time.Unix(100, 0))
	h.useAddress(v6, time.Unix(101, 0))
	h.useAddress(v6, time.Unix(120, 0))
	require.Zero(t, h.MovedAt)
	h.useAddress(v4, time.Unix(130, 0))
	require.Equal(t, time.Unix(130, 0), h.MovedAt)
}
