package webhook

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file sets aside the events that a receiver rejects, so that they do not hold up the later ones of their room. They are not dropped: a
// room repeats them in rounds, in their order, whenever it has nothing else to send.

const (
	rejectedAfter = 2 * time.Second // the age up to which a rejected event keeps its place
	maxSingledOut = 4               // refusals of an event while its receiver takes others
	maxRoundPause = time.Hour
)

// statusError is an answer other than 2xx or a redirect.
type statusError int

func (s statusError) Error() string {
	return fmt.Sprintf("it answered %d %s", int(s), http.StatusText(int(s)))
}

// rejects reports whether a failed request shows that the receiver works, but does not want this event. The caller holds mu.
func (q *room) rejects(e *event, err error) bool {
	status, _ := errors.AsType[statusError](err)
	switch status {
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests: // these ask for another attempt
		return false
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusProxyAuthRequired,
		http.StatusInternalServerError: // a receiver that is broken or badly configured answers all events with these
		if q.problem != "" && q.takenBefore != q.receiver.taken {
			e.singledOut++
		}
		q.takenBefore = q.receiver.taken
		return e.singledOut >= maxSingledOut
	}
	return status/100 == 4 && time.Since(e.created) >= rejectedAfter
}

// setAside lets the later events of a room pass one that has failed, and plans the next round. The caller holds mu.
func (w *Webhooks) setAside(q *room, e *event, err error) {
	if r := q.receiver; e.rejected == "" && time.Since(r.rejectedAt) > warnInterval {
		r.rejectedAt = time.Now()
		w.log.Warn("webhook event rejected, later ones pass it", "room", q.name, "event", e.name, "receiver", r.host, "err", err)
	}
	e.rejected, e.inRound = err.Error(), false
	q.backoff.Reset()
	q.problem, q.silent = "", false
	if q.round != nil {
		return
	}
	q.round = time.AfterFunc(q.rounds.Next(), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		q.round = nil
		for _, e := range q.events {
			e.inRound = e.rejected != ""
		}
		w.schedule(q)
	})
}

// due returns the event that a node sends next, or nil.
func (q *room) due(node mesh.NodeID) *event {
	for _, rejected := range []bool{false, true} {
		i := slices.IndexFunc(q.events, func(e *event) bool { return e.home == node && (e.rejected == "" || rejected && e.inRound) })
		if i >= 0 {
			return q.events[i]
		}
	}
	return nil
}

// stopTimers cancels the room's planned attempts.
func (q *room) stopTimers() {
	for _, t := range []*time.Timer{q.retry, q.round} {
		if t != nil {
			t.Stop()
		}
	}
}
