package limits

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// Requests limits how often each address may ask for an edge or a token. It is safe for concurrent use.
type Requests struct {
	rate     int
	requests *ratelimit.Keyed[string]
}

// NewRequests returns the limit of a configuration.
func NewRequests(cfg Config) *Requests {
	return &Requests{cfg.RequestsPerAddress, ratelimit.NewKeyed[string](ratelimit.PerSecond(cfg.RequestsPerAddress, burst), maxTracked)}
}

// Network returns what counts as one sender: an address of IPv4, or a /64 of IPv6.
func Network(a netip.Addr) string { return network(a) }

// Allow is AllowIn for the default project.
func (r *Requests) Allow(from netip.Addr) error { return r.AllowIn(mesh.DefaultProject, from) }

// AllowIn counts a request of a project. Above the limit it returns an error with a text for the client, and the request does not count.
func (r *Requests) AllowIn(p mesh.Project, from netip.Addr) error {
	if !r.requests.Allow(p.Qualify(network(from)), 1, time.Now()) {
		return fmt.Errorf("too many requests from your network: this node allows %d a second (limits.requests_per_address)", r.rate)
	}
	return nil
}
