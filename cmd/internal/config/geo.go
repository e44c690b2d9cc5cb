package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
)

type geoSection struct {
	// The path of a GeoIP2 or GeoLite2 City file, or of an Enterprise one, which also names each address's AS. The node reloads it without a
	// restart. Default: a small database in the binary.
	Database string `yaml:"database"`
	// Lets the mesh learn the RTTs from clients' networks, and choose edges by them. With `false` the node also deletes what it has learned.
	// It is the same on all nodes. Default: `true`.
	Learn *bool `yaml:"learn"`
	// Lets this node move a running call to an edge that is known to be much nearer to its client. Default: `true`.
	Move *bool `yaml:"move"`
	// The locations of IP ranges, such as offices, VPNs and private networks. The narrowest range decides. The list is the same on all nodes, and
	// each entry has the next five keys.
	Networks []NetworkSection `yaml:"networks"`
}

// NetworkSection is an entry of geo.networks.
type NetworkSection struct {
	// Addresses and networks, such as `10.8.0.0/16`. Required.
	Addresses []string `yaml:"addresses"`
	// The region that these clients get, whatever is measured. Give either this, or a latitude and a longitude.
	Region string `yaml:"region"`
	// Where these clients are, in degrees north. The mesh then chooses as for any client there.
	Latitude *float64 `yaml:"latitude"`
	// Where these clients are, in degrees east.
	Longitude *float64 `yaml:"longitude"`
	// A name for explanations. The clients at these addresses can read it.
	Name string `yaml:"name"`
}

func (s *geoSection) to(c *node.Config) error {
	c.Geo.Database, c.Geo.NoLearning = s.Database, s.Learn != nil && !*s.Learn
	c.Geo.NoMoves = s.Move != nil && !*s.Move
	var errs []error
	for i, n := range s.Networks {
		fail := func(err error) { errs = append(errs, fmt.Errorf("geo.networks: entry %d: %w", i+1, err)) }
		rule := node.NetworkRule{Name: n.Name, Region: mesh.Region(n.Region)}
		switch {
		case n.Latitude != nil && n.Longitude != nil:
			rule.Place = &geo.Place{Latitude: *n.Latitude, Longitude: *n.Longitude}
		case n.Latitude != nil || n.Longitude != nil:
			fail(errors.New("give both a latitude and a longitude"))
		}
		for _, a := range n.Addresses {
			prefix, err := parsePrefix(strings.TrimSpace(a))
			if err != nil {
				fail(err)
				continue
			}
			rule.Addresses = append(rule.Addresses, prefix)
		}
		c.Networks = append(c.Networks, rule)
	}
	return errors.Join(errs...)
}
