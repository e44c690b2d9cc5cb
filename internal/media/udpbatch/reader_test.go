package udpbatch

import (
	"bytes"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// read returns the next n packets.
func read(t *testing.T, c *net.UDPConn, r *Reader, n int) (out [][]byte, from []netip.AddrPort) {
	t.Helper()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(testneed.Patience)))
	for len(out) < n {
		runs, err := r.Read()
		require.NoError(t, err)
		for i := range runs {
			run := r.Run(i)
			for p := run.Next(); p != nil; p = run.Next() {
				out, from = append(out, bytes.Clone(p)), append(from, run.From)
			}
		}
	}
	return out, from
}

// Packets are returned as sent, whether or not they were combined on the way.
func TestReaderCutsRuns(t *testing.T) {
	to, x, y := socket(t, "127.0.0.1:0"), socket(t, "127.0.0.1:0"), socket(t, "127.0.0.1:0")
	r, err := NewReader(to)
	require.NoError(t, err)
	w, err := NewWriter(x)
	require.NoError(t, err)
	_, err = w.Write([]Message{{To: at(to), Data: bytes.Repeat([]byte{1}, 10*1000+17), Segment: 1000}}, time.Second)
	require.NoError(t, err)
	_, err = y.WriteToUDPAddrPort(nil, at(to)) // an empty packet does not block the reader
	require.NoError(t, err)
	_, err = y.WriteToUDPAddrPort([]byte{2, 2}, at(to))
	require.NoError(t, err)
	got, from := read(t, to, r, 12)
	for i, size := range append(several(10, 1000), 17) {
		require.Equal(t, bytes.Repeat([]byte{1}, size), got[i])
		require.Equal(t, at(x), from[i])
	}
	require.Equal(t, []byte{2, 2}, got[11])
	require.Equal(t, at(y), from[11])
	require.NoError(t, to.Close())
	_, err = r.Read()
	require.ErrorIs(t, err, net.ErrClosed)
}

func TestReaderAllocatesNothing(t *testing.T) {
	to, x := socket(t, "127.0.0.1:0"), socket(t, "127.0.0.1:0")
	r, err := NewReader(to)
	require.NoError(t, err)
	b := make([]byte, 100)
	require.Zero(t, testing.AllocsPerRun(100, func() {
		_, _ = x.WriteToUDPAddrPort(b, at(to))
		n, _ := r.Read()
		for i := range n {
			run := r.Run(i)
			run.Next()
		}
	}))
}
