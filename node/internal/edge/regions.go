package edge

import (
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// maxSeenRegions limits the regions that a node remembers.
const maxSeenRegions = 4096

// Regions has the regions that have had a member since this node started, so that a region that is down is not taken
// for a misspelt one.
type Regions struct {
	mu    sync.Mutex
	names map[mesh.Region]bool // guarded by mu
}

// Add notes the region of a member.
func (r *Regions) Add(region mesh.Region) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.names == nil {
		r.names = map[mesh.Region]bool{}
	}
	if len(r.names) < maxSeenRegions {
		r.names[region] = true
	}
}

func (r *Regions) has(region mesh.Region) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.names[region]
}

// All returns the regions in no order.
func (r *Regions) All() (names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for region := range r.names {
		names = append(names, string(region))
	}
	return names
}
