package localroom

import (
	"maps"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/signal"
)

// This file tells clients that their room is recorded. A recorder takes a participant's media only if the participant's record has
// mesh.RecordingAttribute, which this node sets after it has sent the client the notice. So nobody is recorded unaware, however late they join
// and whichever node records.

const (
	consentWithin = time.Minute // for an answer in a room where consent is required
	declinedStay  = time.Second // so that the recorder learns of the refusal before the participant is gone
)

// recordingState says whether a room is recorded.
type recordingState struct {
	active bool               // a participant on any node has the permission Recorder
	policy mesh.ConsentPolicy // the strictest of theirs; empty if none of them is a node's own recorder

	broadcast bool // one of them announces a link to watch
}

// consent is what a client was told of a recording.
type consent struct {
	policy mesh.ConsentPolicy
	due    time.Time // when the participant is removed unless it has agreed; zero if never
}

// reconcileRecording tells the clients if the room's recorders have changed. changed are the records that were just applied.
func (r *Room) reconcileRecording(changed ...mesh.Participant) {
	concerned := r.recording.active
	for i := range changed {
		concerned = concerned || changed[i].Permission.Recorder
	}
	if !concerned {
		return
	}
	var now recordingState
	for p := range r.state.Recorders() {
		now.active = true
		// Only a node's own recorder has a policy: noteRecording removes the attribute from clients that record.
		policy := mesh.ConsentPolicy(p.Attributes[mesh.RecordingAttribute])
		if policy.Strictness() > now.policy.Strictness() {
			now.policy = policy
		}
		now.broadcast = now.broadcast || policy != "" && strings.HasPrefix(string(p.Identity), mesh.BroadcastPrefix)
	}
	r.wakeRecordersFor(changed)
	if now == r.recording {
		return
	}
	r.recording = now
	update := signal.BroadcastRoomUpdate(r.state.Meta(), r.counts())
	for _, s := range r.sessions {
		if s.conn != nil {
			s.conn.Send(update)
		}
	}
	for _, s := range r.seats {
		if s.noteRecording() {
			s.publish()
		}
	}
}

// noteRecording sets mesh.RecordingAttribute and mesh.BroadcastAttribute in the participant's record, and reports whether that changed it.
func (s *seat) noteRecording() bool {
	switch policy := s.room.recording.policy; {
	case s.record.Permission.Recorder:
		s.consent.policy = s.records
	case s.record.Viewer(): // It is in no recording, and thousands of records need not change.
	case policy == "" || policy == s.consent.policy || s.who.Recorded(policy):
		s.consent.policy = policy
	}
	broadcast := ""
	if s.room.recording.broadcast && s.consent.policy != "" {
		broadcast = "true"
	}
	if s.record.Attributes[mesh.RecordingAttribute] == string(s.consent.policy) && s.record.Attributes[mesh.BroadcastAttribute] == broadcast {
		return false
	}
	attributes := map[string]string{}
	maps.Copy(attributes, s.record.Attributes)
	if attributes[mesh.RecordingAttribute] = string(s.consent.policy); s.consent.policy == "" {
		delete(attributes, mesh.RecordingAttribute)
	}
	if attributes[mesh.BroadcastAttribute] = broadcast; broadcast == "" {
		delete(attributes, mesh.BroadcastAttribute)
	}
	s.record.Attributes = attributes
	return true
}

// noteAnswer handles an answer that the participant has just given. One from an earlier visit does not remove it.
func (s *seat) noteAnswer(answer string) {
	if answer == mesh.ConsentNo && s.consent.policy == mesh.ConsentRequired {
		s.consent.due = time.Now().Add(declinedStay)
	}
}

// dropAgreement removes a "yes" from attributes that pass from one session to the next, unless the session came with it in given. An agreement
// belongs to the session in which it was given. A refusal stays.
func dropAgreement(attributes, given map[string]string) {
	if attributes[mesh.ConsentAttribute] == mesh.ConsentYes && given[mesh.ConsentAttribute] != mesh.ConsentYes {
		delete(attributes, mesh.ConsentAttribute)
	}
}

// tickConsent covers a client that has resumed, and removes a participant without the consent that the room requires.
func (s *seat) tickConsent(now time.Time) {
	if s.noteRecording() {
		s.publish()
	}
	p := &s.record
	switch {
	case s.consent.policy != mesh.ConsentRequired || p.Permission.Hidden || p.Helper() || p.Attributes[mesh.ConsentAttribute] == mesh.ConsentYes:
		s.consent.due = time.Time{}
	case s.consent.due.IsZero():
		s.consent.due = now.Add(consentWithin)
	case now.After(s.consent.due):
		s.log.Info("participant removed: the room requires consent to its recording")
		s.leave(signal.LeaveParticipantRemoved)
	}
}
