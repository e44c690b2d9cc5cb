package localroom

import (
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/signal"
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

	broadcast bool // one of them is that of a link to watch
	stored    bool // one of them is not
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
		ofLink := policy != "" && strings.HasPrefix(string(p.Identity), mesh.BroadcastPrefix)
		now.broadcast, now.stored = now.broadcast || ofLink, now.stored || !ofLink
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

// noteRecording sets the attributes that tell of a recording or a broadcast in the participant's record, and reports whether that changed it.
func (s *seat) noteRecording() bool {
	switch policy := s.room.recording.policy; {
	case s.record.Permission.Recorder:
		s.consent.policy = s.records
	case s.record.Viewer(): // It is in no recording, and thousands of records need not change.
	case policy == "" || policy == s.consent.policy || s.who.Recorded(policy):
		s.consent.policy = policy
	}
	var broadcast, recorded string
	if s.room.recording.broadcast && s.consent.policy != "" {
		broadcast, recorded = "true", strconv.FormatBool(s.room.recording.stored)
	}
	notices := [...]struct{ key, value string }{
		{mesh.RecordingAttribute, string(s.consent.policy)},
		{mesh.BroadcastAttribute, broadcast},
		{mesh.RecordedAttribute, recorded},
	}
	var attributes map[string]string // nil while none differs
	for _, n := range notices {
		if s.record.Attributes[n.key] == n.value {
			continue
		}
		if attributes == nil {
			attributes = map[string]string{}
			maps.Copy(attributes, s.record.Attributes)
		}
		if attributes[n.key] = n.value; n.value == "" {
			delete(attributes, n.key)
		}
	}
	if attributes != nil {
		s.record.Attributes = attributes
	}
	return attributes != nil
}

// noteAnswer handles an answer that the participant has just given. One from an earlier visit does not remove it.
func (s *seat) noteAnswer(answer string) {
	if answer == mesh.ConsentNo && s.consent.policy == mesh.ConsentRequired {
		s.consent.due = time.Now().Add(declinedStay)
	}
}

// markAnswerOfToken notes a backend as the author of an answer that came in its token.
func (s *seat) markAnswerOfToken() {
	c, attributes := s.req.Claims, s.record.Attributes
	delete(attributes, mesh.ConsentByAttribute)
	switch answer := attributes[mesh.ConsentAttribute]; {
	case answer == "" || answer != c.Attributes[mesh.ConsentAttribute]: // There is none, or the client has stated it.
	case c.Renewed() && c.Attributes[mesh.ConsentByAttribute] != "":
		attributes[mesh.ConsentByAttribute] = c.Attributes[mesh.ConsentByAttribute]
	case !c.Renewed() && c.Guest == "":
		attributes[mesh.ConsentByAttribute] = "key:" + c.APIKey
	}
}

// withAuthor returns a change of attributes in which mesh.ConsentByAttribute changes with the answer, and only with it.
// It is cleared unless the change is trusted to name a backend.
func withAuthor(change map[string]string, trusted bool) map[string]string {
	answer, answers := change[mesh.ConsentAttribute]
	by, names := change[mesh.ConsentByAttribute]
	if !answers && !names {
		return change
	}
	change = maps.Clone(change)
	switch {
	case !answers:
		delete(change, mesh.ConsentByAttribute)
	case trusted && answer != "":
		change[mesh.ConsentByAttribute] = by
	default:
		change[mesh.ConsentByAttribute] = ""
	}
	return change
}

// dropAgreement removes a "yes" from attributes that pass from one session to the next, unless the session came with it in given. An agreement
// belongs to the session in which it was given. A refusal stays.
func dropAgreement(attributes, given map[string]string) {
	if attributes[mesh.ConsentAttribute] == mesh.ConsentYes && given[mesh.ConsentAttribute] != mesh.ConsentYes {
		delete(attributes, mesh.ConsentAttribute)
		delete(attributes, mesh.ConsentByAttribute)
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
