package cluster

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// view is the live nodes at one time. It is never changed.
type view struct {
	live   []mesh.NodeID // sorted
	hashes []uint64      // of live

	abroad []mesh.NodeID // live nodes in other regions
	fixed  []mesh.NodeID // live nodes that are not ephemeral, this one included
}

func newView(live []mesh.NodeID) *view {
	slices.Sort(live)
	return &view{live: live, hashes: hashesOf(live)}
}

// viewLocked returns the nodes that are live now.
func (c *Cluster) viewLocked() *view {
	live := []mesh.NodeID{c.self}
	var abroad, fixed []mesh.NodeID
	if c.fixed {
		fixed = append(fixed, c.self)
	}
	for id, p := range c.peers {
		if !p.live {
			continue
		}
		if live = append(live, id); p.region != c.region {
			abroad = append(abroad, id)
		}
		if p.fixed {
			fixed = append(fixed, id)
		}
	}
	v := newView(live)
	slices.Sort(abroad)
	slices.Sort(fixed)
	v.abroad, v.fixed = abroad, fixed
	return v
}

// Homes returns the first n of the live nodes in the order of a key, or all if there are fewer. Nodes that see the same live nodes get the same
// answer, and a node that comes or goes changes only the homes of which it is one.
func (c *Cluster) Homes(key string, n int) []mesh.NodeID {
	v := c.view.Load()
	return rank(key, v.live, v.hashes, n)
}

// Home returns the first of the homes of a key.
func (c *Cluster) Home(key string) mesh.NodeID { return c.Homes(key, 1)[0] }

// HomesAmong is Homes for some nodes only, such as those that do not drain.
func HomesAmong(nodes []mesh.NodeID, key string, n int) []mesh.NodeID {
	return rank(key, nodes, hashesOf(nodes), n)
}

// rank is rendezvous hashing (Thaler and Ravishankar, 1998). All releases must compute the same order.
func rank(key string, nodes []mesh.NodeID, hashes []uint64, n int) []mesh.NodeID {
	n = min(n, len(nodes))
	best, weights := make([]mesh.NodeID, 0, n+1), make([]uint64, 0, 8)
	k := hash(key)
	for i, h := range hashes {
		w, at := mix(k^h), len(best)
		for at > 0 && weights[at-1] < w {
			at--
		}
		if at < n {
			best, weights = slices.Insert(best, at, nodes[i]), slices.Insert(weights, at, w)
			best, weights = best[:min(len(best), n)], weights[:min(len(best), n)]
		}
	}
	return best
}

func hashesOf(nodes []mesh.NodeID) []uint64 {
	hashes := make([]uint64, len(nodes))
	for i, id := range nodes {
		hashes[i] = mix(hash(string(id)))
	}
	return hashes
}

// hash is FNV-1a.
func hash(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return h
}

// mix is the finalizer of SplitMix64, after which every bit depends on all bits of x.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
