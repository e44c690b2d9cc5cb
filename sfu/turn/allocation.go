package turn

import (
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// client is a participant on this node, who may be relayed.
type client struct {
	project  mesh.Project       // Only its API keys make credentials for the client.
	up, down *ratelimit.Limiter // limit the bytes from and to the client

	mu          sync.Mutex
	allocations map[*allocation]struct{} // guarded by mu
	closed      bool                     // guarded by mu
}

// newClient allows a burst of one second, because a newcomer gets the packets since the latest keyframe at once.
func newClient(in mesh.Project, bitrate int) *client {
	rate := ratelimit.Rate{PerSecond: float64(bitrate) / 8, Burst: bitrate / 8}
	return &client{project: in, up: ratelimit.New(rate), down: ratelimit.New(rate)}
}

var errTooMany = errors.New("turn: too many allocations of one participant")

func (c *client) add(a *allocation) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		return errUnknown
	case len(c.allocations) >= maxAllocations:
		return errTooMany
	case c.allocations == nil:
		c.allocations = map[*allocation]struct{}{}
	}
	c.allocations[a] = struct{}{}
	return nil
}

func (c *client) remove(a *allocation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.allocations, a)
}

// close ends all allocations. Pion notices that their connections are closed.
func (c *client) close() {
	c.mu.Lock()
	c.closed = true
	list := c.allocations
	c.allocations = nil
	c.mu.Unlock()
	for a := range list {
		_ = a.Close()
	}
}

// allocation is a client's connection with the media port.
type allocation struct {
	net.PacketConn
	server      *Server
	client      *client
	participant string
	stream      atomic.Pointer[stream] // the client's connection; nil over UDP
	closed      atomic.Bool
}

// queued is implemented by connections that know how many packets can be read at once.
type queued interface{ Waiting() int }

// WriteTo implements net.PacketConn: it takes a packet from the client.
func (a *allocation) WriteTo(b []byte, to net.Addr) (int, error) {
	m := a.server.metrics
	if !a.client.up.Allow(len(b), time.Now()) {
		m.dropped.Inc()
		return len(b), nil
	}
	m.bytesIn.Add(float64(len(b)))
	n, err := a.PacketConn.WriteTo(b, to)
	if udp, ok := to.(*net.UDPAddr); ok && err != nil && !errors.Is(err, net.ErrClosed) {
		a.server.refuser.refuse(a.participant, netip.AddrPortFrom(udp.AddrPort().Addr().Unmap(), uint16(udp.Port)))
	}
	return n, err
}

// ReadFrom implements net.PacketConn: it returns a packet for the client. Before it waits, it has the earlier ones sent.
func (a *allocation) ReadFrom(b []byte) (n int, from net.Addr, err error) {
	for {
		if s := a.stream.Load(); s != nil {
			if q, ok := a.PacketConn.(queued); !ok || q.Waiting() == 0 {
				s.flush()
			}
		}
		n, from, err = a.PacketConn.ReadFrom(b)
		if err != nil || a.client.down.Allow(n, time.Now()) {
			a.server.metrics.bytesOut.Add(float64(n))
			return n, from, err
		}
		a.server.metrics.dropped.Inc()
	}
}

// Close implements net.PacketConn.
func (a *allocation) Close() error {
	if a.closed.Swap(true) {
		return nil
	}
	a.client.remove(a)
	a.server.metrics.allocations.Dec()
	return a.PacketConn.Close()
}
