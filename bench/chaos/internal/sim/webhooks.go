package sim

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// event is a webhook.
type event struct {
	ID, Event   string
	Room        struct{ SID, Name string }
	Participant struct{ SID string }
	EgressInfo  struct{ EgressID string }
}

// subject returns what the event is about.
func (e event) subject() string {
	switch kind, _, _ := strings.Cut(e.Event, "_"); kind {
	case "room":
		return e.Room.Name + " " + e.Room.SID
	case "call":
		return e.Room.Name
	case "egress":
		return e.EgressInfo.EgressID
	default:
		return e.Room.Name + " " + e.Participant.SID
	}
}

// fact is an event's name and subject.
type fact struct{ event, subject string }

// webhooks is the application's receiver.
type webhooks struct {
	down atomic.Int32 // faults

	mu       sync.Mutex
	events   []event // guarded by mu; each ID once
	expected []fact  // guarded by mu
}

func (r *run) receiveWebhook(w http.ResponseWriter, req *http.Request) {
	var e event
	if r.webhooks.down.Load() > 0 || json.NewDecoder(req.Body).Decode(&e) != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	r.logf("webhook from %s: %s %s %s", req.RemoteAddr, e.Event, e.subject(), e.ID)
	r.webhooks.mu.Lock()
	defer r.webhooks.mu.Unlock()
	if !slices.ContainsFunc(r.webhooks.events, func(o event) bool { return o.ID == e.ID }) {
		r.webhooks.events = append(r.webhooks.events, e)
	}
}

// announcesJoins reports whether a participant who is in a room now must get its event. During faults that may wait in a node's memory, which ends
// with the process, and with the room of a call.
func (r *run) announcesJoins(room string) bool {
	stops := slices.ContainsFunc([]Fault{Crash, Drain, EmptyDisk, StaleDisk, Rolling, ScaleIn, Replace}, r.Has)
	return !r.faulty.Load() || !stops && !strings.HasPrefix(room, "call")
}

func (w *webhooks) expect(event, subject string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expected = append(w.expected, fact{event, subject})
}

func (w *webhooks) all() []event {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.events)
}

// endOf maps the events that begin something to those that end it.
var endOf = map[string]string{
	"room_started": "room_finished", "participant_joined": "participant_left", "egress_started": "egress_ended",
	"call_ringing": "call_ended", "call_answered": "call_ended",
}

// check requires the expected events, and an end for each beginning.
func (w *webhooks) check() (found findings) {
	w.mu.Lock()
	defer w.mu.Unlock()
	count := map[fact]int{}
	for _, e := range w.events {
		count[fact{e.Event, e.subject()}]++
	}
	for _, e := range w.events {
		end, begins := endOf[e.Event]
		if began, ended := count[fact{e.Event, e.subject()}], count[fact{end, e.subject()}]; begins && ended < began {
			found.add(ruleWebhook, "%d %s, but %d %s for %s", began, e.Event, ended, end, e.subject())
		}
	}
	for _, f := range w.expected {
		if count[f] == 0 {
			found.add(ruleWebhook, "no %s for %s", f.event, f.subject)
		}
	}
	return found
}
