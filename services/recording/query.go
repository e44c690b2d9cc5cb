package recording

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file finds recordings in the mesh.

// MaxPage is the largest number of recordings that List returns.
const MaxPage = 500

// Query selects recordings. Other zero fields than Project select all.
type Query struct {
	Project mesh.Project `json:",omitempty"` // only this one's; zero is the default project

	ID    string        `json:",omitempty"`
	Room  mesh.RoomName `json:",omitempty"`
	Open  bool          `json:",omitempty"` // not ended
	After string        `json:",omitempty"` // the Position of the last one of the page before
	Rules bool          `json:",omitempty"` // also those of the kinds EachParticipant and EachSource
}

// Position orders recordings: later ones have a greater one.
func (r *Recording) Position() string {
	return r.CreatedAt.UTC().Format("20060102150405.000000") + r.ID
}

// List returns at most MaxPage recordings of one project, newest first, without secrets. Of a node that is gone, only
// those of the last week and those with a mirror are there.
//
// It asks all nodes only if the query names neither an ID nor a room, or an ID that no live node has.
func (s *Service) List(ctx context.Context, q Query) []Recording {
	nodes := s.holders(ctx, &q)
	list := s.listAt(ctx, nodes, &q)
	if q.ID == "" || len(list) == 0 || list[0].Ended() && s.away(list[0].Node) {
		return list
	}
	if !slices.Contains(nodes, list[0].Node) { // It has just moved.
		return s.listAt(ctx, append(slices.Clip(nodes), list[0].Node), &q)
	}
	return list
}

// Gather is List, and also names the nodes whose recordings the list may lack.
func (s *Service) Gather(ctx context.Context, q Query) ([]Recording, []mesh.Missing) {
	if q.ID == "" && q.Room == "" {
		answered, missing := s.methods.list.Gather(ctx, &q)
		list, _ := merge(answered)
		return list, missing
	}
	list := s.List(ctx, q)
	if q.ID != "" && len(list) > 0 {
		return list, nil
	}
	_, down := s.cluster.Roster()
	return list, down
}

// Gather is Service.Gather for the project.
func (in Scope) Gather(ctx context.Context, q Query) ([]Recording, []mesh.Missing) {
	q.Project = in.project
	return in.s.Gather(ctx, q)
}

// holders returns the nodes that know the recordings of a query.
func (s *Service) holders(ctx context.Context, q *Query) []mesh.NodeID {
	var nodes []mesh.NodeID
	switch {
	case q.ID != "":
		nodes, _ = s.index.Find(ctx, q.ID)
	case q.Room != "":
		if found, err := s.index.Find(ctx, string(q.Room)); err == nil {
			nodes = slices.Concat(found, s.cluster.HomesInside(s.deps.Pin(q.Room), string(q.Room), askedHomes))
		}
	}
	if len(nodes) == 0 {
		return s.cluster.Live()
	}
	nodes = append(nodes, s.self)
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// listAt returns the latest states that some nodes know.
func (s *Service) listAt(ctx context.Context, nodes []mesh.NodeID, q *Query) []Recording {
	list, _ := s.collect(ctx, nodes, q)
	return list
}

// collect is listAt, and also returns the IDs that any of the nodes knows to be deleted.
func (s *Service) collect(ctx context.Context, nodes []mesh.NodeID, q *Query) (_ []Recording, deleted map[string]bool) {
	return merge(s.methods.list.CallAll(ctx, nodes, q))
}

// merge returns the latest state of each recording in the answers of some nodes, and the IDs of the deleted ones.
func merge(results []cluster.Result[listing]) (_ []Recording, deleted map[string]bool) {
	deleted = map[string]bool{}
	latest := map[string]Recording{}
	hasNone := map[mesh.NodeID]bool{}
	for _, result := range results {
		if result.Err != nil {
			continue
		}
		hasNone[result.Node] = len(result.Answer.List) == 0
		for _, id := range result.Answer.Deleted {
			deleted[id] = true
		}
		for _, r := range result.Answer.List {
			if old, ok := latest[r.ID]; !ok || r.supersedes(&old) {
				latest[r.ID] = r
			}
		}
	}
	// A stored copy may be of a recording that release 0.3 has deleted, without a tombstone.
	maps.DeleteFunc(latest, func(id string, r Recording) bool { return deleted[id] || r.Ended() && hasNone[r.Node] })
	list := slices.AppendSeq(make([]Recording, 0, len(latest)), maps.Values(latest))
	slices.SortFunc(list, func(a, b Recording) int { return strings.Compare(b.Position(), a.Position()) })
	return list[:min(len(list), MaxPage)], deleted
}

// listKnown is List for what this node knows.
func (s *Service) listKnown(q *Query) []Recording { return s.known(q).List }

// known answers a query. Other nodes' recordings count while they are open or their node is gone, or if asked by ID.
func (s *Service) known(q *Query) *listing {
	type entry struct {
		position string
		r        *Recording
	}
	var found []entry
	add := func(r *Recording) {
		if r == nil || r.project() != q.Project || q.Room != "" && r.Request.Room != q.Room || q.Open && r.Ended() || r.Request.Kind.rule() && !q.Rules {
			return
		}
		if p := r.Position(); q.After == "" || p < q.After {
			found = append(found, entry{p, r})
		}
	}
	s.mu.Lock()
	if q.ID != "" {
		add(cmp.Or(s.ownLocked(q.ID), s.records.Get(q.ID), s.standsInLocked(q.ID)))
	} else {
		for id := range s.mirror.held {
			if s.records.Get(id) == nil {
				add(s.standsInLocked(id))
			}
		}
		for _, r := range s.allLocked() {
			if !r.Ended() || r.Node == s.self || r.deleted() || s.cluster.Gone(r.Node) || s.away(r.Node) {
				add(r)
			}
		}
	}
	s.mu.Unlock()
	slices.SortFunc(found, func(a, b entry) int { return strings.Compare(b.position, a.position) })
	a := &listing{List: []Recording{}}
	for _, e := range found {
		switch {
		case !e.r.deleted() && len(a.List) < MaxPage:
			a.List = append(a.List, e.r.withoutSecrets())
		case e.r.deleted() && len(a.Deleted) < MaxPage:
			a.Deleted = append(a.Deleted, e.r.ID)
		}
	}
	return a
}

// RecordedAmong returns those of some rooms that are being recorded. It asks the first home of each, or the second if that does not answer.
func (s *Service) RecordedAmong(ctx context.Context, rooms []mesh.RoomName) map[mesh.RoomName]bool {
	recorded := map[mesh.RoomName]bool{}
	for rank := range 2 {
		asked := map[mesh.NodeID][]mesh.RoomName{}
		for _, room := range rooms {
			home, pin := s.self, s.deps.Pin(room)
			if homes := s.cluster.HomesInside(pin, string(room), askedHomes); rank < len(homes) && !slices.Contains(homes, s.self) {
				home = homes[rank]
			}
			asked[home] = append(asked[home], room)
		}
		rooms = s.askRecorded(ctx, asked, recorded)
	}
	return recorded
}

// askRecorded asks each of some nodes about its rooms, and adds the answers to recorded. It returns the rooms of those that give none.
func (s *Service) askRecorded(ctx context.Context, asked map[mesh.NodeID][]mesh.RoomName, recorded map[mesh.RoomName]bool) (unknown []mesh.RoomName) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	for node, rooms := range asked {
		wg.Go(func() {
			var a *roomList
			if s.cluster.Alive(node) {
				a, _ = s.methods.recorded.Call(ctx, node, &roomList{rooms})
			}
			mu.Lock()
			defer mu.Unlock()
			if a == nil {
				unknown = append(unknown, rooms...)
				return
			}
			for _, room := range a.Rooms {
				recorded[room] = true
			}
		})
	}
	wg.Wait()
	return unknown
}

// recordedHere returns those of some rooms that this node knows to be recorded, or all if none is named.
func (s *Service) recordedHere(_ context.Context, q *roomList) *roomList {
	asked, a := slices.Sorted(slices.Values(q.Rooms)), new(roomList)
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.knownLocked() {
		if _, named := slices.BinarySearch(asked, r.Request.Room); r.Records() && (named || len(asked) == 0) {
			a.Rooms = append(a.Rooms, r.Request.Room)
		}
	}
	return a
}
