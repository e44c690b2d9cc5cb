// Package world is published data on where people live and on round trips around the world, for `meridian bench edges` and `meridian plan`.
// data/README.md has the sources.
//
//	data/regions.csv ──▶ Regions ──▶ Locate ──▶ Point ──▶ RoundTrip
//	data/cities.csv, data/countries.csv ──▶ Cities ──▶ Find, Around
//	a user's CSV ──▶ sheet.go ──▶ layout.go ──▶ ParseTable ──▶ Table.Path
//
// # Entry points
//
//   - Regions and Cities return the data, which callers must not change.
//   - Point.Through is the round trip to a measured region, and RoundTrip estimates the one to any other place.
//   - Table.Path is the best that is known of a path: the user's measurement, RoundTrip, or a guess across a border (border.go).
//   - Find returns the people of a country, a city or coordinates, as a user writes them.
//
// # Units and limits
//
// The measurements are between data centres. The way from a person to the nearest of them is taken from the distance (geo.ExpectedRTT), so
// poor access networks, mobile radio and national firewalls are not in it. People live only in cities of at least 100,000. The package
// starts no goroutines.
package world
