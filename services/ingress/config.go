package ingress

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strings"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// Config configures a node's ingresses.
type Config struct {
	// RTMP, RTMPS and SRT are where encoders connect. Default: none, which is off.
	RTMP, RTMPS, SRT netip.AddrPort
	// Host is the name or address in the URLs for encoders. Default: that of the URL for clients.
	Host string
	// Networks may be pulled from besides what dialguard.For allows a project. Default: none.
	Networks []netip.Prefix
}

// Validate returns the problem of a configuration, with its key.
func (c *Config) Validate() error {
	if _, err := netip.ParseAddr(c.Host); err != nil && strings.ContainsAny(c.Host, ":/?#@ ") {
		return fmt.Errorf("ingress.host: %q is not a host: write it as live.example.org, without a scheme or a port", c.Host)
	}
	return nil
}

// Deps holds what the node provides. All but Dial are required. Only functions with a context may block, and none may use the Service.
type Deps struct {
	Cluster  *cluster.Cluster
	Store    *kv.Store
	SealKeys []string // The first encrypts, and all decrypt. Empty ones are left out.

	Projects *project.Table
	// CaughtUp reports whether Projects has all changes that were made before this node started.
	CaughtUp func() bool

	Entrance participant.Rooms
	// Room returns the terms of a room, which need not be open.
	Room func(mesh.RoomName) Room
	// BaseURL returns the http(s) URL at which encoders reach the mesh, or a node inside a pin.
	BaseURL func(mesh.Pin) *url.URL

	// Listen opens a TCP port. TLS returns the configuration of RTMPS when Run begins.
	Listen func(netip.AddrPort) (net.Listener, error)
	TLS    func() *tls.Config
	// Dial connects from an emulated host. Nil: the system does.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	// Transcoders limits the sessions whose video is transcoded at once. Busy reports whether the node has no CPU for another.
	Transcoders int
	Busy        func() bool

	// Announce gets the webhooks of this node, in order.
	Announce func(Event)
}

// Room has the terms of a room.
type Room struct {
	ID     mesh.RoomID // empty unless it is open
	Pin    mesh.Pin    // its own, or that of its project
	Codecs []string    // MIME types that may be published; empty: all
}

// Event is a webhook.
type Event struct {
	ID, Name string // ID is the same each time the event is announced.
	Room     mesh.RoomName
	Epoch    uint64 // grows when another node takes the ingress over
	// Info has neither the stream key nor the secrets of a URL, because webhooks wait on disk.
	Info *livekit.IngressInfo
}
