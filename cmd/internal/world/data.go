package world

import (
	"cmp"
	_ "embed" // for the data
	"encoding/csv"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// The credits have to be shown with all results.
const (
	CreditAzure    = "RTTs: Microsoft, Azure network round-trip latency statistics, 2 July 2026 (CC BY 4.0)."
	CreditGeoNames = "Cities: GeoNames, geonames.org (CC BY 4.0)."
)

var (
	//go:embed data/regions.csv
	regionsFile string
	//go:embed data/cities.csv
	citiesFile string
	//go:embed data/countries.csv
	countriesFile string
)

// regionColumns is the number of columns in regions.csv before the round trips.
const regionColumns = 5

// Region is a region of Azure, with its measured round trips.
type Region struct {
	Name  mesh.Region
	Part  string // part of the world: apac, americas, europe or mea
	Place geo.Place
	RTT   map[mesh.Region]time.Duration // mean of the published directions; 0 to itself
}

// City is a place with its inhabitants.
type City struct {
	Place  geo.Place
	People float64
}

// Regions returns the regions between which round trips were measured.
func Regions() []*Region { return regions() }

// Cities returns all cities, ordered by country.
func Cities() []City { return cities() }

var regions = sync.OnceValue(func() (all []*Region) {
	rows := rowsOf(regionsFile)
	for i, row := range rows {
		r := &Region{Name: mesh.Region(row[0]), Part: row[1], Place: placeOf(row[2:]), RTT: map[mesh.Region]time.Duration{}}
		for j, other := range rows {
			if there, back := row[regionColumns+j], other[regionColumns+i]; i != j {
				r.RTT[mesh.Region(other[0])] = time.Duration((number(cmp.Or(there, back)) + number(cmp.Or(back, there))) / 2 * float64(time.Millisecond))
			}
		}
		all = append(all, r)
	}
	return all
})

var cities = sync.OnceValue(func() (all []City) {
	for _, row := range rowsOf(citiesFile) {
		c := City{placeOf(row[1:]), number(row[4])}
		c.Place.Country = row[0]
		all = append(all, c)
	}
	return all
})

// rowsOf returns the rows of an embedded file, without its header.
func rowsOf(file string) [][]string {
	return must(csv.NewReader(strings.NewReader(file)).ReadAll())[1:]
}

func placeOf(fields []string) geo.Place {
	return geo.Place{City: fields[0], Latitude: number(fields[1]), Longitude: number(fields[2])}
}

func number(s string) float64 { return must(strconv.ParseFloat(s, 64)) }

// must is for errors that no input can cause.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
