package cascade

import (
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Inspection shows and changes what the API of a Cascade hides, for tests of whole links such as those in package
// cascade/test.
type Inspection struct{ c *Cascade }

// Inspect returns an Inspection of the node.
func (c *Cascade) Inspect() Inspection { return Inspection{c} }

// Running reports whether Run serves links.
func (i Inspection) Running() bool {
	i.c.mu.Lock()
	defer i.c.mu.Unlock()
	return i.c.state == stateRunning
}

// Now returns the time by which the node dates packets.
func (i Inspection) Now() time.Duration { return i.c.now() }

// Instance returns the ID that a Hello of the node has.
func (i Inspection) Instance() uint64 { return i.c.instance }

// Features returns the cascadepb.Feature bits that new links of the node use.
func (i Inspection) Features() uint32 {
	i.c.mu.Lock()
	defer i.c.mu.Unlock()
	return i.c.features
}

// SetFeatures sets the features of later links. Without FEATURE_FEC the node sends no parity on them, and without
// FEATURE_RATE no reports. The other bits have no effect.
func (i Inspection) SetFeatures(bits uint32) {
	i.c.mu.Lock()
	defer i.c.mu.Unlock()
	i.c.features = bits
}

// DisableRateControl turns off the rate control of all links: a busy machine looks like a congested path.
func (i Inspection) DisableRateControl() {
	i.c.mu.Lock()
	defer i.c.mu.Unlock()
	i.c.noRateControl = true
}

// Counters returns what was counted on links to a node, or nil if that is unknown.
func (i Inspection) Counters(node mesh.NodeID) *stats.Counters {
	i.c.mu.Lock()
	defer i.c.mu.Unlock()
	if p := i.c.peers[node]; p != nil {
		return &p.stats
	}
	return nil
}

// Link returns the link to a node, or false if there is none.
func (i Inspection) Link(node mesh.NodeID) (l LinkInspection, ok bool) {
	i.c.mu.Lock()
	defer i.c.mu.Unlock()
	if p := i.c.peers[node]; p != nil && p.link != nil {
		return LinkInspection{Sender: p.link.tx, l: p.link}, true
	}
	return l, false
}

// LinkInspection shows one link from inside.
type LinkInspection struct {
	Sender *sender.Sender
	l      *link
}

// SetFeatures is Inspection.SetFeatures for this link.
func (i LinkInspection) SetFeatures(bits uint32) { i.l.features.Store(bits) }

// LimitRate limits the rate of the link as if the congestion windows of its lanes allowed no more.
func (i LinkInspection) LimitRate(bitsPerSecond float64) {
	i.l.tx.LimitTo(bitsPerSecond, i.l.c.now())
	i.l.replan.Store(true)
	i.l.tx.Wake()
}

// Footprint says how much a node keeps.
type Footprint struct {
	Peers, Remotes, Lanes int
	Flows                 int // in both directions
	Packets               int // held to be sent again, or to recover others
	FlowIDs               int // highest ID that was assigned on a link
}

// Footprint returns how much the node keeps. No flow may change meanwhile.
func (i Inspection) Footprint() (f Footprint) {
	i.c.mu.Lock()
	f.Peers, f.Remotes = len(i.c.peers), len(i.c.remotes)+len(i.c.byMedia)
	var links []*link
	for _, p := range i.c.peers {
		if p.link != nil {
			links = append(links, p.link)
		}
		f.Flows += len(p.inFlows)
	}
	i.c.mu.Unlock()
	for _, l := range links {
		f.Lanes += l.attachedLanes()
		f.Packets += l.tx.Held() + l.rx.Held()
		f.Flows += len(l.served()) + l.pulled.Open
		f.FlowIDs = max(f.FlowIDs, int(l.pulled.Next))
	}
	return f
}
