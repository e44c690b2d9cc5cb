package world

import (
	"math"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/geo"
)

// This file estimates paths across borders that Azure's table does not cover. Neighbours often have no direct link, and exchange their
// traffic in a distant hub.

var hubNames = []string{
	"Amsterdam", "Frankfurt am Main", "London", "Madrid, ES", "Marseille", "Milan", "Paris", "Stockholm",
	"Hong Kong", "Singapore", "Tokyo", "Sydney, AU", "Los Angeles, US", "Miami", "São Paulo", "Johannesburg",
}

var hubs = sync.OnceValue(func() (all []Point) {
	for _, name := range hubNames {
		all = append(all, locateAmong(must(Find(name))[0].Place, Regions()))
	}
	return all
})

// measuredCountries are those with one of Regions.
var measuredCountries = sync.OnceValue(func() map[string]bool {
	all := map[string]bool{}
	for _, r := range Regions() {
		all[countryOf(r.Place)] = true
	}
	return all
})

// countryOf returns the country of a place, or else that of the nearest city.
func countryOf(p geo.Place) (code string) {
	if p.Country != "" {
		return p.Country
	}
	least := math.Inf(1)
	for _, c := range Cities() {
		if km := geo.Distance(p, c.Place); km < least {
			code, least = c.Place.Country, km
		}
	}
	return code
}

// CountryName returns the English name of a country's code.
func CountryName(code string) string { return theIndex().names[code] }

// estimate returns the path between a person and a node from the built-in data alone.
func estimate(a, b End) Path {
	direct := RoundTrip(a.Point, b.Point)
	if from, to := a.Place.Country, b.Place.Country; from == to || measuredCountries()[from] && measuredCountries()[to] {
		return Path{direct, Estimated}
	}
	via := time.Duration(math.MaxInt64)
	for i := range a.toHubs {
		via = min(via, a.toHubs[i]+b.toHubs[i]-lastMile)
	}
	return Path{max(direct, via), Guessed}
}
