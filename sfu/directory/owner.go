package directory

import (
	"maps"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/roster"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

const batchBytes = 256 << 10 // size of the records in one frame; a single record may be larger

// sequencer is the state of a room's owner. It is reset with every epoch.
type sequencer struct {
	room       *room
	toEdges    []mesh.Participant             // changed records for the edges, sent by room.flush
	holders    map[mesh.Identity]holder       // the participant in the room for each identity
	evicted    map[mesh.ParticipantID]evicted // evicted participants; their records are ignored until their edge confirms the eviction
	seats      map[mesh.Identity]time.Time    // reserved seats of joining participants, and when the reservations end
	sweptAt    time.Time                      // of seats
	restored   revision                       // revision of the record that the current one is based on
	since      time.Time                      // when this node became the owner
	occupiedAt time.Time                      // when people were last in the room; zero if never
	emptySince time.Time
	proposal   *proposal
	releasing  bool
	restarted  bool // edges may have later versions of the record under this epoch
	behind     bool // the record may lack committed settings: see room.catchUp
	solicitAt  time.Time
}

// evicted is the node of an evicted participant, and the reason.
type evicted struct {
	node   mesh.NodeID
	reason int32
}

// begin starts with the records known to this node, and requests a report from every edge.
func (s *sequencer) begin() {
	now := time.Now()
	s.holders, s.evicted = make(map[mesh.Identity]holder), make(map[mesh.ParticipantID]evicted)
	s.restored, s.restarted = s.room.ownerRevision, s.room.claim.ownedBefore
	for _, e := range s.room.edges {
		e.attached, e.reported, e.seen, e.named, e.deadSince = false, false, nil, nil, time.Time{}
	}
	for _, node := range s.room.roster.RemoteNodes() {
		e := s.room.edge(node)
		e.keepUntil, e.confirmed = now.Add(s.room.d.cfg.EdgeGrace), nil
		s.solicit(node)
	}
	if s.since = now; s.room.saved.visited {
		s.occupiedAt = now
	}
	s.emptySince, s.solicitAt = now, now.Add(s.room.d.cfg.AttachTimeout)
	if !s.room.claim.ownedBefore {
		meta := s.room.meta
		meta.Version++
		s.room.setMeta(meta)
	}
	s.room.announcer.begin()
	for _, p := range s.room.roster.Except("") {
		s.admit(p.Node, p)
	}
	s.room.announcer.reconcile()
	s.room.endOpenTrace(nil)
	s.room.d.log.Info("this node owns the room", "room", s.room.name, "epoch", s.room.claim.owner.Epoch)
}

// admit decides whether a participant may be in the room, and evicts participants who have to leave: earlier joins with the same identity, and
// those beyond the room's limit.
func (s *sequencer) admit(node mesh.NodeID, p mesh.Participant) bool {
	if _, told := s.evicted[p.ID]; told {
		return false
	}
	delete(s.seats, p.Identity)
	if !p.Helper() { // set here, because the participant may leave before the next tick
		s.occupiedAt, s.emptySince = time.Now(), time.Now()
	}
	h, taken := s.holders[p.Identity]
	if !taken || h.id == p.ID {
		s.holders[p.Identity] = holder{node, p.ID}
		return taken || s.fits(node, p)
	}
	s.room.d.metrics.evictions.Inc()
	if roster.ByJoin(p, s.room.roster.Records[h.node][h.id]) < 0 {
		s.evict(node, p.ID, p.Identity, ReasonDuplicateIdentity)
		return false
	}
	s.evict(h.node, h.id, p.Identity, ReasonDuplicateIdentity)
	s.holders[p.Identity] = holder{node, p.ID}
	return true
}

func (s *sequencer) evict(node mesh.NodeID, id mesh.ParticipantID, identity mesh.Identity, reason int32) {
	s.evicted[id] = evicted{node, reason}
	s.room.drop(node, id, reason)
	if s.holders[identity].id == id { // clear the entry of a participant that was not admitted
		delete(s.holders, identity)
	}
	s.room.command(node, id, Evict{Reason: reason})
}

func (r *room) command(node mesh.NodeID, id mesh.ParticipantID, c Command) {
	if node == r.d.self {
		r.d.deps.Handler.Command(r.name, id, c)
		return
	}
	r.send(node, &pb.Frame{Body: &pb.Frame_Command{Command: &pb.Command{Participant: string(id), Order: commandToWire(c)}}})
}

// send sends a frame for this room with the current epoch.
func (r *room) send(node mesh.NodeID, f *pb.Frame) { r.d.frames.SendEncoded(node, r.encode(f)) }

func (r *room) sender(node mesh.NodeID) func(*pb.Frame) { return func(f *pb.Frame) { r.send(node, f) } }

func (r *room) encode(f *pb.Frame) cluster.Encoded[pb.Frame] {
	f.Room, f.Epoch = string(r.name), max(f.GetEpoch(), r.claim.owner.Epoch)
	return encode(f)
}

func (s *sequencer) solicit(node mesh.NodeID) {
	s.room.send(node, &pb.Frame{Body: &pb.Frame_Solicit{Solicit: &pb.Solicit{}}})
}

// receiveReport applies a node's report of its own participants. Every node in the room accepts reports; the owner also forwards the changes.
func (r *room) receiveReport(peer mesh.NodeID, epoch uint64, rep *pb.Report) {
	if peer == r.d.self || r.sequencer.releasing {
		return // people who join while the room ends will get a new room
	}
	r.d.metrics.reports.WithLabelValues("in").Inc()
	stranger := len(r.roster.Records[peer]) == 0
	if r.currentRole() == RoleOwner && epoch == r.claim.owner.Epoch {
		r.announcer.restore(rep)
		for _, w := range rep.GetVisits() {
			r.announcer.announceVisit(wire.DecodeParticipant(w))
		}
	}
	e := r.edge(peer)
	if rep.GetSnapshot() {
		e.seen = make(map[mesh.ParticipantID]bool)
	}
	for _, w := range rep.GetParticipants() {
		p := wire.DecodeParticipant(w)
		if e.seen != nil {
			e.seen[p.ID] = true
		}
		if e.confirmed != nil {
			e.confirmed[p.ID] = true
		}
		if was, told := r.sequencer.evicted[p.ID]; told && rep.GetSnapshot() && p.State != mesh.StateDisconnected {
			r.command(peer, p.ID, Evict{Reason: was.reason}) // repeated, because the first command may have been lost
		}
		r.announcer.confirm(peer, p.ID)
		r.upsert(peer, p)
	}
	if rep.GetMore() {
		return
	}
	complete := e.seen != nil
	if complete {
		r.dropUnless(peer, e.seen)
		gone := func(id mesh.ParticipantID, was evicted) bool { return was.node == peer && !e.seen[id] }
		maps.DeleteFunc(r.sequencer.evicted, gone)
		e.seen, e.keepUntil, e.confirmed = nil, time.Time{}, nil
	}
	if r.currentRole() != RoleOwner || epoch != r.claim.owner.Epoch {
		if stranger && len(r.roster.Records[peer]) > 0 {
			r.introduce(peer)
		}
		r.attachment.scheduleResync(peer)
		return
	}
	r.sequencer.proposal, e.deadSince = nil, time.Time{} // its feed may work before its link does
	e.checkAt = time.Now().Add(edgeSilence)
	if n := rep.GetNumber(); n > 0 && !r.announcer.off() {
		e.heard = n
	}
	if complete {
		r.sequencer.restore(rep.GetKnown())
		r.mu.Lock()
		r.pastProfiles.merge(rep.GetRemembered(), time.Now())
		r.mu.Unlock()
		e.reported, e.attached = true, true
		r.flush() // before the snapshot, which contains the pending changes
		r.sequencer.snapshotTo(peer, e)
	} else if !e.attached { // this node has dropped the edge, and the edge has not noticed
		r.sequencer.solicit(peer)
	}
}

// restore takes the room's settings from an edge that has a later revision.
func (s *sequencer) restore(w *pb.Room) {
	known := wire.DecodeRoom(w)
	later := revisionOf(known)
	if w == nil || known.ID != s.room.meta.ID || known.Epoch > s.room.claim.owner.Epoch || !later.after(s.restored) ||
		(known.Epoch == s.room.claim.owner.Epoch && known.Version <= s.room.meta.Version) {
		return
	}
	s.takeSettings(known)
}

// takeSettings bases the room's record on a later one.
func (s *sequencer) takeSettings(known mesh.Room) {
	s.restored = revisionOf(known)
	meta := withSettings(s.room.meta, known)
	meta.Version = max(meta.Version, known.Version) + 1
	s.room.setMeta(meta)
}

// broadcast sends changed records to every attached edge, except those of the edge itself.
func (s *sequencer) broadcast(toEdges []mesh.Participant, meta bool) {
	for node, e := range s.room.edges {
		if !e.attached {
			continue
		}
		var theirs []mesh.Participant
		for _, p := range toEdges {
			if p.Node != node {
				theirs = append(theirs, p)
			}
		}
		if len(theirs) > 0 || meta {
			s.update(e, theirs, false, meta, s.room.sender(node))
		}
	}
}

// snapshotTo sends the whole state to an edge.
func (s *sequencer) snapshotTo(node mesh.NodeID, e *edge) {
	if send := s.room.beginSnapshot(node, s.room.claim.owner.Epoch, e); send != nil {
		e.sequence = 0
		s.update(e, s.room.roster.Except(node), true, true, send)
	}
}

func (s *sequencer) update(e *edge, records []mesh.Participant, snapshot, meta bool, send func(*pb.Frame)) {
	batches(records, func(batch []*pb.Participant, first, more bool) {
		e.sequence++
		u := &pb.Update{Sequence: e.sequence, Snapshot: snapshot && first, More: more, Participants: batch, Announced: e.heard}
		e.told = e.heard
		if meta && first {
			u.Room = wire.EncodeRoom(s.room.meta)
		}
		if snapshot && !more {
			u.Reported = append(u.Reported, string(s.room.d.self))
			for n, other := range s.room.edges {
				if other.reported && len(u.Reported) < wire.MaxNodes {
					u.Reported = append(u.Reported, string(n))
				}
			}
		}
		s.room.d.metrics.updates.WithLabelValues("out").Inc()
		send(&pb.Frame{Body: &pb.Frame_Update{Update: u}})
	})
}

// batches divides records into frames of limited size. It calls f at least once. The last batch has at most
// batchBytes, which leaves space for what ends a snapshot.
func batches(records []mesh.Participant, f func(batch []*pb.Participant, first, more bool)) {
	var batch []*pb.Participant
	size, first := 0, true
	for _, p := range records {
		w := wire.EncodeParticipant(p)
		n := proto.Size(w)
		if len(batch) > 0 && (size+n > batchBytes || len(batch) == wire.MaxBatch) {
			f(batch, first, true)
			batch, size, first = nil, 0, false
		}
		batch = append(batch, w)
		size += n
	}
	if size > batchBytes {
		f(batch, first, true)
		batch, first = nil, false
	}
	f(batch, first, false)
}

func (s *sequencer) tick(now time.Time) {
	ask := now.After(s.solicitAt)
	if ask {
		s.solicitAt = now.Add(s.room.d.cfg.AttachTimeout)
	}
	for node, e := range s.room.edges {
		if e.attached && e.told != e.heard {
			s.update(e, nil, false, false, s.room.sender(node))
		}
		switch {
		case s.room.d.cluster.Alive(node):
			e.deadSince = time.Time{}
			if ask && (!e.reported || now.After(e.checkAt)) {
				e.checkAt = now.Add(edgeSilence)
				s.solicit(node)
			}
		case e.deadSince.IsZero():
			e.deadSince = now
		case now.Sub(e.deadSince) >= s.room.d.cfg.EdgeGrace:
			s.room.d.log.Info("edge of the room failed", "room", s.room.name, "node", string(node))
			s.room.d.metrics.expired.Add(float64(len(s.room.roster.Records[node])))
			s.room.dropNode(node)
			delete(s.room.edges, node)
			s.solicit(node) // it may be back already, and believe that it is attached
		}
	}
	s.room.announcer.tick(time.Now())
	s.room.saveSettings(now)
	s.tickEnd(now)
}
