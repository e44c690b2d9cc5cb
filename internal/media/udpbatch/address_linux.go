//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"net"
	"net/netip"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// address stores to in name, in the socket's address family, and returns its length.
func (w *Writer) address(name *unix.RawSockaddrInet6, to netip.AddrPort) (uint32, error) {
	ip := to.Addr()
	if !w.v6 {
		if ip = ip.Unmap(); !ip.Is4() {
			return 0, &net.AddrError{Err: "not an IPv4 address", Addr: to.String()}
		}
		*(*unix.RawSockaddrInet4)(unsafe.Pointer(name)) = unix.RawSockaddrInet4{
			Family: unix.AF_INET, Port: networkOrder(to.Port()), Addr: ip.As4(),
		}
		return unix.SizeofSockaddrInet4, nil
	}
	if !ip.IsValid() {
		return 0, &net.AddrError{Err: "no address", Addr: to.String()}
	}
	*name = unix.RawSockaddrInet6{Family: unix.AF_INET6, Port: networkOrder(to.Port()), Addr: ip.As16(), Scope_id: scope(ip.Zone())}
	return unix.SizeofSockaddrInet6, nil
}

// networkOrder converts a port between network byte order, as in a sockaddr, and that of the machine, which is little-endian on
// both architectures.
func networkOrder(port uint16) uint16 { return port<<8 | port>>8 }

// scope returns the index of the interface that a zone names.
func scope(zone string) uint32 {
	if zone == "" {
		return 0
	}
	if n, err := strconv.ParseUint(zone, 10, 32); err == nil {
		return uint32(n)
	}
	if ifi, err := net.InterfaceByName(zone); err == nil {
		return uint32(ifi.Index)
	}
	return 0
}
