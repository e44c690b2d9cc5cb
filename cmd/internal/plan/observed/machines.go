package observed

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/usage"
)

// regionsOf returns for each region of a mesh the entry of the price table that resembles its nodes most, and a note that names them.
func regionsOf(r usage.Report, prices plan.Prices) (map[string]plan.Region, string, error) {
	largest := map[string]usage.Node{}
	for _, n := range r.Nodes {
		if other, known := largest[n.Region]; !known || n.Cores > other.Cores {
			largest[n.Region] = n
		}
	}
	regions, said := map[string]plan.Region{}, []string{}
	for _, name := range sorted(largest) {
		n := largest[name]
		region := placeOf(n, prices)
		if region.Place == "" {
			return nil, "", errors.New("the price table has no place: see 'meridian plan --print-prices'")
		}
		machines, least := prices.Clouds[region.Cloud].Places[region.Place].Machines, math.Inf(1)
		for _, kind := range sorted(machines) {
			if d := math.Abs(machines[kind].Cores - float64(n.Cores)); d < least || d == least && machines[kind].PerHour < machines[region.Machine].PerHour {
				region.Machine, least = kind, d
			}
		}
		regions[name], said = region, append(said, fmt.Sprintf("%s (%s %s) for %s", region.Machine, region.Cloud, region.Place, name))
	}
	return regions, "Nodes do not know their cloud, so the plan takes " + strings.Join(said, ", ") +
		". That gives the prices and the speed of the network. To correct it, add `--scenario FILE` with only the key `regions`.", nil
}

// placeOf returns the place that a node's zone or region names, or else the nearest one of the table's first cloud.
func placeOf(n usage.Node, prices plan.Prices) (best plan.Region) {
	for _, cloud := range sorted(prices.Clouds) {
		for _, name := range sorted(prices.Clouds[cloud].Places) {
			if (strings.HasPrefix(n.Zone, name) || n.Region == name) && len(name) > len(best.Place) {
				best = plan.Region{Cloud: cloud, Place: name}
			}
		}
	}
	for _, cloud := range sorted(prices.Clouds) {
		if best.Place != "" {
			break
		}
		places, least := prices.Clouds[cloud].Places, math.Inf(1)
		for _, name := range sorted(places) {
			km := math.MaxFloat64
			if site := places[name].Site; site != nil {
				km = geo.Distance(geo.Place{Latitude: n.Latitude, Longitude: n.Longitude}, geo.Place{Latitude: site.Latitude, Longitude: site.Longitude})
			}
			if km < least {
				best, least = plan.Region{Cloud: cloud, Place: name}, km
			}
		}
	}
	return best
}
