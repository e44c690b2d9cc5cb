package limits

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Capacity is how many participants a node takes.
type Capacity struct {
	Full     int // from this number on, it passes clients on, and refuses new calls
	Overfull int // from this number on, it refuses those of running calls too
}

// Capacity returns that of a node that can serve maxClients. Running calls may exceed Participants by a quarter.
func (c Config) Capacity(maxClients int) Capacity {
	if c.Participants == 0 || c.Participants >= maxClients {
		return Capacity{Full: maxClients, Overfull: maxClients}
	}
	return Capacity{Full: c.Participants, Overfull: min(c.Participants+(c.Participants+3)/4, maxClients)}
}

// Spread chooses a node for a client that a full one passes on. ranked has the candidates, best first; draw is random from 0 to less than 1. Of
// the nodes with room it takes the first one's region, and there each node by its free places: the load that gossip reports is seconds old, and
// the callers of a failed node come within one.
func Spread(ranked []mesh.NodeInfo, draw float64) (id mesh.NodeID, ok bool) {
	free := func(n mesh.NodeInfo) float64 {
		if n.Load.Capacity == 0 {
			return unstatedPlaces
		}
		return float64(n.Load.Capacity) - float64(n.Load.Participants)
	}
	ranked = slices.DeleteFunc(slices.Clone(ranked), func(n mesh.NodeInfo) bool { return free(n) <= 0 })
	total := 0.0
	for _, n := range ranked {
		if n.Region == ranked[0].Region {
			total += free(n)
		}
	}
	for i, left := 0, draw*total; i < len(ranked) && left >= 0; i++ {
		if n := ranked[i]; n.Region == ranked[0].Region {
			id, ok, left = n.ID, true, left-free(n)
		}
	}
	return id, ok
}

// unstatedPlaces are assumed to be free on a node without a limit.
const unstatedPlaces = 1000
