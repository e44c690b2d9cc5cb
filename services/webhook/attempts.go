package webhook

import (
	"net/url"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// maxAttempts is the number of a project's events whose latest attempt is remembered.
const maxAttempts = 50

// Attempt is the latest request with an event. It names no room and no person, so an erasure need not find it.
type Attempt struct {
	Time     time.Time
	ID, Name string // of the event
	Host     string // of the receiver, whose path may be secret
	Count    int    // of the requests with this event
	Problem  string // empty if the receiver has taken it

	key string
}

// noteAttempt remembers a request. The caller holds mu.
func (w *Webhooks) noteAttempt(e *event, to Receiver, err error) {
	a := Attempt{Time: time.Now().UTC(), ID: e.id, Name: e.name, Count: 1, key: e.key}
	if u, err := url.Parse(to.URL); err == nil {
		a.Host = u.Host
	}
	if err != nil {
		a.Problem = err.Error()
	}
	p := e.room.receiver.project
	all := w.attempts[p]
	if i := slices.IndexFunc(all, func(o Attempt) bool { return o.key == e.key }); i >= 0 {
		a.Count += all[i].Count
		all = slices.Delete(all, i, i+1)
	} else if len(all) == maxAttempts {
		all = slices.Delete(all, 0, 1)
	}
	if w.attempts == nil {
		w.attempts = map[mesh.Project][]Attempt{}
	}
	w.attempts[p] = append(all, a)
}

// Attempts returns the latest attempts of this node for a project, oldest first.
func (w *Webhooks) Attempts(p mesh.Project) []Attempt {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.attempts[p])
}
