package sfu

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// Config configures an SFU. DefaultConfig returns the defaults.
type Config struct {
	// UDPPort is the one port all clients' UDP media uses. 0 picks a free one. Default 0.
	UDPPort int
	// TCPPort is the port for ICE over TCP (RFC 6544, passive). 0 picks a free one, −1 switches it off. Default 0.
	TCPPort int
	// Listen holds the local addresses to bind. Empty binds all current and future addresses of the machine. Default empty.
	Listen []netip.Addr
	// Advertised holds the addresses that clients are told instead of the machine's own, for example those of a NAT.
	// Default empty: the addresses that transport.Offer finds.
	Advertised []netip.Addr
	// Public returns the public addresses that the node has found, which may change. They are offered first. It must not block. Default nil.
	Public func() []netip.Addr
	// HideOwn offers those like Advertised: instead of the machine's own. Default false.
	HideOwn bool
	// Exclude names interfaces (docker0, wg*) and networks (10.8.0.0/16) whose addresses transport.Offer leaves out. Default empty.
	Exclude []string
	// IncludeLoopback offers loopback addresses too: for development on one machine. Default false.
	IncludeLoopback bool
	// Awaits reports whether to answer a STUN binding request that belongs to no client, by its transaction ID. It
	// serves reachability checks of the media port. The goroutines that read the sockets call it. Nil answers none.
	Awaits func(transaction [12]byte) bool
	// UDPConn and TCPListener take the place of the system's sockets, for an emulated network. Listen must hold their
	// address. They are closed like the sockets. Default nil.
	UDPConn     net.PacketConn
	TCPListener net.Listener
	// Codecs are the MIME types of the codecs that clients may publish, see description.Enabled. Default empty: all.
	Codecs []string
	// CodecsOf returns what takes the place of Codecs for a new client of a project. It must not block. Default nil.
	CodecsOf func(mesh.Project) []string
	// ICEDisconnectedTimeout is the silence after which a client counts as disconnected. Default 5 s.
	ICEDisconnectedTimeout time.Duration
	// ICEFailedTimeout is the further silence after which it counts as failed. Default 15 s.
	ICEFailedTimeout time.Duration
	// ICEKeepalive is how often a connection is checked, to within half a second. Default 2 s.
	ICEKeepalive time.Duration
	// KeyframeInterval is the average time between the keyframe requests that a source gets for lost pictures. Bursts
	// of four are allowed. Default 1 s.
	KeyframeInterval time.Duration
	// KeyframeJoinInterval is the average time between the keyframe requests that a source gets for new subscribers,
	// over all encodings. Most new subscribers start with the cached packets since the latest keyframe. Default 5.2 s,
	// so that no two requests arrive within five seconds despite jitter.
	KeyframeJoinInterval time.Duration
	// DowngradeDelay is how long demand for a source must stay low before its publisher is told. Default 5 s.
	DowngradeDelay time.Duration
	// SectionRest is how long an m-line stays unused after its source has ended. Some clients, among them those made of
	// Pion, stop the old receiver some time after they have answered, and would lose a new source on the same m-line.
	// Default 2 s.
	SectionRest time.Duration
	// EgressPackets is how many packets may wait for one client. It bounds the memory for a slow client. Default 1024.
	EgressPackets int
	// MaxEndpoints is the maximum number of clients. Default 10000.
	MaxEndpoints int
}

// DefaultConfig returns the defaults that Config documents.
func DefaultConfig() Config {
	return Config{
		ICEDisconnectedTimeout: 5 * time.Second,
		ICEFailedTimeout:       15 * time.Second,
		ICEKeepalive:           2 * time.Second,
		KeyframeInterval:       time.Second,
		KeyframeJoinInterval:   5200 * time.Millisecond,
		DowngradeDelay:         5 * time.Second,
		SectionRest:            2 * time.Second,
		EgressPackets:          1024,
		MaxEndpoints:           10000,
	}
}

// transport returns the part that tells about ports and addresses.
func (c Config) transport() transport.Config {
	return transport.Config{
		UDPPort: c.UDPPort, TCPPort: c.TCPPort, Listen: c.Listen, Advertised: c.Advertised, Public: c.Public, HideOwn: c.HideOwn,
		Exclude: c.Exclude, IncludeLoopback: c.IncludeLoopback, Awaits: c.Awaits, UDPConn: c.UDPConn, TCPListener: c.TCPListener,
	}
}

// Offer returns the addresses that clients would be offered now. It returns an error if there are none.
func (c Config) Offer() (transport.Offer, error) { return c.transport().Offer() }

// Validate returns every problem of the configuration, joined.
func (c Config) Validate() error {
	errs := []error{c.transport().Validate()}
	bad := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf("sfu: "+format, args...))
		}
	}
	for _, d := range []struct {
		name  string
		value time.Duration
	}{
		{"ICEDisconnectedTimeout", c.ICEDisconnectedTimeout},
		{"ICEFailedTimeout", c.ICEFailedTimeout},
		{"ICEKeepalive", c.ICEKeepalive},
		{"KeyframeInterval", c.KeyframeInterval},
		{"KeyframeJoinInterval", c.KeyframeJoinInterval},
		{"DowngradeDelay", c.DowngradeDelay},
	} {
		bad(d.value > 0, "%s must be positive, not %s", d.name, d.value)
	}
	bad(c.SectionRest >= 0, "SectionRest must not be negative, is %s", c.SectionRest)
	bad(c.EgressPackets >= 64, "EgressPackets must be at least 64, not %d", c.EgressPackets)
	bad(c.MaxEndpoints >= 1, "MaxEndpoints must be at least 1, not %d", c.MaxEndpoints)
	return errors.Join(errs...)
}
