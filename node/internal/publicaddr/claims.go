package publicaddr

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Report is the address that one witness sees.
type Report struct {
	Node mesh.NodeID // empty for a STUN server
	Addr netip.Addr

	server string         // STUN server as the operator has named it
	from   netip.AddrPort // that server's address
	err    error          // why the server has told no address
}

// witness names the author of a report for an operator.
func (r Report) witness() string {
	if r.Node != "" {
		return "node " + string(r.Node)
	}
	return "STUN server " + r.server
}

// claim is an address with the reports that name it, one for each witness.
type claim struct {
	addr    netip.Addr
	reports []Report
}

// tally groups reports by their address, the claim with the most witnesses first. Two names of one server are one witness.
func tally(reports []Report) (claims []claim) {
	for i, r := range reports {
		if slices.ContainsFunc(reports[:i], func(o Report) bool { return o.Node == r.Node && o.from == r.from }) {
			continue
		}
		at := slices.IndexFunc(claims, func(c claim) bool { return c.addr == r.Addr })
		if at < 0 {
			at, claims = len(claims), append(claims, claim{addr: r.Addr})
		}
		claims[at].reports = append(claims[at].reports, r)
	}
	slices.SortStableFunc(claims, func(a, b claim) int { return cmp.Compare(b.votes(), a.votes()) })
	return claims
}

// claimOf returns the claim of an address, which has no votes if no witness names it.
func claimOf(claims []claim, addr netip.Addr) claim {
	if at := slices.IndexFunc(claims, func(c claim) bool { return c.addr == addr }); at >= 0 {
		return claims[at]
	}
	return claim{addr: addr}
}

// agreed reports whether an address has at least two witnesses, and more than any other.
func agreed(claims []claim, addr netip.Addr) bool {
	return len(claims) > 0 && claims[0].addr == addr && claims[0].votes() >= 2 && (len(claims) == 1 || claims[1].votes() < claims[0].votes())
}

func (c claim) votes() int { return len(c.reports) }

// nodes returns the witnesses that are nodes.
func (c claim) nodes() (ids []mesh.NodeID) {
	for _, r := range c.reports {
		if r.Node != "" {
			ids = append(ids, r.Node)
		}
	}
	return ids
}

func (c claim) bySTUN() bool { return len(c.nodes()) < c.votes() }

// witnesses names all witnesses for an operator.
func (c claim) witnesses() string {
	var names []string
	for _, r := range c.reports {
		names = append(names, r.witness())
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
