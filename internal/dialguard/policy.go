package dialguard

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Policy says which addresses a URL from a request may lead to. The zero value allows only public ones.
type Policy struct {
	// Private adds the private networks, but neither loopback and link-local addresses nor a cloud's metadata service.
	Private bool
	// Networks are what the operator has listed. They are allowed whatever they contain.
	Networks []netip.Prefix
}

// For returns the policy for the media of a project. The default project is the operator's own, and so are the cameras
// and servers in the private networks.
func For(p mesh.Project, listed []netip.Prefix) Policy {
	return Policy{Private: p == mesh.DefaultProject, Networks: listed}
}

// usedAsPrivate has what VPNs and container networks use besides RFC 1918 and RFC 4193.
var usedAsPrivate = []netip.Prefix{
	netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("198.18.0.0/15"),
}

// metadata has the addresses outside the link-local networks at which clouds serve their machines.
var metadata = []netip.Addr{
	netip.MustParseAddr("fd00:ec2::254"),   // AWS: instance metadata
	netip.MustParseAddr("fd00:ec2::23"),    // AWS: credentials of pods
	netip.MustParseAddr("fd20:ce::254"),    // Google
	netip.MustParseAddr("168.63.129.16"),   // Azure
	netip.MustParseAddr("100.100.100.200"), // Alibaba
}

// Allows reports whether an address may be dialed.
func (p Policy) Allows(a netip.Addr) bool {
	a = mesh.PlainAddr(a)
	has := func(network netip.Prefix) bool { return network.Contains(a) }
	switch {
	case slices.ContainsFunc(p.Networks, has):
		return true
	case slices.Contains(metadata, a):
		return false
	}
	return mesh.IsPublic(a) || p.Private && (a.IsPrivate() || slices.ContainsFunc(usedAsPrivate, has))
}

// Refuses reports whether a host is refused without a look-up, as an address or as localhost.
func (p Policy) Refuses(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return !p.Allows(netip.AddrFrom4([4]byte{127, 0, 0, 1})) && !p.Allows(netip.IPv6Loopback())
	}
	a, err := netip.ParseAddr(host)
	return err == nil && !p.Allows(a)
}
