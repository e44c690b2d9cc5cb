package nearest

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Rule is the operator's word on where some addresses are. It has either a region or a place.
type Rule struct {
	Name      string // shown in explanations; may be empty
	Addresses []netip.Prefix
	Region    mesh.Region // Its edges come first, and nothing is learned.
	Place     *geo.Place  // overrides the database's location
}

// rules finds the rule with the longest prefix. Its cost grows with the number of different lengths, not of rules.
type rules struct {
	byPrefix map[netip.Prefix]*Rule
	lengths  []int // The longest comes first.
}

// CheckRules returns all problems of a list of rules, each with the number of its entry in geo.networks.
func CheckRules(list []Rule) error {
	_, err := newRules(list)
	return err
}

func newRules(list []Rule) (rules, error) {
	r := rules{byPrefix: map[netip.Prefix]*Rule{}}
	var errs []error
	for i := range list {
		rule := &list[i]
		bad := func(format string, args ...any) {
			errs = append(errs, fmt.Errorf("geo.networks: entry %d: %w", i+1, fmt.Errorf(format, args...)))
		}
		switch p := rule.Place; {
		case (rule.Region == "") == (p == nil):
			bad("give either a region, or a latitude and a longitude")
		case p == nil:
			if _, err := mesh.ParseRegion(string(rule.Region)); err != nil {
				bad("%w", err)
			}
		case !(math.Abs(p.Latitude) <= 90 && math.Abs(p.Longitude) <= 180):
			bad("%g, %g is not a place on Earth", p.Latitude, p.Longitude)
		}
		if len(rule.Addresses) == 0 {
			bad("it has no addresses: write them as [10.0.0.0/8]")
		}
		for _, p := range rule.Addresses {
			p = plain(p).Masked()
			if other := r.byPrefix[p]; other != nil && other != rule {
				bad("%s is in an earlier entry, too: remove one of the two", p)
			}
			r.byPrefix[p], r.lengths = rule, append(r.lengths, p.Bits())
		}
	}
	slices.Sort(r.lengths)
	r.lengths = slices.Compact(r.lengths)
	slices.Reverse(r.lengths)
	return r, errors.Join(errs...)
}

// find returns the rule that has all of a client's prefix, or nil.
func (r rules) find(client netip.Prefix) *Rule {
	for _, bits := range r.lengths {
		if bits > client.Bits() {
			continue
		}
		if rule := r.byPrefix[netip.PrefixFrom(client.Addr(), bits).Masked()]; rule != nil {
			return rule
		}
	}
	return nil
}
