package meshnet

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/quic-go/quic-go"
)

// Config sets the mesh address of a node and the limits of its connections.
type Config struct {
	// Listen is the UDP address and port of the mesh. Port 0 selects a free port. Default 0.0.0.0:7700.
	Listen netip.AddrPort
	// KeepAlive is the interval of keep-alive packets on an idle media or Raft connection; at most half of IdleTimeout. Default 2 s.
	KeepAlive time.Duration
	// IdleTimeout is how long a connection stays open without packets from the peer. For control and gossip it counts from the first
	// packet that is not answered (quiet.go). Default 10 s.
	IdleTimeout time.Duration
	// HandshakeTimeout limits handshakes for which the caller sets no shorter timeout. Default 5 s.
	HandshakeTimeout time.Duration
	// MaxStreams is the number of streams a peer may have open on one connection. Default 1024.
	MaxStreams int
	// StreamWindowBytes is how much a peer may send on a stream before it is read. Default 4 MiB.
	StreamWindowBytes int
	// ConnWindowBytes is how much a peer may send on all streams of a connection before it is read. Default 16 MiB.
	ConnWindowBytes int
	// Direct enables media packets outside of QUIC, see [Direct]. Peers without it get QUIC datagrams. Default true.
	Direct bool

	sizesAfter time.Duration // for tests that count packets: postpones the first size probe
}

// DefaultConfig returns the defaults documented at each field.
func DefaultConfig() Config {
	return Config{
		Listen:            netip.MustParseAddrPort("0.0.0.0:7700"),
		KeepAlive:         2 * time.Second,
		IdleTimeout:       10 * time.Second,
		HandshakeTimeout:  5 * time.Second,
		MaxStreams:        1024,
		StreamWindowBytes: 4 << 20,
		ConnWindowBytes:   16 << 20,
		Direct:            true,
	}
}

// Validate returns all problems of the configuration.
func (c Config) Validate() error {
	var errs []error
	bad := func(format string, a ...any) { errs = append(errs, fmt.Errorf("meshnet: "+format, a...)) }
	if !c.Listen.IsValid() {
		bad("listen: must be an IP address and port")
	}
	if c.KeepAlive <= 0 || c.KeepAlive > c.IdleTimeout/2 {
		bad("keep_alive: must be positive and at most half of idle_timeout (%s), not %s", c.IdleTimeout, c.KeepAlive)
	}
	if c.IdleTimeout < 100*time.Millisecond {
		bad("idle_timeout: must be at least 100ms, not %s", c.IdleTimeout)
	}
	if c.HandshakeTimeout <= 0 {
		bad("handshake_timeout: must be positive, not %s", c.HandshakeTimeout)
	}
	if c.MaxStreams < 1 || c.MaxStreams > 1<<16 {
		bad("max_streams: must be 1 to 65536, not %d", c.MaxStreams)
	}
	if c.StreamWindowBytes < 1<<10 {
		bad("stream_window_bytes: must be at least 1024, not %d", c.StreamWindowBytes)
	}
	if c.ConnWindowBytes < c.StreamWindowBytes {
		bad("conn_window_bytes: must be at least stream_window_bytes (%d), not %d", c.StreamWindowBytes, c.ConnWindowBytes)
	}
	return errors.Join(errs...)
}

func (c Config) quic() *quic.Config {
	return &quic.Config{
		HandshakeIdleTimeout:           c.HandshakeTimeout,
		MaxIdleTimeout:                 c.IdleTimeout,
		KeepAlivePeriod:                c.KeepAlive,
		InitialStreamReceiveWindow:     uint64(min(512<<10, c.StreamWindowBytes)),
		MaxStreamReceiveWindow:         uint64(c.StreamWindowBytes),
		InitialConnectionReceiveWindow: uint64(min(2<<20, c.ConnWindowBytes)), // large enough for a burst of keyframes before the first window update
		MaxConnectionReceiveWindow:     uint64(c.ConnWindowBytes),
		MaxIncomingStreams:             int64(c.MaxStreams),
		MaxIncomingUniStreams:          int64(c.MaxStreams),
		InitialPacketSize:              initialPacketSize,
		DisablePathMTUDiscovery:        c.Direct, // see direct_size.go
		EnableDatagrams:                true,
	}
}

// initialPacketSize is the packet size before anything is known of the path, in bytes of UDP payload: the minimum that every path
// must support (RFC 9000 §14). With headers a packet takes 1228 bytes over IPv4 and 1248 over IPv6, so it passes where the MTU is
// 1280: WireGuard, Tailscale, 6in4.
const initialPacketSize = 1200
