package directory

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/roster"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// This file announces what happens in a room to Deps.Observe, on the room's owner. Every node remembers what an owner has announced, so that a new
// owner only announces the difference:
//
//	edge ── Report, numbered ──▶ owner: announces the changes
//	edge ◀─ Update: records of other nodes, number of the latest report whose changes were announced
//
// An owner that has restarted learns from the first reports of the edges what was announced.

// EventType is the type of an Event.
type EventType uint8

// The types of events.
const (
	RoomStarted       EventType = iota + 1
	RoomFinished                // after ParticipantLeft for everybody who was still in the room
	ParticipantJoined           // its media connection is up
	ParticipantLeft             // after SourceUnpublished for each of its sources
	ConnectionAborted           // a participant left before its media connection was up
	SourcePublished             // never before ParticipantJoined
	SourceUnpublished
)

// Event is something that happened in a room. The records are those of that time, and must not be modified.
type Event struct {
	Type        EventType
	Time        time.Time
	Room        mesh.Room
	Participant mesh.Participant // unset in events of a room
	Source      mesh.Source      // set in events of a source
	Absences    uint32           // how often the participant was taken for gone before, and has returned
	Superseded  bool             // the participant's identity is in the room under another ID

	Participants, Publishers uint32 // after the event; counted as in RoomFigures, but only those whose media connection is up
}

// youngRoom is the age up to which a new owner announces the start of a room whose first owner it never heard from.
const youngRoom = 10 * time.Second

// settlingTime is how long a new owner listens to what the edges know of the former one.
const settlingTime = time.Minute

// announcer is what has been announced of a room. The room's goroutine owns it.
type announcer struct {
	room    *room
	started bool // the start of the room
	known   map[mesh.ParticipantID]*announced
	figures RoomFigures // sum of those in known

	reports     uint64                                   // number of the latest report to an owner
	unconfirmed map[mesh.ParticipantID]unconfirmedReport // the latest report of each participant that the owner may not have announced
	reportOrder []reportedID                             // entries of unconfirmed, and outdated ones, by their numbers
	closed      map[mesh.ParticipantID]bool              // who has left since this node became the owner; nil after settlingTime
	since       time.Time                                // when this node became the owner

	visits    []visit // oldest first; they outlast the room's entry
	absences  absences
	inherited map[mesh.ParticipantID]bool // records of other nodes from a room that has ended; announced only if their node reports them again
}

// announced is a participant whose ParticipantJoined was announced, and who has not left since.
type announced struct {
	node    mesh.NodeID
	sources []mesh.Source
	figures RoomFigures
	left    *mesh.Participant // the last record if the participant left while this node was not the owner
}

type unconfirmedReport struct {
	number uint64
	record mesh.Participant
}

type reportedID struct {
	number uint64
	id     mesh.ParticipantID
}

func newAnnouncer(r *room) announcer {
	return announcer{room: r, known: make(map[mesh.ParticipantID]*announced), unconfirmed: make(map[mesh.ParticipantID]unconfirmedReport)}
}

func (a *announcer) off() bool { return a.room.d.deps.Observe == nil }

// announces reports whether this node is the owner, and the room is not about to end.
func (a *announcer) announces() bool {
	return a.room.currentRole() == RoleOwner && !a.room.sequencer.releasing && !a.room.over()
}

// ---- on any node: what an owner has announced

func (a *announcer) put(p mesh.Participant) {
	a.remove(p.ID)
	k := &announced{node: p.Node, sources: p.Sources}
	k.figures.add(&p)
	a.known[p.ID] = k
	a.figures.Participants += k.figures.Participants
	a.figures.Publishers += k.figures.Publishers
}

func (a *announcer) remove(id mesh.ParticipantID) {
	if k := a.known[id]; k != nil {
		a.figures.Participants -= k.figures.Participants
		a.figures.Publishers -= k.figures.Publishers
		delete(a.known, id)
	}
}

// learn notes a record that the owner has announced.
func (a *announcer) learn(p mesh.Participant) {
	delete(a.inherited, p.ID)
	switch {
	case a.off():
	case p.State == mesh.StateDisconnected:
		if a.known[p.ID] != nil && p.DisconnectReason == ReasonConnectionTimeout {
			a.absences.note(p.ID)
		}
		a.remove(p.ID)
	case p.State == mesh.StateActive:
		a.put(p)
	}
}

// learnAbsent notes that the owner has the full report of a node, and only knows the named participants.
func (a *announcer) learnAbsent(node mesh.NodeID, named map[mesh.ParticipantID]bool) {
	for id, k := range a.known {
		if k.node == node && !named[id] {
			a.absences.note(id)
			a.remove(id)
		}
	}
}

// reported numbers a report to the owner.
func (a *announcer) reported(records []mesh.Participant) uint64 {
	if a.off() {
		return 0
	}
	a.reports++
	for _, p := range records {
		a.unconfirmed[p.ID] = unconfirmedReport{a.reports, p}
		a.reportOrder = append(a.reportOrder, reportedID{a.reports, p.ID})
	}
	if len(a.reportOrder) > 2*len(a.unconfirmed) {
		a.reportOrder = slices.DeleteFunc(a.reportOrder, func(x reportedID) bool { return a.unconfirmed[x.id].number != x.number })
	}
	return a.reports
}

// confirmed notes that the owner has announced the changes up to a report.
func (a *announcer) confirmed(number uint64) {
	a.takeVisits(a.visitsBefore(func(v visit) bool { return v.report > number }))
	for ; len(a.reportOrder) > 0 && a.reportOrder[0].number <= number; a.reportOrder = a.reportOrder[1:] {
		if x := a.reportOrder[0]; a.unconfirmed[x.id].number == x.number {
			a.learn(a.unconfirmed[x.id].record)
			delete(a.unconfirmed, x.id)
		}
	}
}

// names returns the IDs of the given participants that were announced and have not left, and those of their sources.
func (a *announcer) names(records []*pb.Participant) (ids []string) {
	for _, p := range records {
		if k := a.known[mesh.ParticipantID(p.GetId())]; k != nil && mesh.ParticipantState(p.GetState()) != mesh.StateDisconnected {
			ids = append(ids, p.GetId())
			for _, s := range k.sources {
				ids = append(ids, string(s.ID))
			}
		}
	}
	return ids
}

// departed returns the last records of participants whose departure no owner may have announced.
func (a *announcer) departed() (out []*pb.Participant) {
	size := 0
	for _, k := range a.known {
		if k.left == nil || size > batchBytes || len(out) == wire.MaxBatch {
			continue
		}
		p := *k.left
		p.Sources = k.sources
		w := wire.EncodeParticipant(p)
		size += proto.Size(w)
		out = append(out, w)
	}
	return out
}

// ---- on the owner

// begin announces the start of the room if this node is its first owner.
func (a *announcer) begin() {
	o := a.room.claim.owner
	a.closed, a.since = make(map[mesh.ParticipantID]bool), time.Now()
	a.absences.tickAt = a.since
	if !a.started && (o.ID == a.room.claim.proposed || time.Since(o.Created) < youngRoom) {
		a.emit(Event{Type: RoomStarted})
	}
	a.started = true
}

// restore notes what the former owner has announced, as far as an edge knows more about it than this node.
func (a *announcer) restore(rep *pb.Report) {
	if a.off() || !a.settling() {
		return
	}
	told := make(map[string]bool, len(rep.GetAnnounced()))
	for _, id := range rep.GetAnnounced() {
		told[id] = true
	}
	for _, w := range rep.GetParticipants() {
		if p := wire.DecodeParticipant(w); told[w.GetId()] && a.known[p.ID] == nil && !a.closed[p.ID] {
			p.Sources = slices.DeleteFunc(p.Sources, func(s mesh.Source) bool { return !told[string(s.ID)] })
			a.put(p)
		}
	}
	for _, w := range rep.GetDeparted() {
		if p := wire.DecodeParticipant(w); a.known[p.ID] == nil && !a.closed[p.ID] && p.State == mesh.StateDisconnected {
			a.put(p)
			p.Sources = nil
			a.leave(p)
		}
	}
}

func (a *announcer) settling() bool {
	if time.Since(a.since) > settlingTime {
		a.closed = nil
	}
	return a.closed != nil
}

// reconcile announces the differences between the participants in the room and those announced.
func (a *announcer) reconcile() {
	if a.off() {
		return
	}
	clear(a.unconfirmed)
	a.announceDepartures()
	for _, v := range a.takeVisits(len(a.visits)) {
		a.announceVisit(v.record)
	}
	for _, p := range a.room.roster.Except("") {
		a.changed(p)
	}
}

// announceDepartures announces those that were postponed.
func (a *announcer) announceDepartures() {
	a.absences.doubtedAt = time.Time{}
	var left []mesh.Participant
	for _, k := range a.known {
		if k.left != nil {
			left = append(left, *k.left)
		}
	}
	slices.SortFunc(left, roster.ByJoin)
	for _, p := range left {
		a.leave(p)
	}
}

// changed announces the change of a participant's record. While this node is not the owner, or the room may be about to end, it is left to
// reconcile.
func (a *announcer) changed(p mesh.Participant) {
	if a.off() {
		return
	}
	if a.inherited[p.ID] && p.Node != a.room.d.self {
		if p.State == mesh.StateDisconnected {
			delete(a.inherited, p.ID)
		}
		return
	}
	k := a.known[p.ID]
	switch {
	case !a.announces() || a.doubts(p):
		a.postpone(k, p)
	case p.State == mesh.StateDisconnected:
		a.leave(p)
	case k != nil:
		before := k.sources
		a.put(p)
		a.sources(p, before, p.Sources)
	case p.State == mesh.StateActive:
		a.join(p)
	}
}

func (a *announcer) postpone(k *announced, p mesh.Participant) {
	switch {
	case k == nil:
	case p.State == mesh.StateDisconnected:
		k.left = &p
	default:
		k.left = nil
	}
}

func (a *announcer) join(p mesh.Participant) {
	a.put(p)
	a.emit(Event{Type: ParticipantJoined, Participant: p})
	a.sources(p, nil, p.Sources)
}

func (a *announcer) leave(p mesh.Participant) {
	k := a.known[p.ID]
	if a.settling() {
		a.closed[p.ID] = true
	}
	if k == nil {
		a.emit(Event{Type: ConnectionAborted, Participant: p})
		return
	}
	a.remove(p.ID)
	a.sources(p, k.sources, nil)
	a.emit(Event{Type: ParticipantLeft, Participant: p})
	if p.DisconnectReason == ReasonConnectionTimeout {
		a.absences.note(p.ID)
	}
}

// sources announces the difference between two lists of a participant's sources.
func (a *announcer) sources(p mesh.Participant, before, now []mesh.Source) {
	each := func(t EventType, list, other []mesh.Source) {
		for _, s := range list {
			if !slices.ContainsFunc(other, func(o mesh.Source) bool { return o.ID == s.ID }) {
				a.emit(Event{Type: t, Participant: p, Source: s})
			}
		}
	}
	each(SourceUnpublished, before, now)
	each(SourcePublished, now, before)
}

// finish announces the end of the room, and before it the departure of everybody in it. After ReasonRoomClosed, people who joined at the last moment
// stay, and will be in a new room.
func (a *announcer) finish(reason int32) {
	a.dismiss(reason)
	a.conclude()
}

// dismiss is the first part of finish: the departures.
func (a *announcer) dismiss(reason int32) {
	if a.off() || !a.started {
		return
	}
	if !a.absences.doubtedAt.IsZero() {
		a.announceDepartures()
	}
	for _, p := range a.room.roster.Except("") {
		if a.known[p.ID] != nil || reason == ReasonRoomDeleted && !a.inherited[p.ID] {
			p.State, p.DisconnectReason, p.Sources = mesh.StateDisconnected, reason, nil
			a.leave(p)
		}
	}
}

// conclude is the second part of finish: the end of the room.
func (a *announcer) conclude() {
	if a.started {
		a.emit(Event{Type: RoomFinished})
	}
	a.forget()
}

// leaveRoom is called when the room's entry was deleted: if the room continues, it is a new one.
func (a *announcer) leaveRoom() {
	if a.room.currentRole() == RoleOwner {
		a.finish(ReasonRoomClosed)
	}
	a.forget()
	a.inherited = map[mesh.ParticipantID]bool{}
	for _, p := range a.room.roster.Except(a.room.d.self) {
		a.inherited[p.ID] = true
	}
}

// confirm is called when a node reports a participant, before the record is applied.
func (a *announcer) confirm(node mesh.NodeID, id mesh.ParticipantID) {
	if p, ok := a.room.roster.Records[node][id]; a.inherited[id] {
		if delete(a.inherited, id); ok {
			a.remove(id) // its node may say that it was announced, but that was in the former room
			a.changed(p)
		}
	}
}

func (a *announcer) forget() {
	a.started, a.figures, a.absences = false, RoomFigures{}, absences{}
	clear(a.known)
	clear(a.unconfirmed)
}

func (a *announcer) emit(e Event) {
	if !a.off() {
		e.Time, e.Room, e.Participants, e.Publishers = time.Now(), a.room.meta, a.figures.Participants, a.figures.Publishers
		e.Absences = a.absences.count[e.Participant.ID]
		h, held := a.room.sequencer.holders[e.Participant.Identity]
		e.Superseded = held && h.id != e.Participant.ID
		a.room.d.deps.Observe(e)
	}
}
