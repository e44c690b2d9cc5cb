//go:build !linux

package udpbatch

import (
	"errors"
	"net"
	"net/netip"
)

// Other systems deliver all packets to one of the sockets that share an address.

func share(*net.UDPConn) bool { return false }

func listenShared(netip.AddrPort) (*net.UDPConn, error) { return nil, errors.ErrUnsupported }
