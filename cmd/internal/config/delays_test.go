package config

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestEmulatedDelaysHoldPacketsBack(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		from, err := testbubble.NewHost(t).ListenPacket(7946)
		require.NoError(t, err)
		other := testbubble.NewHost(t)
		to, err := other.ListenPacket(7946)
		require.NoError(t, err)
		defer to.Close()
		addr := netip.AddrPortFrom(other.Addr(), 7946)
		delayed, err := emulatedDelays{addr: time.Second}.wrap(from)
		require.NoError(t, err)
		defer delayed.Close()

		sent := time.Now()
		_, err = delayed.WriteTo([]byte{1}, net.UDPAddrFromAddrPort(addr))
		require.NoError(t, err)
		_, _, err = to.ReadFrom(make([]byte, 1))
		require.NoError(t, err)
		require.InDelta(t, 1, time.Since(sent).Seconds(), 0.1)
	})
}
