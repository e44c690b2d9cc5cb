package wan

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/bench/lab/netns"
)

// Device is the name of every host's network interface.
const Device = "wan0"

// Host is a network namespace. All methods may be called concurrently.
type Host struct {
	name  string
	addr  atomic.Pointer[netip.Addr]
	space *netns.Namespace
}

// defaultAddr is the default address of host i.
func defaultAddr(i int) [4]byte { return [4]byte{10, 77, 0, byte(i + 1)} } // #nosec G115 -- MaxHosts

// Name returns the name in the Topology.
func (h *Host) Name() string { return h.name }

// Addr returns the host's address in the network: the Topology's, else 10.77.0.x.
func (h *Host) Addr() netip.Addr { return *h.addr.Load() }

// Namespace returns the name of the namespace for ip netns exec.
func (h *Host) Namespace() string { return h.space.Name() }

// Command is exec.CommandContext inside the host. The process leads a process group, which is killed when ctx ends, when this
// process dies, or when the Net is closed.
func (h *Host) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	return h.space.Command(ctx, name, args...)
}

// Do calls f on this goroutine while its thread is inside the host. Sockets opened by f stay in the host, but goroutines started by
// f run outside. Do returns f's error, or why the host cannot be entered.
func (h *Host) Do(f func() error) error {
	if err := h.space.Do(f); err != nil {
		return fmt.Errorf("wan: host %s: %w", h.name, err)
	}
	return nil
}

// ListenUDP opens a UDP socket on the host's address. Port 0 means a free port.
func (h *Host) ListenUDP(port uint16) (conn *net.UDPConn, err error) {
	err = h.Do(func() (err error) {
		conn, err = net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(h.Addr(), port)))
		return err
	})
	return conn, err
}

// ListenTCP opens a TCP listener on the host's address. Port 0 means a free port.
func (h *Host) ListenTCP(port uint16) (ln *net.TCPListener, err error) {
	err = h.Do(func() (err error) {
		ln, err = net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(netip.AddrPortFrom(h.Addr(), port)))
		return err
	})
	return ln, err
}

// DialContext dials from the host, for http.Transport. addr must be an IP address with a port, since the host has no DNS.
func (h *Host) DialContext(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	if _, err := netip.ParseAddrPort(addr); err != nil {
		return nil, fmt.Errorf("wan: dial: %w", err)
	}
	err = h.Do(func() (err error) {
		var d net.Dialer
		conn, err = d.DialContext(ctx, network, addr)
		return err
	})
	return conn, err
}

// attach creates the host's device and returns the router's descriptor for it, or -1 if it could not be opened.
func (h *Host) attach(mtu int) (fd int, err error) {
	fd, device, err := openDevice()
	if err != nil {
		return -1, err
	}
	// A TUN device can be moved to another namespace, so no thread has to enter that.
	if err := h.space.Take(device, Device); err != nil {
		return fd, err
	}
	// IPv6 stays off, since the router would drop its announcements. The queue holds packets while the router is late. Browsers
	// need a default route to consider themselves online.
	return fd, h.space.IP(fmt.Sprintf(`link set dev %[1]s addrgenmode none
link set dev %[1]s mtu %[2]d txqueuelen 20000 up
addr add %[3]s/32 dev %[1]s
route add default dev %[1]s src %[3]s`, Device, mtu, h.Addr()))
}
