package room

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file announces participants to the others. In a large room the changes of listeners are gathered, and Flush sends them together.
// Until then the others, and those who join meanwhile, do not know a new listener. Changes of all other participants are sent at once,
// after those that were gathered before them.

// gathered contains the changes that the others have not been sent yet.
type gathered struct {
	changed  memberSet
	departed []mesh.Participant
	leavers  map[mesh.Identity]bool // the identities in departed
}

// GatherAbove makes the room large whenever it has more than that many participants; with 0 it never is. The caller then has to call
// Flush soon after each operation that leaves Gathered true.
func (r *Room) GatherAbove(participants int) { r.gatherAbove = participants }

// Large reports whether the room gathers the changes of its listeners now.
func (r *Room) Large() bool { return r.gatherAbove > 0 && len(r.members) > r.gatherAbove }

// Gathered reports whether changes wait for Flush.
func (r *Room) Gathered() bool { return len(r.gathered.changed)+len(r.gathered.departed) > 0 }

// Flush announces the gathered changes: first the departures, then the latest record of each participant that joined or changed.
func (r *Room) Flush() []Effect {
	c := changes{}
	r.flush(&c)
	return r.finish(&c)
}

// Introduce is Flush if the others do not know a participant only because its join was gathered. Otherwise it does nothing.
func (r *Room) Introduce(id mesh.ParticipantID) []Effect {
	if m := r.byID[id]; m != nil && !m.announced && m.isVisible() {
		return r.Flush()
	}
	return nil
}

// Listens reports whether a participant belongs to the audience: it has never published, and is neither an agent nor a recorder.
func Listens(p *mesh.Participant) bool {
	return !p.Publisher && len(p.Sources) == 0 && len(p.DataTracks) == 0 && !p.Helper()
}

// announceChange tells the others of a member that joined or changed, now or with the next Flush. listened says whether its former record,
// if any, was that of a listener.
func (r *Room) announceChange(c *changes, m *member, listened bool) {
	switch {
	case !m.announced && !m.isVisible():
	case r.Large() && listened && Listens(&m.record):
		r.gathered.changed.set(m, true)
	default:
		r.gathered.changed.set(m, false)
		r.flush(c)
		c.announce(r.others(m), r.announce(m))
	}
}

// announceDeparture tells the others of a member that was removed, now or with the next Flush.
func (r *Room) announceDeparture(c *changes, m *member, reason int32) {
	r.gathered.changed.set(m, false)
	switch {
	case !m.announced:
	case r.Large() && Listens(&m.record):
		r.gathered.depart(departed(m.record, reason))
	default:
		r.flush(c)
		r.revision++
		c.announce(r.others(m), departed(m.record, reason))
	}
}

func (g *gathered) depart(p *mesh.Participant) {
	if g.leavers == nil {
		g.leavers = map[mesh.Identity]bool{}
	}
	g.departed, g.leavers[p.Identity] = append(g.departed, *p), true
}

// announce returns the record to send to others after m changed, or nil if there is none for them.
func (r *Room) announce(m *member) *mesh.Participant {
	show := m.isVisible()
	if !show && !m.announced {
		return nil
	}
	r.revision++
	m.announced = show
	r.shown.set(m, show)
	if !show { // it became hidden
		return departed(m.record, 0)
	}
	p := m.record
	return &p
}

func (r *Room) flush(c *changes) {
	if !r.Gathered() {
		return
	}
	g := r.gathered
	r.gathered = gathered{}
	r.revision++
	var present []mesh.Participant
	for _, m := range g.changed {
		switch p := r.announce(m); {
		case p == nil:
		case p.State == mesh.StateDisconnected:
			g.depart(p)
		default:
			present = append(present, *p)
		}
	}
	if len(g.departed) > 0 {
		// A client takes every record with its identity for its own. So one that has joined again, or became hidden, gets a list without it.
		var to []mesh.ParticipantID
		for _, m := range r.locals {
			if own := m.record.Identity; g.leavers[own] {
				c.announceAll([]mesh.ParticipantID{m.record.ID}, slices.DeleteFunc(slices.Clone(g.departed), func(p mesh.Participant) bool { return p.Identity == own }))
			} else {
				to = append(to, m.record.ID)
			}
		}
		c.announceAll(to, g.departed)
	}
	c.announceAll(r.localIDs(), present)
}

// Revision returns a number that changes whenever participants are announced. A result of Visible may be given to another client at the same
// revision, because all later changes are still to be announced. That does not hold if the result may contain an earlier participant with
// that client's identity: then ok is false.
func (r *Room) Revision(client mesh.Identity) (revision uint64, ok bool) {
	return r.revision, !r.gathered.leavers[client]
}

// Announced reports whether the others have been sent a participant's record, and not yet its departure.
func (r *Room) Announced(id mesh.ParticipantID) bool {
	m := r.byID[id]
	return m != nil && m.announced
}

// Shown reports whether Visible contains an identity.
func (r *Room) Shown(identity mesh.Identity) bool {
	m := r.byIdentity[identity]
	return m != nil && m.announced && !m.record.Permission.Hidden
}
