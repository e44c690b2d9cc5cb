//go:build linux

package floor

import (
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestForwardsOnlyMarkedStreamsOfTheRoom(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	ready, done := make(chan netip.AddrPort, 1), make(chan error, 1)
	go func() {
		done <- Serve(ctx, netip.MustParseAddrPort("127.0.0.1:0"), func(at netip.AddrPort) { ready <- at })
	}()
	defer cancel()
	var at netip.AddrPort
	select {
	case at = <-ready:
	case err := <-done:
		t.Fatal(err)
	}
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(at))
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close()) }()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(testneed.Patience)))
	_, err = c.Write([]byte{0, 7})
	require.NoError(t, err)

	const forwarded = 7<<16 | 1
	for _, ssrc := range []uint32{7 << 16, 8<<16 | 1, forwarded} {
		go publish(ctx, c, ssrc, load.Stream{Period: 10 * time.Millisecond, Packets: 3, Bytes: 500}, 0)
	}
	opener, b := srtp.NewOpener(key()), make([]byte, 2000)
	for range 30 {
		n, err := c.Read(b)
		require.NoError(t, err)
		require.EqualValues(t, forwarded, binary.BigEndian.Uint32(b[8:]))
		size, ok := opener.Open(make([]byte, n), b[:n], headerBytes, new(srtp.Scratch), uint64(binary.BigEndian.Uint16(b[2:])))
		require.True(t, ok)
		require.Equal(t, headerBytes+500, size)
	}
	cancel()
	require.NoError(t, <-done)
}
