package directory

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// This file concerns participants who join and leave before an owner has heard of them, as in a mesh without a quorum. No snapshot has them, so their
// node keeps the visit, and stays in the room, until an owner has announced it. If only the confirmation was lost, the events are repeated.

// maxVisitAge is how long a visit waits for an owner. A node keeps at most Config.MaxRooms/2 visits, so that their rooms leave space for live ones.
const maxVisitAge = time.Hour

// visit is the stay of one of this node's participants, which no owner may have announced.
type visit struct {
	record mesh.Participant // disconnected, but with its last sources
	ended  time.Time
	report uint64 // number of the report whose confirmation settles it
}

// noteVisit is called with the last record of a participant of this node who is about to be dropped.
func (a *announcer) noteVisit(p mesh.Participant, reason int32) {
	if a.off() || a.announces() || p.State != mesh.StateActive || a.known[p.ID] != nil {
		return
	}
	p.State, p.DisconnectReason = mesh.StateDisconnected, reason
	a.visits = append(a.visits, visit{record: p, ended: time.Now(), report: a.reports + 1})
	if d := a.room.d; d.visits.Add(1) > int64(d.cfg.MaxRooms/2) {
		d.metrics.lostVisits.Inc()
		a.takeVisits(1)
	}
}

// takeVisits removes the n oldest visits, and returns them.
func (a *announcer) takeVisits(n int) (taken []visit) {
	if taken, a.visits = a.visits[:n], a.visits[n:]; len(a.visits) == 0 {
		a.visits = nil
	}
	a.room.d.visits.Add(int64(-n))
	return taken
}

// visitsBefore counts the visits that precede the first one that stays.
func (a *announcer) visitsBefore(stays func(visit) bool) int {
	if i := slices.IndexFunc(a.visits, stays); i >= 0 {
		return i
	}
	return len(a.visits)
}

func (a *announcer) expireVisits(now time.Time) {
	if n := a.visitsBefore(func(v visit) bool { return now.Sub(v.ended) < maxVisitAge }); n > 0 {
		a.room.d.metrics.lostVisits.Add(float64(n))
		a.takeVisits(n)
	}
}

// reportVisits sends the visits to the owner, as the first part of the snapshot with that number.
func (a *announcer) reportVisits(epoch, number uint64) {
	if len(a.visits) == 0 {
		return
	}
	records := make([]mesh.Participant, len(a.visits))
	for i := range a.visits {
		records[i], a.visits[i].report = a.visits[i].record, number
	}
	batches(records, func(batch []*pb.Participant, _, _ bool) {
		a.room.send(a.room.claim.owner.Node, &pb.Frame{Epoch: epoch, Body: &pb.Frame_Report{Report: &pb.Report{More: true, Visits: batch}}})
	})
}

// announceVisit announces a join and its departure, unless the participant is known to be here or to have left. The owner calls it.
func (a *announcer) announceVisit(left mesh.Participant) {
	if _, here := a.room.roster.Elsewhere(left.ID, ""); a.off() || here || a.known[left.ID] != nil || a.closed[left.ID] {
		return
	}
	joined := left
	joined.State, joined.DisconnectReason = mesh.StateActive, 0
	left.State, left.Sources = mesh.StateDisconnected, nil
	a.join(joined)
	a.leave(left)
	if !left.Helper() {
		a.room.sequencer.occupiedAt = time.Now()
	}
}
