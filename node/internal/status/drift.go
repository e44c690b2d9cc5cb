package status

import (
	"cmp"
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
)

// Digests has a digest of each setting that must be the same on all nodes. Only nodes get them, because a weak password
// can be guessed from its digest. Releases compare them, so the text that is hashed for a key must not change.
type Digests map[string]string

// findDrift returns the keys on which nodes disagree. A node that does not report a key agrees with all.
func findDrift(nodes map[mesh.NodeID]Digests) (drift []api.Drift) {
	groups := map[string]map[string][]mesh.NodeID{}
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		for key, digest := range nodes[id] {
			if groups[key] == nil {
				groups[key] = map[string][]mesh.NodeID{}
			}
			groups[key][digest] = append(groups[key][digest], id)
		}
	}
	largestFirst := func(a, b []mesh.NodeID) int { return cmp.Or(len(b)-len(a), cmp.Compare(a[0], b[0])) }
	for _, key := range slices.Sorted(maps.Keys(groups)) {
		if len(groups[key]) > 1 {
			drift = append(drift, api.Drift{Key: key, Groups: slices.SortedFunc(maps.Values(groups[key]), largestFirst)})
		}
	}
	return drift
}
