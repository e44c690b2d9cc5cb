package plan

import (
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
)

// CDN has the prices of a content delivery network.
type CDN struct {
	Source string `yaml:"source"` // where the prices can be verified
	Date   string `yaml:"date"`
	// FreeOrigin is the cloud that charges nothing for traffic to this CDN.
	FreeOrigin string `yaml:"free_origin"`
	// Zones are the parts of the world with prices of their own. The first also has the viewers of regions that no zone names.
	Zones []CDNZone `yaml:"zones"`
}

// CDNZone is a part of the world in which a CDN adds up the traffic for its tiers.
type CDNZone struct {
	// Cities are those of Site. The viewers of a region are in the zone of its city.
	Cities   []string `yaml:"cities"`
	Egress   Tiers    `yaml:"egress"`
	Requests float64  `yaml:"per_million_requests"`
}

func (c CDN) check(at string, check *problems.List) {
	check.Require(c.Date != "" && c.Source != "", "%s needs the date and the source of its figures", at)
	check.Require(len(c.Zones) > 0, "%s.zones: none; one without cities has all viewers", at)
	for i, z := range c.Zones {
		check.Require(len(z.Egress) > 0 && valid(z.Requests), "%s.zones: number %d needs egress, such as [{per_gb: 0.01}], and no negative price", at, i+1)
		z.Egress.check(at+".zones", check)
	}
}

// cdn returns a CDN with its name. For the empty name it is the alphabetically first.
func (p Prices) cdn(name string) (string, CDN, bool) {
	if name == "" && len(p.CDNs) > 0 {
		name = slices.Sorted(maps.Keys(p.CDNs))[0]
	}
	c, ok := p.CDNs[name]
	return name, c, ok
}

// zone returns the index of the zone of a site, which may be nil.
func (c CDN) zone(s *Site) int {
	return max(0, slices.IndexFunc(c.Zones, func(z CDNZone) bool { return s != nil && slices.Contains(z.Cities, s.City) }))
}

// CDNBill is what a CDN serves in a month, and its price.
type CDNBill struct {
	Name          string  `json:"name"`
	ViewerMinutes float64 `json:"viewer_minutes"`
	GB            float64 `json:"gb"`
	Requests      float64 `json:"requests"`
	OriginGB      float64 `json:"origin_gb"` // fetched from the nodes; any price of it is in Cost.Egress
	TrafficCost   float64 `json:"traffic_cost"`
	RequestCost   float64 `json:"request_cost"`
}

// cdnBill returns the bill of all audiences' HLS. It is zero if nobody gets HLS.
func (in Input) cdnBill(prices Prices) (b CDNBill) {
	if !in.UsesCDN() {
		return b
	}
	name, cdn, _ := prices.cdn(in.HLS.CDN) // A valid input has one.
	b.Name = name
	gb := make([]float64, len(cdn.Zones))
	for _, a := range in.Audiences {
		seconds, viewer := a.PerMonth*a.Minutes*60, in.HLS.viewer(a)
		b.OriginGB += seconds * in.HLS.origin(a) / bytesPerGB
		for _, region := range slices.Sorted(maps.Keys(a.Viewers)) {
			r := in.Regions[region]
			zone, watched := cdn.zone(prices.Clouds[r.Cloud].Places[r.Place].Site), seconds*a.Viewers[region]*(1-a.webRTCShare())
			gb[zone] += watched * viewer / bytesPerGB
			b.ViewerMinutes += watched / 60
			b.Requests += watched * in.HLS.requests()
			b.RequestCost += watched * in.HLS.requests() / 1e6 * cdn.Zones[zone].Requests
		}
	}
	for i, z := range cdn.Zones {
		b.GB, b.TrafficCost = b.GB+gb[i], b.TrafficCost+z.Egress.cost(gb[i])
	}
	return b
}
