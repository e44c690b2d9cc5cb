package mesh

import (
	"net/netip"
	"slices"
)

// notPublic has the unicast networks that the Internet does not route, besides the private ones: "this network", the addresses behind a provider's
// NAT (RFC 6598), protocol assignments, benchmarking, and the reserved rest (RFC 6890 §2.2.2).
var notPublic = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("192.0.0.0/24"),
	netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("240.0.0.0/4"),
}

// globalIPv6 has all IPv6 addresses that are assigned for the Internet (RFC 4291 §2.4).
var globalIPv6 = netip.MustParsePrefix("2000::/3")

// IsPublic reports whether a machine on the Internet can have an address. The addresses for documentation count, so that examples and tests work.
func IsPublic(a netip.Addr) bool {
	if a = a.Unmap(); a.Is6() {
		return globalIPv6.Contains(a)
	}
	return a.IsGlobalUnicast() && !a.IsPrivate() && !slices.ContainsFunc(notPublic, func(p netip.Prefix) bool { return p.Contains(a) })
}

// nat64 has the IPv6 addresses whose last 32 bits are the IPv4 address that they lead to (RFC 6052).
var nat64 = netip.MustParsePrefix("64:ff9b::/96")

// PlainAddr returns an address without its zone, and an IPv4 address as such, also if it was embedded in IPv6.
func PlainAddr(a netip.Addr) netip.Addr {
	if a = a.Unmap().WithZone(""); nat64.Contains(a) {
		b := a.As16()
		return netip.AddrFrom4([4]byte(b[12:]))
	}
	return a
}
