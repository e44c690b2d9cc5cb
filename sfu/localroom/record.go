package localroom

import (
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file keeps a participant's record within what other nodes accept. Otherwise they would keep its former record,
// and learn of no mute and no withdrawn permission. Each request is checked first. A participant whose record exceeds a
// limit in any other way, such as by its session description, is removed.

// checkRecord returns why the record must not be changed as change does it to a copy.
func (s *seat) checkRecord(change func(*mesh.Participant)) error {
	p := s.record.Clone()
	change(&p)
	return s.room.rooms.deps.Directory.CheckRecord(p)
}

// put passes the record to the other nodes.
func (s *seat) put(record mesh.Participant) {
	err := s.room.handle.Put(record)
	if err == nil {
		return
	}
	s.room.post(func() { // The caller still needs the seat.
		if client := s.room.sessions[record.ID]; client != nil {
			client.disconnect(err.Error(), signal.ActionDisconnect)
		} else if !s.ended {
			s.log.Warn("participant disconnected", "err", err)
			s.leave(signal.LeaveStateMismatch)
		}
	})
}

// trimACL shortens lists of more tracks than a participant can have, to those that it has. Applications add the tracks
// that they publish, and seldom remove those that have ended.
func (s *Session) trimACL(acl *mesh.SubscriberACL) {
	if acl == nil {
		return
	}
	var own []mesh.SourceID
	for _, source := range slices.AppendSeq(slices.Clone(s.record.Sources), maps.Values(s.announced.pending)) {
		if !slices.Contains(own, source.ID) {
			own = append(own, source.ID)
		}
	}
	for identity, listed := range acl.Identities {
		if len(listed) <= mesh.MaxSourcesPerMember {
			continue
		}
		unlisted := func(id mesh.SourceID) bool { return !slices.Contains(listed, id) }
		allowed := slices.DeleteFunc(slices.Clone(own), unlisted)
		if acl.Identities[identity] = allowed; len(allowed) == 0 { // An empty list would allow all.
			delete(acl.Identities, identity)
		}
	}
}
