//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Await returns at the first packet, for every kind of socket. A later read also returns the packets that followed.
func TestAwaitLetsPacketsGather(t *testing.T) {
	x, plain := socket(t, "127.0.0.1:0"), socket(t, "127.0.0.1:0")
	woke, err := NewReader(plain)
	require.NoError(t, err)
	quietly, q := listenQuiet(t, "127.0.0.1:0", 1)
	for to, r := range map[netip.AddrPort]*Reader{at(plain): woke, quietly: q.Readers[0]} {
		send := func(b byte) {
			_, err := x.WriteToUDPAddrPort([]byte{b}, to)
			require.NoError(t, err)
		}
		woken := make(chan error)
		for range 3 {
			go func() { woken <- r.Await() }()
			select {
			case <-woken:
				t.Fatal("no packet arrived")
			case <-time.After(20 * time.Millisecond):
			}
			send(1)
			require.NoError(t, <-woken)
			require.NoError(t, r.Await(), "the packet has not been read")
			send(2)
			var got []byte
			for len(got) < 2 {
				n, err := r.Take()
				require.NoError(t, err)
				require.Positive(t, n)
				for i := range n {
					run := r.Run(i)
					for p := run.Next(); p != nil; p = run.Next() {
						got = append(got, p...)
					}
				}
			}
			require.Equal(t, []byte{1, 2}, got)
		}
	}
}

func TestReaderReportsItsBuffer(t *testing.T) {
	c := socket(t, "127.0.0.1:0")
	require.NoError(t, c.SetReadBuffer(10_000))
	r, err := NewReader(c)
	require.NoError(t, err)
	require.Equal(t, 20_000, r.Buffer(), "Linux doubles the size, for its own records")
	require.NoError(t, c.Close())
	require.Zero(t, r.Buffer())
}
