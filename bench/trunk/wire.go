package trunk

import (
	"fmt"
	"net"
	"net/netip"
)

// socketBuffer is the receive buffer of contestants that do not set one themselves.
const socketBuffer = 4 << 20

// wire is a contestant's UDP socket, with all features of a socket. Its peer is the emulator, or without emulation the
// other node.
type wire struct {
	*net.UDPConn
	port uint16
	mark *net.UDPConn // sends marks to the emulator; nil without one
}

func openWire(addr netip.Addr) (*wire, error) {
	udp, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr, 0)))
	if err != nil {
		return nil, fmt.Errorf("trunk: %w", err)
	}
	return &wire{UDPConn: udp, port: udp.LocalAddr().(*net.UDPAddr).AddrPort().Port()}, nil
}

// connect opens the socket for marks to the emulator.
func (w *wire) connect(ocean netip.AddrPort) error {
	var err error
	if w.mark, err = net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(ocean)); err != nil {
		return fmt.Errorf("trunk: %w", err)
	}
	return nil
}

// sendMark sends a mark after all packets sent so far: loopback keeps the order.
func (w *wire) sendMark(mark int) {
	if w.mark != nil {
		_, _ = w.mark.Write(putMark(mark)) // the emulator reports missing marks
	}
}

// Close closes the socket. Further calls only return an error.
func (w *wire) Close() error {
	if w.mark != nil {
		_ = w.mark.Close()
	}
	return w.UDPConn.Close()
}
