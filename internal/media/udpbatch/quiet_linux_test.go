//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func listenQuiet(t *testing.T, address string, n int) (netip.AddrPort, *Quiet) {
	t.Helper()
	group, err := Listen(netip.MustParseAddrPort(address), n)
	require.NoError(t, err)
	for _, c := range group {
		t.Cleanup(func() { _ = c.Close() })
	}
	q, err := NewQuiet(group, 1<<20)
	require.NoError(t, err)
	t.Cleanup(func() { _ = q.Close() })
	require.Len(t, q.Readers, len(group))
	return at(group[0]), q
}

// All packets sent to a group arrive at its quiet sockets: those of one sender at the same socket, and with enough senders at every
// socket.
func TestQuietSharesSenders(t *testing.T) {
	addresses := []string{"127.0.0.1:0"}
	if c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv6loopback}); err == nil {
		_ = c.Close()
		addresses = append(addresses, "[::1]:0", "[::]:0")
	}
	for _, address := range addresses {
		for _, n := range []int{1, 3} {
			to, q := listenQuiet(t, address, n)
			const senders = 60
			for i := range senders {
				from, target := "127.0.0.1:0", netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), to.Port())
				if address == "[::1]:0" || address == "[::]:0" && i%2 == 0 {
					from, target = "[::1]:0", netip.AddrPortFrom(netip.IPv6Loopback(), to.Port())
				}
				x := socket(t, from)
				for size := range 3 { // the position of the port does not depend on what follows
					_, err := x.WriteToUDPAddrPort(append([]byte{byte(i)}, make([]byte, 20*size)...), target)
					require.NoError(t, err)
				}
			}
			by, packets, used := map[byte]int{}, 0, map[int]bool{}
			for i, r := range q.Readers {
				for {
					runs, err := r.Take() // on loopback all packets have already arrived
					require.NoError(t, err)
					if runs == 0 {
						break
					}
					for k := range runs {
						run := r.Run(k)
						for p := run.Next(); p != nil; p = run.Next() {
							if j, heard := by[p[0]]; heard {
								require.Equal(t, j, i, "packets of one sender arrived at two sockets")
							}
							by[p[0]], used[i] = i, true
							packets++
						}
					}
				}
			}
			require.Equal(t, 3*senders, packets, "%s, %d sockets", address, n)
			require.Len(t, used, n)
		}
	}
}

// Closing quiet sockets ends waits, reads and writes with an error.
func TestQuietEnds(t *testing.T) {
	_, q := listenQuiet(t, "127.0.0.1:0", 1)
	woken := make(chan error)
	go func() { woken <- q.Readers[0].Await() }()
	select {
	case <-woken:
		t.Fatal("no packet arrived")
	case <-time.After(20 * time.Millisecond):
	}
	require.NoError(t, q.Close())
	require.ErrorIs(t, <-woken, net.ErrClosed)
	_, err := q.Readers[0].Take()
	require.ErrorIs(t, err, net.ErrClosed)
	_, err = q.Writers[0].Write([]Message{{To: at(socket(t, "127.0.0.1:0")), Data: []byte{1}}}, time.Second)
	require.ErrorIs(t, err, net.ErrClosed)
}

// Packets sent over a quiet socket have the group's source address.
func TestQuietSends(t *testing.T) {
	from, q := listenQuiet(t, "127.0.0.1:0", 2)
	x := socket(t, "127.0.0.1:0")
	for i, w := range q.Writers {
		sent, err := w.Write([]Message{{To: at(x), Data: []byte{byte(i)}}}, time.Second)
		require.NoError(t, err)
		require.Equal(t, 1, sent)
		var b [2]byte
		n, sender, err := x.ReadFromUDPAddrPort(b[:])
		require.NoError(t, err)
		require.Equal(t, from, sender)
		require.Equal(t, []byte{byte(i)}, b[:n])
	}
}
