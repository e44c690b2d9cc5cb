package world

import (
	"math"
	"time"

	"github.com/meridian-sfu/meridian/geo"
)

// Point is a place with the measured region that is nearest to it.
type Point struct {
	Place geo.Place
	entry *Region
}

// Locate returns the Point of a place.
func Locate(p geo.Place) Point { return locateAmong(p, Regions()) }

func locateAmong(p geo.Place, among []*Region) Point {
	at, least := Point{Place: p}, math.Inf(1)
	for _, r := range among {
		if km := geo.Distance(p, r.Place); km < least {
			at.entry, least = r, km
		}
	}
	return at
}

// Part returns the part of the world of the nearest measured region.
func (p Point) Part() string { return p.entry.Part }

// Through returns the round trip to a measured region. Packets go to the nearest of all those regions in the time that the distance
// suggests, and from there in the published time.
func (p Point) Through(to *Region) time.Duration {
	return geo.ExpectedRTT(geo.Distance(p.Place, p.entry.Place)) + p.entry.RTT[to.Name]
}

// RoundTrip estimates the round trip between a person and a node, neither of which has to be near a measured region. It is the time that
// their distance suggests, corrected by the error of that rule between their nearest measured regions. A path that is shorter than the
// measured one gets only its part of the correction.
func RoundTrip(a, b Point) time.Duration {
	km := geo.Distance(a.Place, b.Place)
	if a.entry == b.entry {
		return geo.ExpectedRTT(km)
	}
	between := geo.Distance(a.entry.Place, b.entry.Place)
	detour := a.entry.RTT[b.entry.Name] - (geo.ExpectedRTT(between) - lastMile)
	return geo.ExpectedRTT(km) + time.Duration(float64(detour)*min(1, km/between))
}

// lastMile is the part of every expected round trip that data centres do not have.
var lastMile = geo.ExpectedRTT(0)
