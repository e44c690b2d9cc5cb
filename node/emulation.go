package node

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/sfu"
)

// meshConn opens the mesh socket on an emulated host, or with emulated delays. If neither is configured, it returns nil, and package meshnet
// opens the socket.
func (n *Node) meshConn() (pc net.PacketConn, err error) {
	switch {
	case n.cfg.Host != nil:
		pc, err = n.cfg.Host.ListenUDP(n.cfg.Mesh.Listen.Port())
	case len(n.cfg.Mesh.Delays) > 0:
		pc, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(n.cfg.Mesh.Listen))
	}
	if err != nil {
		return nil, fmt.Errorf("node: mesh.listen: %w (is another program using the port?)", err)
	}
	if len(n.cfg.Mesh.Delays) == 0 {
		return pc, nil
	}
	conn := testnet.NewDelayConn(pc, uint64(n.started.UnixNano()))
	for to, delay := range n.cfg.Mesh.Delays {
		if err := conn.Set(to, testnet.Link{Delay: delay}); err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("node: mesh.emulated_delays: %w", err)
		}
	}
	return conn, nil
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
	if sc.UDPConn, err = c.Host.ListenUDP(uint16(sc.UDPPort)); err == nil && sc.TCPPort >= 0 {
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
