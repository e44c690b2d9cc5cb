package node

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"time"

	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/sfu"
)

// Host is an emulated machine, on which a node listens and dials in place of the system's network.
type Host interface {
	Addr() netip.Addr
	ListenPacket(port uint16) (net.PacketConn, error)
	ListenTCP(port uint16) (net.Listener, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// meshSocket opens the mesh socket if it is on an emulated host, or wrapped. Otherwise it returns nil, and package
// meshnet opens the socket.
func (c *Config) meshSocket() (pc net.PacketConn, err error) {
	switch {
	case c.Host != nil:
		pc, err = c.Host.ListenPacket(c.Mesh.Listen.Port())
	case c.Mesh.WrapSocket != nil:
		pc, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(c.Mesh.Listen))
	}
	if err != nil {
		return nil, fmt.Errorf("node: mesh.listen: %w (is another program using the port?)", err)
	}
	if c.Mesh.WrapSocket == nil {
		return pc, nil
	}
	return c.Mesh.WrapSocket(pc)
}

// listenTCP opens a TCP port of the node's host.
func (c *Config) listenTCP(addr netip.AddrPort) (net.Listener, error) {
	if c.Host != nil {
		return c.Host.ListenTCP(addr.Port())
	}
	return new(net.ListenConfig).Listen(context.Background(), "tcp", addr.String())
}

// emulateMedia opens the media ports on an emulated host. On a real one, package transport opens them.
func (c *Config) emulateMedia(sc *sfu.Config) (err error) {
	if c.Host == nil {
		return nil
	}
	sc.Listen = []netip.Addr{c.Host.Addr()}
	if sc.UDPConn, err = c.Host.ListenPacket(uint16(sc.UDPPort)); err == nil && sc.TCPPort >= 0 {
		sc.TCPListener, err = c.Host.ListenTCP(uint16(sc.TCPPort))
	}
	return err
}

// dialer returns the function that connects from an emulated host, or nil on a real one.
func (c *Config) dialer() func(ctx context.Context, network, address string) (net.Conn, error) {
	if c.Host == nil {
		return nil
	}
	return c.Host.DialContext
}

// transport returns what makes HTTP requests from an emulated host, or nil on a real one.
func (c *Config) transport() http.RoundTripper {
	if c.Host == nil {
		return nil
	}
	return &http.Transport{DialContext: c.Host.DialContext, DisableKeepAlives: true}
}

// cpuTime returns the CPU time that the node has used. An emulated host uses none: it shares its process with others, and its clock may be
// a virtual one.
func (c *Config) cpuTime() time.Duration {
	if c.Host != nil {
		return 0
	}
	return osprocess.CPUTime()
}

// collectorClient returns the client for an OpenTelemetry collector, or nil if the exporter is to make its own.
func (c *Config) collectorClient() *http.Client {
	if c.Host == nil {
		return nil
	}
	return &http.Client{Transport: c.transport()}
}

// cpuTimeEach implements localroom.Deps.CPUTime.
func (c *Config) cpuTimeEach() time.Duration {
	return c.cpuTime() / time.Duration(runtime.GOMAXPROCS(0))
}
