package udpbatch

import (
	"fmt"
	"net"
	"net/netip"
)

// Listen opens n sockets on one address. The system distributes packets among them by sender, so that all packets of a sender go to
// the same socket. Port 0 selects a free port. It fails if the address is in use, even by another group of this process. On systems
// that do not support this, it opens a single socket.
func Listen(at netip.AddrPort, n int) ([]*net.UDPConn, error) {
	first, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	if err != nil {
		return nil, err
	}
	group := []*net.UDPConn{first}
	if n <= 1 || !share(first) { // first was opened exclusively; only now may others share its address
		return group, nil
	}
	local, _ := first.LocalAddr().(*net.UDPAddr)
	for range n - 1 {
		c, err := listenShared(local.AddrPort())
		if err != nil {
			for _, c := range group {
				_ = c.Close()
			}
			return nil, fmt.Errorf("share %s: %w", local, err)
		}
		group = append(group, c)
	}
	return group, nil
}
