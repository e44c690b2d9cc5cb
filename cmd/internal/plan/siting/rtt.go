package siting

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/world"
	"github.com/meridian-sfu/meridian/geo"
)

// ReadRTTs reads the file of --rtt, which may also name the places of a price table and the regions of a scenario. Without a file, the
// table is empty.
func ReadRTTs(file string, regions map[string]plan.Region, prices plan.Prices) (world.Table, error) {
	if file == "" {
		return world.Table{}, nil
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return world.Table{}, fmt.Errorf("--rtt: %w", err)
	}
	names := world.Names{Regions: map[string]geo.Place{}, Towns: map[string]geo.Place{}}
	for _, s := range catalogue(nil, prices, nil) {
		names.Regions[s.Place], names.Regions[s.Cloud+":"+s.Place] = s.place(), s.place()
		if s.City != "" {
			names.Towns[s.City] = s.place()
		}
	}
	for name, r := range regions {
		if s, located := siteOf(name, r, prices); located {
			names.Regions[name] = s.place()
		}
	}
	table, err := world.ParseTable(data, names)
	if err != nil {
		return table, fmt.Errorf("--rtt %s:\n%w", file, err)
	}
	table.File = filepath.Base(file)
	return table, nil
}
