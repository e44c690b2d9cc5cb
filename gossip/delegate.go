package gossip

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/gossippb"
)

const (
	noticeVersion  = 1
	maxNoticeBytes = 128
	noticeValid    = 30 * time.Second // maximum time between the announcement and the departure
	maxLost        = 256
	lostFor        = 24 * time.Hour
)

// lostMember is a member that stopped answering: it may have ended, or be behind a partition.
type lostMember struct {
	addr  netip.AddrPort
	since time.Time
}

// delegate implements memberlist's callbacks. memberlist calls most of them while holding its lock, so they only store information
// and return.
type delegate struct{ g *Gossip }

var (
	_ memberlist.Delegate         = delegate{}
	_ memberlist.EventDelegate    = delegate{}
	_ memberlist.AliveDelegate    = delegate{}
	_ memberlist.ConflictDelegate = delegate{}
)

// NodeMeta implements memberlist.Delegate.
func (d delegate) NodeMeta(limit int) []byte {
	b, err := d.g.encodeSelf(*d.g.self.Load())
	if err != nil || len(b) > limit {
		return nil // cannot happen: self is validated before it is stored
	}
	return b
}

// NotifyMsg implements memberlist.Delegate. The only user message announces a departure.
func (d delegate) NotifyMsg(b []byte) {
	id, err := decodeNotice(b)
	if err != nil {
		d.g.log.Debug("gossip notice rejected", "err", err)
		return
	}
	if d.g.noteLeaving(id) {
		d.g.notices.QueueBroadcast(notice{id})
	}
}

// GetBroadcasts implements memberlist.Delegate.
func (d delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.g.notices.GetBroadcasts(overhead, limit)
}

// LocalState implements memberlist.Delegate.
func (delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (delegate) MergeRemoteState([]byte, bool) {}

// NotifyAlive implements memberlist.AliveDelegate. It rejects nodes whose metadata names another node or is not supported.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	info, err := memberInfo(n)
	if err == nil {
		err = d.g.checkRelease(info)
	}
	if err != nil {
		if d.g.metrics.refused.Inc(); d.g.claims.logged.IsNew("metadata", n.Name) {
			d.g.log.Warn("metadata of a member refused", "node", n.Name, "err", err)
		}
		return err
	}
	return nil
}

// NotifyJoin implements memberlist.EventDelegate.
func (d delegate) NotifyJoin(n *memberlist.Node) { d.g.put(n, Joined) }

// NotifyUpdate implements memberlist.EventDelegate.
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.g.put(n, Updated) }

// NotifyLeave implements memberlist.EventDelegate.
func (d delegate) NotifyLeave(n *memberlist.Node) {
	g, id := d.g, mesh.NodeID(n.Name)
	g.changing.Lock()
	defer g.changing.Unlock()
	g.mu.Lock()
	if _, refused := g.claims.refused[id]; !refused { // or it could return through another node's gossip
		delete(g.claims.certified, id)
	}
	delete(g.claims.refused, id)
	delete(g.locations, id)
	g.mu.Unlock()
	g.remove(id)
}

// NotifyConflict implements memberlist.ConflictDelegate.
func (d delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.g.metrics.conflicts.Inc()
	at := memberAddr(other.Addr, other.Port)
	if mesh.NodeID(existing.Name) == d.g.self.Load().ID {
		d.g.checkIDConflict(at)
		return
	}
	if d.g.claims.logged.IsNew("address", existing.Name, at.String()) {
		d.g.log.Warn("two addresses claim one node ID", "node", existing.Name, "addr", memberAddr(existing.Addr, existing.Port), "other", at)
	}
}

// memberInfo validates and decodes a member's metadata.
func memberInfo(n *memberlist.Node) (mesh.NodeInfo, error) {
	info, err := decodeMeta(n.Meta)
	if err != nil {
		return info, err
	}
	if string(info.ID) != n.Name {
		return info, fmt.Errorf("%w: %s sent metadata of %s", ErrMetadata, n.Name, info.ID)
	}
	listed := memberAddr(n.Addr, n.Port)
	if !reachable(listed) {
		return info, fmt.Errorf("%w: %s has no reachable address: %s", ErrMetadata, n.Name, listed)
	}
	info.MeshAddr = cmp.Or(info.MeshAddr, listed)
	return info, nil
}

func (g *Gossip) put(n *memberlist.Node, t EventType) {
	info, err := memberInfo(n)
	if err != nil || info.ID == g.self.Load().ID {
		return // already rejected by NotifyAlive
	}
	g.changing.Lock()
	defer g.changing.Unlock()
	info.MeshAddr = g.locate(info.ID, memberAddr(n.Addr, n.Port), info.MeshAddr)
	if g.checkRegion(info) {
		g.admit(info, t)
	}
}

// admit adds or updates a member. The caller holds changing.
func (g *Gossip) admit(info mesh.NodeInfo, t EventType) {
	g.mu.Lock()
	old, known := g.members[info.ID]
	g.members[info.ID] = info
	if at, listed := slices.BinarySearch(g.order, info.ID); !listed {
		g.order = slices.Insert(g.order, at, info.ID)
	}
	delete(g.lost, info.ID)
	delete(g.leaving, info.ID)
	g.noteMemberLocked(info, !known)
	g.mu.Unlock()
	if known {
		g.metrics.members.WithLabelValues(string(old.Region)).Dec()
	} else {
		t = Joined
	}
	g.metrics.members.WithLabelValues(string(info.Region)).Inc()
	g.emit(t, info)
}

// remove removes a member. The caller holds changing.
func (g *Gossip) remove(id mesh.NodeID) {
	now := time.Now()
	g.mu.Lock()
	info, known := g.members[id]
	said, left := g.leaving[id]
	left = left && now.Sub(said) < noticeValid
	delete(g.members, id)
	if p, remembered := g.peers[id]; known && remembered {
		p.Seen = now
		g.peers[id] = p
	}
	if at, _ := slices.BinarySearch(g.order, id); known {
		g.order = slices.Delete(g.order, at, at+1)
	}
	delete(g.leaving, id)
	if known && !left {
		if len(g.lost) >= maxLost {
			g.forgetOldestLocked()
		}
		g.lost[id] = lostMember{info.MeshAddr, now}
	}
	g.mu.Unlock()
	if !known {
		return
	}
	g.coords.forget(id)
	g.metrics.members.WithLabelValues(string(info.Region)).Dec()
	if left {
		g.emit(Left, info)
		return
	}
	g.emit(Failed, info)
}

func (g *Gossip) emit(t EventType, info mesh.NodeInfo) {
	g.metrics.events.WithLabelValues(t.String()).Inc()
	if t != Updated {
		g.log.Info("mesh member "+t.String(), "node", info.ID, "region", info.Region, "addr", info.MeshAddr)
	}
	g.events.publish(Event{t, info})
}

func (g *Gossip) forgetOldestLocked() {
	var oldest mesh.NodeID
	for id, l := range g.lost {
		if oldest == "" || l.since.Before(g.lost[oldest].since) {
			oldest = id
		}
	}
	delete(g.lost, oldest)
}

// noteLeaving records that a member announced its departure. It returns false if the node is not a member or the announcement is
// known.
func (g *Gossip) noteLeaving(id mesh.NodeID) bool {
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, member := g.members[id]; !member {
		return false
	}
	if said, known := g.leaving[id]; known && now.Sub(said) < noticeValid {
		return false
	}
	g.leaving[id] = now // at most one entry per member
	return true
}

// notice is the broadcast that announces a departure.
type notice struct{ id mesh.NodeID }

var _ memberlist.NamedBroadcast = notice{}

// Name implements memberlist.NamedBroadcast.
func (n notice) Name() string { return string(n.id) }

// Invalidates implements memberlist.Broadcast.
func (n notice) Invalidates(memberlist.Broadcast) bool { return false }

// Message implements memberlist.Broadcast.
func (n notice) Message() []byte {
	b, err := proto.Marshal(&gossippb.Notice{Version: noticeVersion, LeavingNodeId: string(n.id)})
	if err != nil {
		return nil // cannot fail for a node ID
	}
	return b
}

// Finished implements memberlist.Broadcast.
func (notice) Finished() {}

func decodeNotice(b []byte) (mesh.NodeID, error) {
	if len(b) > maxNoticeBytes {
		return "", fmt.Errorf("gossip: notice of %d bytes, at most %d", len(b), maxNoticeBytes)
	}
	var m gossippb.Notice
	if err := proto.Unmarshal(b, &m); err != nil {
		return "", fmt.Errorf("gossip: notice: %w", err)
	}
	if m.Version == 0 {
		return "", fmt.Errorf("gossip: notice without version")
	}
	return mesh.ParseNodeID(m.LeavingNodeId)
}
