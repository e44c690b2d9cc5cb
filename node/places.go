package node

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// Place is a point on Earth in degrees.
type Place struct{ Latitude, Longitude float64 }

// places contains the well-known names of regions, with the city where cloud providers usually have the data centres of that name.
var places = map[string]Place{
	"us-east":      {39.04, -77.49},  // Ashburn
	"us-west":      {37.37, -121.92}, // San José
	"us-central":   {41.26, -95.86},  // Council Bluffs
	"ca-east":      {45.50, -73.57},  // Montréal
	"sa-east":      {-23.55, -46.63}, // São Paulo
	"eu-west":      {53.35, -6.26},   // Dublin
	"eu-central":   {50.11, 8.68},    // Frankfurt
	"eu-north":     {59.33, 18.07},   // Stockholm
	"eu-south":     {45.46, 9.19},    // Milan
	"uk-south":     {51.51, -0.13},   // London
	"me-central":   {25.20, 55.27},   // Dubai
	"me-south":     {26.07, 50.55},   // Bahrain
	"af-south":     {-33.92, 18.42},  // Cape Town
	"ap-south":     {19.08, 72.88},   // Mumbai
	"ap-southeast": {1.35, 103.82},   // Singapore
	"ap-northeast": {35.68, 139.69},  // Tokyo
	"ap-east":      {22.32, 114.17},  // Hong Kong
	"au-southeast": {-33.87, 151.21}, // Sydney
}

// PlaceOfRegion returns the location of a region with a well-known name. A numeric suffix is ignored: us-east-1 is us-east.
func PlaceOfRegion(r mesh.Region) (Place, bool) {
	p, ok := places[placeName(r)]
	return p, ok
}

// NearestRegion returns the nearest region with a well-known name.
func (p Place) NearestRegion() mesh.Region {
	return mesh.Region(slices.MinFunc(slices.Collect(maps.Keys(places)), func(a, b string) int { return cmp.Compare(p.km(places[a]), p.km(places[b])) }))
}

func (p Place) km(to Place) float64 {
	return geo.Distance(geo.Place{Latitude: p.Latitude, Longitude: p.Longitude}, geo.Place{Latitude: to.Latitude, Longitude: to.Longitude})
}

func placeName(r mesh.Region) string {
	return strings.TrimSuffix(strings.TrimRight(string(r), "0123456789"), "-")
}

// suggestRegion returns a hint with the known region that r resembles, or "". It keeps a numeric suffix.
func suggestRegion(r mesh.Region) string {
	name := placeName(r)
	near := userinput.Nearest(name, slices.Sorted(maps.Keys(places)))
	if near == "" {
		return ""
	}
	return fmt.Sprintf(": did you mean %q?", near+strings.TrimPrefix(string(r), name))
}

// farKM is the distance from a known region's place beyond which a node's coordinates are doubted.
const farKM = 3000

// CheckPlace returns an error if the coordinates are far from the place of the region's name and nearer to that of another, as when they
// were copied from another node or lack their sign. Clouds use the names of Asia and the Pacific for different cities (ap-southeast is
// Singapore or Sydney), so these stand for each other.
func (c *Config) CheckPlace() error {
	named, known := PlaceOfRegion(c.Region)
	if !known || c.Latitude == 0 && c.Longitude == 0 {
		return nil
	}
	here := Place{c.Latitude, c.Longitude}
	own, nearest := placeName(c.Region), string(here.NearestRegion())
	pacific := func(name string) bool { return strings.HasPrefix(name, "ap-") || strings.HasPrefix(name, "au-") }
	if here.km(named) <= farKM || nearest == own || pacific(own) && pacific(nearest) {
		return nil
	}
	return fmt.Errorf("node.latitude, node.longitude: %g, %g is %.0f km from %s, and nearest to %s: correct or remove them, or give the region another name",
		c.Latitude, c.Longitude, here.km(named), own, nearest)
}

func (c *Config) lacksPlace() bool {
	_, known := PlaceOfRegion(c.Region)
	return !known && c.Latitude == 0 && c.Longitude == 0
}

// PlaceWarning names a missing place that Validate accepts, because no other node can reach this one. It is empty for
// the region "default", which a livekit.yaml without one gets.
func (c *Config) PlaceWarning() string {
	if !c.lacksPlace() || !c.Mesh.solitary() || c.Region == "" || c.Region == "default" {
		return ""
	}
	return fmt.Sprintf("node.latitude, node.longitude: before you add a node, say where region %q is "+
		"(it is not one of the known regions)%s", c.Region, suggestRegion(c.Region))
}
