package directory

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file concerns the events of participants whose node has fallen silent. They may be behind a partition, and return under the same ID:
//
//   - Their events then differ from those of their first visit by Event.Absences, so that nobody takes them for repetitions.
//   - An owner without a quorum may itself be the one that is cut off, and replaced. It announces their departure only when it has a quorum and
//     still owns the room, or after maxDoubt. So does an owner that has just stood still, as under SIGSTOP, and knows nothing of that time yet.

const (
	maxAbsent   = 4096 // participants of a room whose absences are counted; then the count begins anew
	maxDoubt    = time.Minute
	confirmTime = 3 * time.Second         // with a quorum, within which a former owner learns of its successor
	stallAfter  = 1500 * time.Millisecond // between two ticks
)

type absences struct {
	count     map[mesh.ParticipantID]uint32
	doubtedAt time.Time // when the first departure that waits for a quorum was postponed; zero if there is none
	cutOffAt  time.Time // when this node last had no quorum
	tickAt    time.Time // of the owner's latest tick
	wokeAt    time.Time // when this node last went on after standing still
}

// hasJustWoken reports whether this node has stood still within confirmTime.
func (x *absences) hasJustWoken(now time.Time) bool {
	if now.Sub(x.tickAt) > stallAfter {
		x.wokeAt = now
	}
	return now.Sub(x.wokeAt) < confirmTime
}

func (x *absences) note(id mesh.ParticipantID) {
	if x.count == nil || len(x.count) >= maxAbsent {
		x.count = map[mesh.ParticipantID]uint32{}
	}
	x.count[id]++
}

// doubts reports whether a change is a departure that must wait for a quorum.
func (a *announcer) doubts(p mesh.Participant) bool {
	if p.State != mesh.StateDisconnected || p.DisconnectReason != ReasonConnectionTimeout || a.known[p.ID] == nil {
		return false
	}
	if !a.absences.hasJustWoken(time.Now()) && (p.Node == a.room.d.self || a.room.d.cluster.Quorum()) {
		return false
	}
	if a.absences.cutOffAt = time.Now(); a.absences.doubtedAt.IsZero() {
		a.absences.doubtedAt = a.absences.cutOffAt
	}
	return true
}

// tick announces the departures that need not wait any more. The owner calls it.
func (a *announcer) tick(now time.Time) {
	x := &a.absences
	x.hasJustWoken(now)
	if x.tickAt = now; x.doubtedAt.IsZero() {
		return
	}
	if !a.room.d.cluster.Quorum() {
		x.cutOffAt = now
	}
	if now.Sub(x.cutOffAt) >= confirmTime || now.Sub(x.doubtedAt) >= maxDoubt {
		a.announceDepartures()
	}
}
