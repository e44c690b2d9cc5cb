package gossip

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	maxStoredPeers  = 64                  // members in the file: one that answers is enough to find the others
	storedFor       = 30 * 24 * time.Hour // since the member was last live
	saveEvery       = time.Hour           // the file is rewritten at this interval to keep its times correct
	savePause       = time.Second         // changes within this time are written together
	maxPeersBytes   = 1 << 20
	peersFileFormat = 1
)

// Peer is a member as stored across restarts.
type Peer struct {
	Node    mesh.NodeID    `json:"node"`
	Address netip.AddrPort `json:"address"`
	Joined  time.Time      `json:"joined"` // when it last joined
	Seen    time.Time      `json:"seen"`   // when it was last live

	Ephemeral bool `json:"ephemeral,omitempty"` // its disk ends with it
	Issuer    bool `json:"issuer,omitempty"`    // it signs certificates of other nodes

	Protocol uint32 `json:"protocol,omitempty"` // mesh.NodeInfo.Protocol; 0 in a file of release 0.4

	// The place of the node, for the console's map. A file of release 0.4 lacks it.
	Region    mesh.Region `json:"region,omitempty"`
	Latitude  float64     `json:"latitude,omitempty"`
	Longitude float64     `json:"longitude,omitempty"`
}

// peersFile is the format of Config.PeersFile. Later releases may add fields.
type peersFile struct {
	Format int    `json:"format"`
	Peers  []Peer `json:"peers"`
}

// readPeers returns the stored members, or none if there is no file.
func readPeers(path string, now time.Time) ([]Peer, error) {
	if path == "" {
		return nil, nil
	}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil && info.Size() > maxPeersBytes {
		err = fmt.Errorf("%d bytes", info.Size())
	}
	var b []byte
	if err == nil {
		b, err = os.ReadFile(path)
	}
	var f peersFile
	if err == nil && len(b) > 0 {
		err = json.Unmarshal(b, &f)
	}
	if err != nil {
		return nil, fmt.Errorf("gossip: stored members in %s: %w", path, err)
	}
	return slices.DeleteFunc(f.Peers, func(p Peer) bool {
		_, err := mesh.ParseNodeID(string(p.Node))
		return err != nil || !p.Address.IsValid() || p.Address.Addr().IsUnspecified() || p.Address.Port() == 0 || now.Sub(p.Seen) > storedFor
	}), nil
}

// writePeers replaces the file atomically: after a power failure either the old or the new one exists.
func writePeers(path string, peers []Peer) error {
	b, err := json.MarshalIndent(peersFile{Format: peersFileFormat, Peers: peers}, "", "  ")
	if err != nil {
		return err
	}
	return disk.Replace(path, append(b, '\n'), 0o600)
}

// Missing returns the members stored before this start, the most recently seen first, as long as none of them has answered. This
// node may be cut off from its mesh and must not start another one. An operator who knows that those members are gone removes
// Config.PeersFile; then Missing returns nothing.
func (g *Gossip) Missing() []Peer {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.peersAtStart) == 0 || slices.ContainsFunc(g.peersAtStart, func(p Peer) bool { return g.seenMembers[p.Node] }) {
		return nil
	}
	if _, err := os.Stat(g.cfg.PeersFile); errors.Is(err, fs.ErrNotExist) {
		for _, p := range g.peersAtStart {
			delete(g.peers, p.Node)
		}
		g.peersAtStart = nil
	}
	return slices.Clone(g.peersAtStart)
}

// Absent returns stored members that are not live, the most recently seen first.
func (g *Gossip) Absent() []Peer {
	g.mu.RLock()
	defer g.mu.RUnlock()
	var out []Peer
	for id, p := range g.peers {
		if _, live := g.members[id]; !live {
			out = append(out, p)
		}
	}
	slices.SortFunc(out, func(a, b Peer) int { return cmp.Or(b.Seen.Compare(a.Seen), cmp.Compare(a.Node, b.Node)) })
	return out
}

// Remembered returns what this node has stored about a member, live or not.
func (g *Gossip) Remembered(id mesh.NodeID) (Peer, bool) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	p, ok := g.peers[id]
	return p, ok
}

// noteMemberLocked stores a member's address, for when it is lost or this node restarts.
func (g *Gossip) noteMemberLocked(n mesh.NodeInfo, joined bool) {
	now := time.Now()
	old, known := g.peers[n.ID]
	p := Peer{Node: n.ID, Address: n.MeshAddr, Joined: old.Joined, Seen: now, Ephemeral: n.Ephemeral, Issuer: n.Issuer}
	p.Region, p.Latitude, p.Longitude, p.Protocol = n.Region, n.Latitude, n.Longitude, n.Protocol
	if joined {
		p.Joined = now
	}
	g.seenMembers[n.ID], g.peers[n.ID] = true, p
	if known && old.Address == n.MeshAddr && old.Issuer == n.Issuer && old.Protocol == n.Protocol && !joined {
		return
	}
	select {
	case g.peersChanged <- struct{}{}:
	default:
	}
}

// peersToSave returns the current contents of the file, and forgets members that are too old or too many.
func (g *Gossip) peersToSave(now time.Time) []Peer {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, p := range g.peers {
		if _, live := g.members[id]; live {
			p.Seen = now
			g.peers[id] = p
		} else if now.Sub(p.Seen) > storedFor {
			delete(g.peers, id)
		}
	}
	peers := slices.Collect(maps.Values(g.peers)) // in random order, so that members of every region stay in the list of a large mesh
	slices.SortStableFunc(peers, func(a, b Peer) int { return b.Seen.Compare(a.Seen) })
	for i, p := range peers {
		if _, live := g.members[p.Node]; i >= maxStoredPeers && !live {
			delete(g.peers, p.Node)
		}
	}
	peers = peers[:min(len(peers), maxStoredPeers)]
	slices.SortFunc(peers, func(a, b Peer) int { return cmp.Compare(a.Node, b.Node) })
	return peers
}

// savePeers keeps the file up to date until ctx ends. An error is logged once, and writing is retried.
func (g *Gossip) savePeers(ctx context.Context) {
	if g.cfg.PeersFile == "" {
		return
	}
	var failed string
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(saveEvery):
		case <-g.peersChanged:
			select {
			case <-ctx.Done():
			case <-time.After(savePause):
			}
		}
		_ = g.Missing() // a file removed by an operator must not be restored
		peers := g.peersToSave(time.Now())
		if len(peers) == 0 {
			continue
		}
		err := writePeers(g.cfg.PeersFile, peers)
		if err != nil && err.Error() != failed {
			g.log.Warn("the addresses of other nodes cannot be stored", "file", g.cfg.PeersFile, "err", err)
		}
		failed = ""
		if err != nil {
			failed = err.Error()
		}
	}
}
