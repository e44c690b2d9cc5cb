package previous

import (
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// lingerFor is longer than it takes to go on with the recordings and the webhook events of a node that has failed.
const lingerFor = time.Minute

// Tracker knows which live nodes are of the previous release. It works only when the live nodes change.
type Tracker struct {
	mu     sync.Mutex
	live   []mesh.NodeID // guarded by mu; replaced, never changed
	leftAt time.Time     // guarded by mu; when the last of them has gone
}

// Track returns a tracker. Call it before the cluster runs, and before making the feeds and records that ask it.
func Track(c *cluster.Cluster) *Tracker {
	t := new(Tracker)
	bridge := c.Bridge()
	if bridge == nil {
		return t
	}
	var seen []mesh.NodeID
	c.Subscribe(func(change cluster.Change) {
		if slices.Equal(seen, c.Live()) && slices.Contains(t.Live(), change.Node) == bridge.Needs(change.Node) {
			return
		}
		seen = c.Live()
		live := slices.DeleteFunc(c.Others(), func(id mesh.NodeID) bool { return !bridge.Needs(id) })
		t.mu.Lock()
		defer t.mu.Unlock()
		if len(live) == 0 && len(t.live) > 0 {
			t.leftAt = time.Now()
		}
		t.live = live
	})
	return t
}

// Live returns the live nodes of the previous release. The result must not be changed.
func (t *Tracker) Live() []mesh.NodeID {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.live
}

// Mixed reports whether such a node is live, or was a moment ago. That release knows no homes, so what it has left may then be on any node.
func (t *Tracker) Mixed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.live) > 0 || time.Since(t.leftAt) < lingerFor
}
