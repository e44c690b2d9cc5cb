package calls

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

// This file makes requests with an idempotency key safe to repeat. A call remembers the requests that changed it, so
// the user's primary finds them, and later the database. Of two nodes that get the same start at once, the primary
// gives one the right to create the call.

const (
	keepKeys     = day
	keyedCalls   = 1000            // latest calls of a user in which the database looks for a key
	reserveFor   = 4 * time.Second // longer than a start takes
	maxKeyLength = 255
)

var errInProgress = &Refusal{http.StatusConflict, "in_progress", "another node is executing a request with this Idempotency-Key", "send the request again"}

// deduplicator recognises requests by their idempotency keys.
type deduplicator struct {
	*scope
	db        projectDatabase
	board     *board
	messenger *messenger
	replicas  *replicator

	reserved map[string]reservation // guarded by mu; by the key of a call.RequestID
}

func newDeduplicator(sc *scope, db projectDatabase, b *board, ms *messenger, rp *replicator) *deduplicator {
	return &deduplicator{scope: sc, db: db, board: b, messenger: ms, replicas: rp, reserved: map[string]reservation{}}
}

// reservation is the right of one node to start the call of a key, or that of one call to stay when another crosses it.
type reservation struct {
	holder string
	until  time.Time
}

// repeat asks the primary of a user for the call that a request has changed.
type repeat struct {
	User    string         `json:"user"`
	Request call.RequestID `json:"request"`
	Reserve bool           `json:"reserve,omitempty"` // claims the right to start the call if there is none
}

// id returns the ID of a request. what tells it from other requests with the same body.
func (r *Request) id(who Who, what string) call.RequestID {
	if r.Key == "" {
		return ""
	}
	body, _ := json.Marshal(r) // plain data
	return call.NewRequestID(who.User, r.Key, append(body, what...))
}

// applyOnce executes a command, unless the call remembers its request.
func (c *command) applyOnce(to *call.Call, guests int, ringFor time.Duration, now time.Time) error {
	if c.Verb == erase {
		return eraseFromLive(to, c.User)
	}
	if done, err := to.Executed(c.Request); done || err != nil {
		return err
	}
	if err := c.apply(to, guests, ringFor, now); err != nil {
		return err
	}
	to.SetPublicKey(c.User, c.PublicKey, now)
	if to.Remember(c.Request); to.Metadata == "" {
		to.Metadata, to.MetadataBy = c.Metadata, c.MetadataBy
	}
	return nil
}

// executedLocked returns the call in memory that a user's request has changed, or nil.
func (dd *deduplicator) executedLocked(user string, id call.RequestID) (*call.Record, error) {
	if id == "" {
		return nil, nil
	}
	for _, calls := range []map[*entry]struct{}{dd.board.liveOf[user], dd.board.endedOf[user]} {
		for e := range calls {
			if done, err := e.record.Executed(id); err != nil {
				return nil, refusalOf(err)
			} else if done && e.record.Outcome != call.Merged {
				return e.record, nil
			}
		}
	}
	return nil, nil
}

// executed returns the call in the memory of the mesh that a request has changed. If there is none, taken says whether another node has reserved the
// request. A shard node that does not answer stops nothing.
func (dd *deduplicator) executed(ctx context.Context, q repeat) (r *call.Record, taken bool, err error) {
	dd.mu.Lock()
	r, err = dd.executedLocked(q.User, q.Request)
	dd.mu.Unlock()
	if q.Request == "" || r != nil || err != nil {
		return r, false, err
	}
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	switch a, lost := dd.messenger.ask(ctx, dd.primaryOf(q.User), &request{Repeat: &q}); {
	case lost != nil:
		return nil, false, nil // The call itself still recognises a request that has changed it.
	case a.Decision.Refusal != nil:
		return nil, false, a.Decision.Refusal
	case a.Decision.Record.valid():
		return &a.Decision.Record.Record, false, nil
	default:
		return nil, a.Taken, nil
	}
}

func (dd *deduplicator) answerRepeat(from mesh.NodeID, q *repeat) (d decision, taken bool) {
	dd.mu.Lock()
	defer dd.mu.Unlock()
	key := q.Request.Key()
	switch r, err := dd.executedLocked(q.User, q.Request); {
	case err != nil:
		d.Refusal = refusalOf(err)
	case r != nil:
		d.Record = &version{Record: *r}
	case dd.reserved[key].holder != string(from) && time.Now().Before(dd.reserved[key].until):
		taken = true
	case q.Reserve:
		dd.reserveLocked(key, string(from))
	}
	return d, taken
}

func (dd *deduplicator) reserveLocked(key, holder string) {
	if len(dd.reserved) < maxCalls {
		dd.reserved[key] = reservation{holder, time.Now().Add(reserveFor)}
	}
}

// startedBefore returns the call that a request has started already. If there is none, this node may start it.
func (dd *deduplicator) startedBefore(ctx context.Context, user string, id call.RequestID) (*call.Record, error) {
	dd.mu.Lock()
	r, err := dd.executedLocked(user, id)
	dd.mu.Unlock()
	if r != nil || err != nil {
		return r, err
	}
	var stored []call.Record
	var taken bool
	ask := func() { r, taken, err = dd.executed(ctx, repeat{user, id, true}) }
	together(ask, func() { // While the database is away, calls ring all the same.
		q := store.Query{User: user, Key: id.Key(), Limit: keyedCalls, Since: dd.clock.Now().Add(-keepKeys)}
		if found, err := dd.db.try(ctx, &store.Request{Calls: &q}); err == nil {
			stored = found.Calls
		}
	})
	for until := time.Now().Add(decideTimeout); r == nil && err == nil; ask() {
		for i := range stored {
			if done, err := stored[i].Executed(id); dd.clock.Now().Sub(stored[i].StartedAt) < keepKeys && (done || err != nil) {
				if err != nil {
					return nil, refusalOf(err)
				}
				return dd.replicas.latestOf(ctx, &stored[i])
			}
		}
		switch {
		case !taken:
			return nil, nil
		case !wait.For(ctx, decideRetry) || time.Now().After(until):
			return nil, errInProgress
		}
	}
	return r, err
}

func (dd *deduplicator) forgetReservationsLocked() {
	now := time.Now()
	maps.DeleteFunc(dd.reserved, func(_ string, r reservation) bool { return now.After(r.until) })
}
