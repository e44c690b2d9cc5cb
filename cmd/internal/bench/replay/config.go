package replay

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cmd/internal/world"
)

// Config says what is replayed.
type Config struct {
	Sizes    []int         `json:"sizes"`             // numbers of regions in a mesh
	Meshes   int           `json:"meshes"`            // So many are drawn of each size.
	Anywhere bool          `json:"anywhere"`          // Regions are drawn without regard to their part of the world.
	Regions  []string      `json:"regions,omitempty"` // regions of every mesh; overrides Sizes and Anywhere
	Networks int           `json:"networks"`          // So many client networks call each mesh.
	Calls    int           `json:"calls"`             // Each network makes so many.
	Interval time.Duration `json:"interval_ns"`       // mean time between two calls of a network
	Seed     uint64        `json:"seed"`

	RTTs world.Table `json:"-"` // if not empty, its places replace Azure's regions and the world's cities
}

// DefaultConfig returns the replay whose results are in the manual.
func DefaultConfig() Config {
	return Config{Sizes: []int{3, 6, 12}, Meshes: 30, Networks: 200, Calls: 100, Interval: time.Hour, Seed: 1}
}

// Validate returns all problems, each with the flag that causes it.
func (c Config) Validate() error {
	all := c.Candidates()
	if len(all) < 2 {
		return errors.New("--rtt leaves no choice: measure to at least two places, which are the columns of a matrix or the second of a list")
	}
	var errs []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	require(len(c.Sizes) >= 1 && len(c.Sizes) <= 6, "--sizes has %d numbers, must have 1 to 6", len(c.Sizes))
	for i, n := range c.Sizes {
		require(n >= 2 && n <= len(all), "--sizes has %d, must be 2 to %d", n, len(all))
		require(slices.Index(c.Sizes, n) == i, "--sizes has %d twice", n)
	}
	require(len(c.Regions) != 1, "--regions leaves no choice: name at least two")
	for i, name := range c.Regions {
		require(regionNamed(all, name) != nil, "--regions has %q, must be of %s", name, strings.Join(names(all), ", "))
		require(!slices.ContainsFunc(c.Regions[:i], func(o string) bool { return strings.EqualFold(o, name) }), "--regions has %q twice", name)
	}
	require(c.Meshes >= 1 && c.Meshes <= 1000, "--meshes is %d, must be 1 to 1000", c.Meshes)
	require(c.Networks >= 1 && c.Networks <= 50_000, "--networks is %d, must be 1 to 50000", c.Networks)
	require(c.Calls >= 2 && c.Calls <= 2000, "--calls is %d, must be 2 to 2000", c.Calls)
	require(c.Interval >= time.Second && c.Interval <= 7*24*time.Hour, "--interval is %v, must be 1s to 168h", c.Interval)
	return errors.Join(errs...)
}

func names(regions []*world.Region) (list []string) {
	for _, r := range regions {
		list = append(list, string(r.Name))
	}
	slices.Sort(list)
	return list
}
