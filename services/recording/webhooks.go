package recording

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// maxWebhooks limits the receivers of one request.
const maxWebhooks = 8

// Webhook is a receiver that a request names for the events of its recording. Its URL may be secret.
type Webhook struct {
	URL    string
	Key    string   `json:",omitempty"` // the API key that signs; "": the project's for webhooks
	Events []string // the names of those that it gets
}

// checkWebhooks returns an error that wraps ErrInvalid if the mesh would not send events to a receiver of the request.
func (s *Service) checkWebhooks(q *Request) error {
	if len(q.Webhooks) > maxWebhooks {
		return fail(ErrInvalid, "webhooks: at most %d are possible: let one receiver pass the events on", maxWebhooks)
	}
	for i, w := range q.Webhooks {
		if s.deps.CheckWebhook == nil {
			return fail(ErrInvalid, "webhooks: this server sends none: leave them out")
		}
		if err := s.deps.CheckWebhook(q.Room.Project(), w); err != nil {
			return fail(ErrInvalid, "webhooks[%d]: %v", i, err)
		}
	}
	return nil
}

// unannouncedStart returns the first state of a recording if a leg has to announce it: the first leg, or one whose predecessor has failed so soon
// that its announcement may be lost.
func (r Recording) unannouncedStart() []*Recording {
	switch {
	case r.Request.Kind.rule(), r.Leg > 1 && (r.Handover || r.SeenAt.IsZero() || r.SeenAt.Sub(r.CreatedAt) > announcedAfter):
		return nil
	case r.Leg > 1:
		r.Leg, r.Version, r.State, r.UpdatedAt, r.StartedAt, r.StoppedAt = 1, 0, Starting, r.CreatedAt, time.Time{}, time.Time{}
	}
	return []*Recording{&r}
}

// announceStart releases the job's announcements once other nodes have the recording and so can announce its end, or when the job ends.
// Media does not wait for it.
func (j *job) announceStart(ctx context.Context) {
	j.wg.Go(func() {
		for errors.Is(j.s.records.Commit(ctx, j.id), cluster.ErrNoQuorum) && ctx.Err() == nil {
			wait.For(ctx, watchInterval)
		}
		j.saving.Lock()
		defer j.saving.Unlock()
		held := j.held
		j.held = nil
		for _, r := range held {
			j.announce(r)
		}
	})
}

// announce passes a state to the node with the receivers of its request as its only secrets. A project that
// is gone is told nothing.
func (j *job) announce(r *Recording) {
	if j.held != nil {
		j.held = append(j.held, r)
		return
	}
	if j.s.gone(r) {
		return
	}
	out := r.withoutSecrets()
	out.Request.Webhooks = j.webhooks
	j.s.deps.Announce(out)
}
