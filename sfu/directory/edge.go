package directory

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// attachment is the state of an edge's connection to the room's owner. It is reset with every epoch.
type attachment struct {
	room        *room
	synced      bool      // the owner's snapshot was received, and no update was missed since
	partial     bool      // a snapshot has arrived in part
	announces   bool      // the owner calls Deps.Observe
	sequence    uint64    // of the latest update
	reportAt    time.Time // when to report again if the owner has not answered
	deadSince   time.Time // since when the owner has not been alive; zero while it is
	heartbeatAt time.Time // when to report without a change
	resyncAt    time.Time // when to request a snapshot from the owner, because other nodes contradict its updates; zero: not planned
	direct      bool      // the owner has failed: this node reports to the other edges
	leaveBy     time.Time // when to detach even if the owner is unreachable; zero while the room is needed

	arrivals []mesh.Participant // who has just moved to this node, on the owner too; see move.go
}

// revision identifies a state of the room's record: the epoch of its owner, and the version of the record.
type revision struct{ epoch, version uint64 }

func revisionOf(m mesh.Room) revision { return revision{m.Epoch, m.Version} }

func (v revision) after(o revision) bool {
	return v.epoch > o.epoch || (v.epoch == o.epoch && v.version > o.version)
}

// ownerDeadAfter is how long the owner must not be alive until the edge replaces it although the feed to it is still up.
const ownerDeadAfter = time.Second

// heartbeatInterval is how often an edge reports without a change. An owner that has dropped the edge by mistake then asks for a snapshot.
const heartbeatInterval = 5 * time.Second

// edgeSilence is how long an owner waits for a report of a live edge before it asks. The edge may have left the room under an earlier epoch, so that
// its last frames were refused.
const edgeSilence = 3 * heartbeatInterval

// begin attaches to the owner. If the room is not needed on this node, it ends here.
func (a *attachment) begin() {
	for _, e := range a.room.edges {
		e.attached, e.reported, e.seen, e.named = false, false, nil, nil
	}
	a.room.keepRecords()
	if a.room.wantsOwner() {
		a.attach(time.Now())
	} else if !a.room.occupied() {
		a.room.finish(false)
	}
}

func (a *attachment) attach(now time.Time) {
	a.reportAt = now.Add(a.room.d.cfg.AttachTimeout)
	a.room.report(a.room.claim.owner.Node, a.room.claim.owner.Epoch, true, a.room.roster.At(a.room.d.self))
}

// report sends records of this node's participants to another node.
func (r *room) report(to mesh.NodeID, epoch uint64, snapshot bool, records []mesh.Participant) {
	send := r.sender(to)
	if snapshot {
		if send = r.beginSnapshot(to, epoch, nil); send == nil {
			return
		}
	}
	var number uint64
	if to == r.claim.owner.Node && (snapshot || len(records) > 0) {
		if number = r.announcer.reported(records); snapshot {
			r.announcer.reportVisits(epoch, number)
		}
	}
	batches(records, func(batch []*pb.Participant, first, more bool) {
		rep := &pb.Report{Snapshot: snapshot && first, More: more, Participants: batch}
		rep.Announced = r.announcer.names(batch) // not only in a snapshot: an owner that has restarted first gets the reports that waited
		if !more {
			rep.Number = number
		}
		if snapshot && !more {
			known := r.meta
			known.Epoch, known.Version = r.ownerRevision.epoch, r.ownerRevision.version
			rep.Known, rep.Departed = wire.EncodeRoom(known), r.announcer.departed()
			r.mu.Lock()
			rep.Remembered = r.pastProfiles.toWire(time.Now())
			r.mu.Unlock()
		}
		r.d.metrics.reports.WithLabelValues("out").Inc()
		send(&pb.Frame{Epoch: epoch, Traceparent: r.openTrace.span.Parent(), Body: &pb.Frame_Report{Report: rep}})
	})
}

// reportOwn sends changed records of this node's participants to the owner, or to the other edges if there is no owner.
func (r *room) reportOwn(changed []mesh.Participant) {
	if r.currentRole() == RoleOwner {
		return // flush sends them to the edges
	}
	if r.claim.known {
		r.report(r.claim.owner.Node, r.claim.owner.Epoch, false, changed)
	}
	if !r.claim.known || r.attachment.direct {
		for _, node := range r.roster.RemoteNodes() {
			if node != r.claim.owner.Node {
				r.report(node, r.claim.owner.Epoch, false, changed)
			}
		}
	}
}

// receiveUpdate applies an update from the owner about the participants of other nodes.
func (a *attachment) receiveUpdate(u *pb.Update) {
	a.room.d.metrics.updates.WithLabelValues("in").Inc()
	switch {
	case u.GetSnapshot():
		a.synced, a.partial = true, true
		for _, e := range a.room.edges {
			e.named = make(map[mesh.ParticipantID]bool)
		}
	case !a.synced:
		return // waiting for a snapshot
	case u.GetSequence() != a.sequence+1:
		a.synced, a.partial = false, false
		a.room.setComplete(false)
		a.room.d.metrics.resyncs.Inc()
		a.attach(time.Now())
		return
	}
	a.sequence = u.GetSequence()
	if n := u.GetAnnounced(); n > 0 {
		a.announces, a.room.announcer.started = true, true
		a.room.announcer.confirmed(n)
	}
	if w := u.GetRoom(); w != nil {
		a.adoptMeta(wire.DecodeRoom(w))
	}
	for _, w := range u.GetParticipants() {
		p := wire.DecodeParticipant(w)
		if p.Node == a.room.d.self {
			continue // this node has the current record
		}
		e := a.room.edge(p.Node)
		if a.partial {
			if e.named == nil {
				e.named = make(map[mesh.ParticipantID]bool)
			}
			e.named[p.ID] = true
		}
		if e.confirmed != nil {
			e.confirmed[p.ID] = true
		}
		a.room.upsert(p.Node, p)
		if a.announces {
			a.room.announcer.learn(p)
		}
	}
	if a.partial && !u.GetMore() {
		a.partial = false
		a.finishSnapshot(u.GetReported())
		a.room.setComplete(true)
		a.room.confirm()
		a.room.endOpenTrace(nil)
	}
}

// finishSnapshot handles the participants that are missing in a complete snapshot. If the owner has the full report of their node, they have
// left. Otherwise they stay for Config.EdgeGrace, because a later update may contain them.
func (a *attachment) finishSnapshot(reported []string) {
	complete := make(map[mesh.NodeID]bool, len(reported))
	for _, n := range reported {
		complete[mesh.NodeID(n)] = true
	}
	until := time.Now().Add(a.room.d.cfg.EdgeGrace)
	for _, node := range a.room.roster.RemoteNodes() {
		e := a.room.edge(node)
		if complete[node] {
			a.room.dropUnless(node, e.named)
			a.room.announcer.learnAbsent(node, e.named)
			e.keepUntil, e.confirmed = time.Time{}, nil
		} else {
			e.keepUntil, e.confirmed = until, e.named
			if e.confirmed == nil {
				e.confirmed = make(map[mesh.ParticipantID]bool)
			}
		}
		e.named = nil
	}
}

func (a *attachment) adoptMeta(m mesh.Room) {
	a.room.ownerRevision = revisionOf(m)
	m.Name, m.ID, m.Owner, m.Epoch = a.room.name, a.room.claim.owner.ID, a.room.claim.owner.Node, a.room.claim.owner.Epoch
	a.room.setMeta(m)
}

func (r *room) receiveSolicit(peer mesh.NodeID, epoch uint64) {
	if r.wantsOwner() {
		r.report(peer, epoch, true, r.roster.At(r.d.self))
		return
	}
	r.send(peer, &pb.Frame{Epoch: epoch, Body: &pb.Frame_Detach{Detach: &pb.Detach{}}})
}

func (r *room) receiveCommand(w *pb.Command) {
	id := mesh.ParticipantID(w.GetParticipant())
	c := commandFromWire(w.GetOrder())
	if _, here := r.roster.Records[r.d.self][id]; !here || c == nil {
		return
	}
	r.d.deps.Handler.Command(r.name, id, c)
}

func (r *room) receiveEndProposal(peer mesh.NodeID, epoch uint64) {
	r.mu.Lock()
	helpers := r.usage.handles > 0
	empty := !r.peopleHereLocked(time.Now()) && r.usage.creating == 0 && (helpers || r.roster.Pending()+len(r.roster.Records[r.d.self]) == 0) && r.role != RoleOwner
	r.mu.Unlock()
	r.send(peer, &pb.Frame{Epoch: epoch, Body: &pb.Frame_EndAnswer{EndAnswer: &pb.EndAnswer{Empty: empty}}})
	if !empty || helpers {
		return // helpers stay until the owner ends the room
	}
	if r.finish(false); !r.finished && r.claim.known {
		r.attachment.attach(time.Now()) // a participant has just joined
	}
}

func (a *attachment) tick(now time.Time) {
	up := a.room.d.frames.Up(a.room.claim.owner.Node)
	if !a.room.wantsOwner() {
		a.tickLeave(now, up)
		return
	}
	a.leaveBy = time.Time{}
	switch alive := a.room.d.cluster.Alive(a.room.claim.owner.Node); {
	case alive:
		a.deadSince = time.Time{}
		if a.direct {
			a.direct, a.synced, a.room.search = false, false, search{}
			a.room.keepRecords()
			a.attach(now)
		}
	case a.deadSince.IsZero():
		a.deadSince = now
	}
	if !a.deadSince.IsZero() {
		a.room.advertise(now)
	}
	if !a.deadSince.IsZero() && (!up || now.Sub(a.deadSince) >= ownerDeadAfter) {
		a.goDirect(now)
	}
	if !a.resyncAt.IsZero() && !a.direct && now.After(a.resyncAt) {
		a.resyncAt, a.synced = time.Time{}, false
		a.attach(now)
	}
	if now.After(a.heartbeatAt) {
		if a.synced && !a.heartbeatAt.IsZero() {
			a.room.report(a.room.claim.owner.Node, a.room.claim.owner.Epoch, false, nil)
		}
		a.heartbeatAt = now.Add(heartbeatInterval)
	}
	if !a.synced && !a.direct && up && now.After(a.reportAt) {
		a.attach(now)
	}
}

// scheduleResync is called when a node's participants changed without an update from the owner. A snapshot from the owner will resolve the
// difference.
func (a *attachment) scheduleResync(node mesh.NodeID) {
	if a.room.currentRole() == RoleEdge && a.room.roster.Records[node] != nil && a.resyncAt.IsZero() {
		a.resyncAt = time.Now().Add(a.room.d.cfg.EdgeGrace)
	}
}

// goDirect replaces a failed owner: the edges report to each other, and each tries to become the new owner.
func (a *attachment) goDirect(now time.Time) {
	if !a.direct {
		a.direct = true
		a.room.claim.nextCallAt = now.Add(jitter(500 * time.Millisecond)) // spread over time, as all edges do this
		for _, node := range a.room.roster.RemoteNodes() {
			if node != a.room.claim.owner.Node {
				a.room.report(node, a.room.claim.owner.Epoch, true, a.room.roster.At(a.room.d.self))
			}
		}
		a.room.d.log.Info("owner of the room failed", "room", a.room.name, "node", string(a.room.claim.owner.Node))
	}
	a.room.searchNodes(now)
	d, name, epoch := a.room.d, a.room.name, a.room.claim.owner.Epoch
	a.room.claim.ask(now, func(ctx context.Context) (Ownership, error) {
		return d.deps.Owners.Reassign(ctx, name, epoch, d.self)
	})
}

// tickLeave detaches from the owner when the room has not been needed here for Config.Linger.
func (a *attachment) tickLeave(now time.Time, up bool) {
	a.room.mu.Lock()
	lingered := now.Sub(a.room.usage.lastClose) >= a.room.d.cfg.Linger
	a.room.mu.Unlock()
	if !lingered {
		return
	}
	if a.leaveBy.IsZero() {
		a.leaveBy = now.Add(detachTimeout)
	}
	if !up && now.Before(a.leaveBy) {
		return
	}
	// Detach before the room is removed: a new room of the same name could report to the owner, and the Detach would arrive after that report.
	a.room.send(a.room.claim.owner.Node, &pb.Frame{Body: &pb.Frame_Detach{Detach: &pb.Detach{}}})
	if a.room.finish(false); !a.room.finished {
		a.attach(now)
	}
}
