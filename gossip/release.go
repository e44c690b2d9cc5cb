package gossip

import (
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// refusalLasts is how long a refusal is reported. A node that still runs is refused again at the next exchange of member lists.
const refusalLasts = 3 * time.Minute

type refusal struct {
	node mesh.NodeID
	err  error
	at   time.Time
}

// RefuseRelease sets a further check of the releases of other nodes, before Run. It must not block.
func (g *Gossip) RefuseRelease(check func(mesh.NodeInfo) error) { g.tooOld = check }

// checkRelease refuses another node that is too old for one mesh with this one.
func (g *Gossip) checkRelease(n mesh.NodeInfo) error {
	var err error
	switch {
	case n.ID == g.self.Load().ID:
	case n.Protocol < mesh.MinProtocol:
		err = fmt.Errorf("node %s (version %q) runs a release before 0.4, which does not work in one mesh with this one: "+
			"upgrade all nodes to 0.4 first, and then to this release (docs/reference/releases.md)", n.ID, n.Version)
	case g.tooOld != nil:
		err = g.tooOld(n)
	}
	if err != nil {
		g.refused.Store(&refusal{n.ID, err, time.Now()})
	}
	return err
}

// refusal returns the text of the latest refusal, unless it is old or its node has been upgraded.
func (g *Gossip) refusal() string {
	r := g.refused.Load()
	if r == nil || time.Since(r.at) > refusalLasts {
		return ""
	}
	if _, member := g.Lookup(r.node); member {
		return ""
	}
	return r.err.Error()
}
