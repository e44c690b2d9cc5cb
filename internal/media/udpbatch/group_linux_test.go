package udpbatch

import (
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// All packets of a sender go to one socket of a group, every socket gets some senders, and nobody else can use the address.
func TestListenSharesSenders(t *testing.T) {
	const sockets, senders = 3, 40
	group, err := Listen(netip.MustParseAddrPort("127.0.0.1:0"), sockets)
	require.NoError(t, err)
	for _, c := range group {
		defer c.Close()
	}
	if len(group) == 1 {
		t.Skip("the system does not support shared addresses")
	}
	require.Len(t, group, sockets)
	to := at(group[0])
	_, err = Listen(to, sockets)
	require.Error(t, err, "the address is in use")
	_, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(to))
	require.Error(t, err, "the address is in use")

	for i := range senders {
		x := socket(t, "127.0.0.1:0")
		for range 2 {
			_, err := x.WriteToUDPAddrPort([]byte{byte(i)}, to)
			require.NoError(t, err)
		}
	}
	by, total := map[byte]int{}, 0
	buf := make([]byte, 10)
	for i, c := range group {
		raw, err := c.SyscallConn()
		require.NoError(t, err)
		for {
			var n int
			var failed error
			require.NoError(t, raw.Read(func(fd uintptr) bool {
				n, _, failed = unix.Recvfrom(int(fd), buf, unix.MSG_DONTWAIT) // on loopback all packets have already arrived
				return true
			}))
			if failed != nil {
				break
			}
			require.Equal(t, 1, n)
			if j, heard := by[buf[0]]; heard {
				require.Equal(t, j, i, "packets of one sender arrived at two sockets")
			}
			by[buf[0]] = i
			total++
		}
	}
	require.Equal(t, 2*senders, total)
}
