package turn

import (
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// refusalInterval is the shortest time between two log lines on refused destinations. The metric counts all.
const refusalInterval = 10 * time.Second

// Reasons of refusals, as label values. The first ones are kinds of destinations.
const (
	refusedMetadata    = "metadata"    // the metadata service of a cloud
	refusedLoopback    = "loopback"    // this machine
	refusedLinkLocal   = "link_local"  // the node's own network
	refusedPrivate     = "private"     // private networks
	refusedOther       = "other"       // the rest of the Internet
	refusedPort        = "port"        // a media address, but another port
	refusedCredentials = "credentials" // #nosec G101 -- unknown, expired, or of somebody who has left
	refusedBusy        = "busy"        // too many connections or allocations
)

var refusals = []string{refusedMetadata, refusedLoopback, refusedLinkLocal, refusedPrivate, refusedOther, refusedPort, refusedCredentials, refusedBusy}

// metadataServices are the addresses at which clouds tell machines their secrets: AWS, Google, Azure and others; AWS over IPv6; Alibaba; Azure's
// WireServer.
var metadataServices = []netip.Addr{
	netip.MustParseAddr("169.254.169.254"), netip.MustParseAddr("fd00:ec2::254"), netip.MustParseAddr("100.100.100.200"), netip.MustParseAddr("168.63.129.16"),
}

// sharedAddressSpace is used behind the NAT of providers and by VPNs (RFC 6598).
var sharedAddressSpace = netip.MustParsePrefix("100.64.0.0/10")

// kindOf returns the kind of a destination that is not media of this node.
func kindOf(a netip.Addr) string {
	switch {
	case slices.Contains(metadataServices, a):
		return refusedMetadata
	case a.IsLoopback() || a.IsUnspecified():
		return refusedLoopback
	case a.IsLinkLocalUnicast() || a.IsMulticast():
		return refusedLinkLocal
	case a.IsPrivate() || sharedAddressSpace.Contains(a):
		return refusedPrivate
	}
	return refusedOther
}

// refuser counts and logs refused destinations.
type refuser struct {
	log     *slog.Logger
	metrics *metrics

	lines  *ratelimit.Limiter
	silent atomic.Int64 // number of refusals since the last line
}

// refuse notes that a client asked for a destination. A valid port means that the address was permitted.
func (r *refuser) refuse(client string, to netip.AddrPort) {
	kind := kindOf(to.Addr())
	if to.Port() != 0 {
		kind = refusedPort
	}
	r.metrics.refused[kind].Inc()
	if !r.lines.Allow(1, time.Now()) {
		r.silent.Add(1)
		return
	}
	r.log.Warn("TURN client refused: it may only reach the media of this node", "client", client, "destination", to.Addr(), "port", to.Port(), "kind", kind, "earlier", r.silent.Swap(0))
}
