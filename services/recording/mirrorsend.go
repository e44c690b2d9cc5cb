package recording

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// This file gives each of this node's ended recordings a mirror, one at a time and the newest first.

const (
	maxRefusals = 3 // failures after which a node is left alone until the next review
	mirrorTries = 3 // nodes that are tried for one recording
)

// errand is a recording that needs a mirror.
type errand struct {
	r    *Recording
	have []mesh.NodeID // the nodes that have files of it already
}

// offer has the files that a node may fetch.
type offer struct {
	r     *Recording
	to    mesh.NodeID
	names map[string]bool
	stall *time.Timer
}

var errStalled = errors.New("the node does not take the files")

// OnlyCopies returns how many ended recordings no other live node has, and the size of their files on this one.
func (s *Service) OnlyCopies() (recordings int, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := func(r *Recording) bool { return !s.cfg.shared() || !r.recent() } // The records have a recent entry.
	for id, r := range s.ended {
		if s.lacksMirrorLocked(r) && counts(r) {
			recordings, bytes = recordings+1, bytes+s.mirror.checks[id].size()
		}
	}
	for id, h := range s.mirror.held {
		if s.standsInLocked(id) != nil && counts(h) {
			recordings, bytes = recordings+1, bytes+s.mirror.checks[id].size()
		}
	}
	return recordings, bytes
}

func (s *Service) lacksMirrorLocked(r *Recording) bool {
	if c := s.mirror.checks[r.ID]; c != nil && c.settled {
		return c.partner != "" && s.away(c.partner)
	}
	return r.hasMirror()
}

// awaitsMirrorsLocked reports whether this node's disk ends with it, and has a recording that another node could save.
func (s *Service) awaitsMirrorsLocked() bool {
	if !s.leavesForGood() {
		return false
	}
	for id, h := range s.mirror.held { // The next review adopts these.
		if s.standsInLocked(id) != nil && len(s.mirrorCandidates(h)) > 0 {
			return true
		}
	}
	for _, r := range s.ended {
		if s.lacksMirrorLocked(r) && len(s.mirrorCandidates(r)) > 0 {
			return true
		}
	}
	return false
}

// leavesForGood reports whether this node drains, and its disk ends with it.
func (s *Service) leavesForGood() bool {
	return slices.ContainsFunc(s.cluster.Members(), func(m mesh.NodeInfo) bool {
		return m.ID == s.self && m.Ephemeral && m.Draining
	})
}

// pinsOf returns the regions of a recording's room, and those that its project has now.
func (s *Service) pinsOf(r *Recording) [2]mesh.Pin {
	var ofProject mesh.Pin
	for _, region := range s.deps.Projects.Current().Of(r.project()).Settings.Regions {
		if ofProject != "" {
			ofProject += ","
		}
		ofProject += mesh.Pin(region)
	}
	return [2]mesh.Pin{r.Regions, ofProject}
}

// mayMirror reports whether a node is known to be inside the pins of a recording.
func (s *Service) mayMirror(r *Recording, node mesh.NodeID) bool {
	pins := s.pinsOf(r)
	known := s.deps.Projects.Current().Get(r.project()) != nil
	return known && s.cluster.Inside(pins[0], node) && s.cluster.Inside(pins[1], node)
}

// mirrorNodes returns the other live nodes whose release has mirrors.
func (s *Service) mirrorNodes() []mesh.NodeInfo {
	live := s.cluster.Live()
	return slices.DeleteFunc(slices.Clone(s.cluster.Members()), func(m mesh.NodeInfo) bool {
		_, isLive := slices.BinarySearch(live, m.ID)
		return !isLive || m.ID == s.self || m.Protocol < mirrorProtocol
	})
}

// mirrorCandidates returns the nodes that may get a new mirror: first those that keep their disks, of these first the
// ones in Config.Regions, and of these the ones in this node's region.
func (s *Service) mirrorCandidates(r *Recording) (nodes []mesh.NodeID) {
	members := s.cluster.Members()
	var region mesh.Region
	if i := slices.IndexFunc(members, func(m mesh.NodeInfo) bool { return m.ID == s.self }); i >= 0 {
		region = members[i].Region
	}
	var tiers [8][]mesh.NodeID
	for _, m := range s.mirrorNodes() {
		tier := 0
		for _, drawback := range []bool{m.Ephemeral, !slices.Contains(s.cfg.Regions, m.Region), m.Region != region} {
			if tier *= 2; drawback {
				tier++
			}
		}
		if !m.Draining && s.mayMirror(r, m.ID) {
			tiers[tier] = append(tiers[tier], m.ID)
		}
	}
	for _, tier := range tiers {
		nodes = append(nodes, cluster.HomesAmong(tier, r.ID, len(tier))...)
	}
	return nodes
}

// sendMirrors does what the reviews find due, until ctx ends.
func (s *Service) sendMirrors(ctx context.Context) {
	var logged logonce.Latest
	for ctx.Err() == nil {
		var next errand
		s.mu.Lock()
		if last := len(s.mirror.due) - 1; last >= 0 {
			next, s.mirror.due = s.mirror.due[last], s.mirror.due[:last]
		}
		s.mu.Unlock()
		if next.r == nil {
			wait.ForWake(ctx, mirrorTimeout, s.mirror.work)
		} else if err := s.giveMirror(ctx, next); err != nil && ctx.Err() == nil && logged.IsNew(err) {
			s.log.Warn("a recording has no copy on another node yet", "recording", next.r.ID, "err", err)
		}
	}
}

func (s *Service) giveMirror(ctx context.Context, e errand) (err error) {
	s.mu.Lock()
	r, c := s.ended[e.r.ID], s.mirror.checks[e.r.ID]
	done := r == nil || c != nil && c.settled || r.Sheds && !r.Shed // Sources that are about to go get no copy.
	s.mu.Unlock()
	if done || len(s.spool.Uploads(r.Folder())) > 0 {
		return nil
	}
	// The former owner comes first among the mirrors, so its files stay where the operator expects them.
	nodes := slices.DeleteFunc(slices.Concat(r.Mirrors, e.have), func(node mesh.NodeID) bool {
		return !slices.Contains(e.have, node) || !s.mayMirror(r, node)
	})
	nodes = append(nodes, s.mirrorCandidates(r)...)
	var tried []mesh.NodeID
	for _, node := range nodes {
		s.mu.Lock()
		refuses := s.mirror.refusals[node] >= maxRefusals
		s.mu.Unlock()
		if refuses || r.awaits(node) || slices.Contains(tried, node) || len(tried) == mirrorTries {
			continue
		}
		if tried, err = append(tried, node), s.sendMirror(ctx, r.ID, node); err == nil {
			s.dropMirrors(ctx, r.ID, func(other mesh.NodeID) bool { return other != node })
			return nil
		}
		s.mu.Lock()
		s.mirror.refusals[node]++
		s.mu.Unlock()
	}
	s.dropMirrors(ctx, r.ID, func(node mesh.NodeID) bool {
		pins := s.pinsOf(r)
		return s.cluster.Outside(pins[0], node) || s.cluster.Outside(pins[1], node)
	})
	return err
}

func (s *Service) sendMirror(ctx context.Context, id string, node mesh.NodeID) error {
	if err := disk.Check(s.deps.Dir); errors.Is(err, disk.ErrFull) { // The list would lose the entry.
		return err
	}
	// The node is noted first, so that a deletion reaches whatever it gets.
	r := s.amend(id, func(r *Recording) { r.noteMirror(node) })
	if r == nil {
		return nil
	}
	if err := s.store(id); err != nil {
		return err
	}
	if err := s.sendEnded(ctx, r, node); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := s.ended[id]; now != nil && now.edition() == r.edition() {
		s.mirror.checks[id] = &check{vetted: true, settled: true, partner: node}
	}
	return nil
}

func (r *Recording) noteMirror(node mesh.NodeID) {
	if !slices.Contains(r.Mirrors, node) {
		r.Mirrors = append(slices.Clip(r.Mirrors), node)
	}
}

// sendEnded returns when a node has a whole mirror.
func (s *Service) sendEnded(ctx context.Context, r *Recording, node mesh.NodeID) (err error) {
	q := mirrorRequest{Recording: r.withoutSecrets(), Shared: s.cfg.shared()}
	q.Recording.Announcing, q.Recording.Awaited = false, r.Awaited // Whoever adopts the recording mends it.
	if q.Shared {
		q.Files, err = s.sampleOf(ctx, r)
	} else if q.Files, err = s.wholeFilesOf(ctx, r); err == nil && len(q.Files) == 0 && !r.Emptied {
		return errors.New("its files are missing")
	}
	if err != nil {
		return errors.New(causeOf(err))
	}
	return s.offerFiles(ctx, r, node, &q)
}

// sampleOf returns one of the files that a shared storage has of a recording, if it has any.
func (s *Service) sampleOf(ctx context.Context, r *Recording) ([]storage.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	files, err := s.storeOf(r).List(ctx, r.ID+"/")
	if err == nil && len(files) == 0 {
		files, err = s.filesOf(ctx, r)
	}
	return files[:min(1, len(files))], err
}

// offerFiles lets a node read the files of a request until it has answered that.
func (s *Service) offerFiles(ctx context.Context, r *Recording, node mesh.NodeID, q *mirrorRequest) error {
	mayBeRewritten := func(e storage.Entry) bool {
		needs, err := s.storeOf(r).NeedsOldKey(ctx, e)
		return needs || err != nil
	}
	if s.storage.OldKey != "" && !q.Shared && slices.ContainsFunc(q.Files, mayBeRewritten) {
		return s.rotation.copying.Do(ctx, func() error { return s.callMirror(ctx, r, node, q) })
	}
	return s.callMirror(ctx, r, node, q)
}

func (s *Service) callMirror(ctx context.Context, r *Recording, node mesh.NodeID, q *mirrorRequest) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	o := &offer{r, node, make(map[string]bool, len(q.Files)), time.AfterFunc(mirrorStall, func() { cancel(errStalled) })}
	defer o.stall.Stop()
	for _, e := range q.Files {
		o.names[e.Name] = true
	}
	s.mu.Lock()
	s.mirror.offers[q.lane()] = o
	s.mu.Unlock()
	_, err := s.methods.mirror.Call(ctx, node, q)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mirror.offers[q.lane()] == o {
		delete(s.mirror.offers, q.lane())
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// wholeFilesOf is filesOf after it has ended the files that a crash has left growing.
func (s *Service) wholeFilesOf(ctx context.Context, r *Recording) ([]storage.Entry, error) {
	files, err := s.filesOf(ctx, r)
	if err != nil || !slices.ContainsFunc(files, func(e storage.Entry) bool { return e.Growing }) {
		return files, err
	}
	if err := s.storeOf(r).Salvage(ctx, r.ID); err != nil {
		return nil, err
	}
	return s.filesOf(ctx, r)
}

func (s *Service) readMirrorFile(ctx context.Context, peer mesh.NodeID, q *readRequest) (*piece, error) {
	var o *offer
	s.mu.Lock()
	for _, earlier := range []bool{false, true} {
		if open := s.mirror.offers[lane{q.ID, earlier}]; open != nil && open.to == peer && open.names[q.Read.Name] {
			o = open
			o.stall.Reset(mirrorStall)
		}
	}
	s.mu.Unlock()
	if o == nil {
		return &piece{Problem: fail(ErrNotFound, "the file is not offered")}, nil
	}
	data, size, err := s.storeOf(o.r).ReadStored(ctx, q.Read.Name, q.Read.Offset, legPieceBytes)
	if err != nil {
		return &piece{Problem: fail(ErrUnavailable, "node %s: %s", s.self, causeOf(err))}, nil
	}
	return &piece{Data: data, Size: size}, nil
}

// dropMirrors has some of the live nodes with a mirror of an own recording delete it. One that does not asks later.
func (s *Service) dropMirrors(ctx context.Context, id string, selected func(mesh.NodeID) bool) {
	s.mu.Lock()
	r := cmp.Or(s.ended[id], new(Recording))
	s.mu.Unlock()
	for _, node := range r.Mirrors {
		if !selected(node) || s.away(node) || r.awaits(node) {
			continue
		}
		q := &mirrorRequest{Recording: r.withoutSecrets(), Drop: true}
		if _, err := s.methods.mirror.Call(ctx, node, q); err == nil {
			s.amend(id, func(r *Recording) {
				r.Mirrors = slices.DeleteFunc(slices.Clone(r.Mirrors), func(n mesh.NodeID) bool { return n == node })
			})
		}
	}
}

// amend changes what only this node and the mirrors need to know of an own ended recording. It returns that, or nil.
func (s *Service) amend(id string, change func(*Recording)) *Recording {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended[id] == nil {
		return nil
	}
	next := *s.ended[id]
	change(&next)
	s.ended[id] = &next
	s.storeSoonLocked(id)
	return &next
}

// revise has the mirrors of an own recording follow a change of its files, also those that are away now.
func (s *Service) revise(ctx context.Context, r *Recording) {
	if !r.hasMirror() {
		return
	}
	emptied := !s.hasFiles(ctx, r)
	s.amend(r.ID, func(r *Recording) {
		r.Revision, r.Emptied = r.Revision+1, r.Emptied || emptied && r.wroteToABucket()
		delete(s.mirror.checks, r.ID)
	})
	wait.Wake(s.mirror.wake)
}

// mirrorsOf returns the mirrors that an own recording has by now.
func (s *Service) mirrorsOf(r *Recording) []mesh.NodeID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.ended[r.ID], r).Mirrors
}
