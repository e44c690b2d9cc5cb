package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/webhook"
)

// This file finishes erasures from their tombstones in Raft: those that came while this node was down or cut off, or
// that failed here, and those that had to wait for the end of a recording. Only what is older than the erasure goes,
// because somebody else may have the ID by now.

const erasureInterval = 5 * time.Second

// eraser removes erased users from this node's files.
type eraser struct {
	log        *slog.Logger
	audit      *audit.Log
	calls      *calls.Service
	recordings *recording.Service
	webhooks   *webhook.Webhooks
}

// run runs until ctx ends. It keeps nothing on disk, and so goes through all tombstones after a start.
func (e *eraser) run(ctx context.Context) error {
	var (
		tombstones   calls.Tombstones
		digest, done uint64 // of the tombstones that are known, and of those that the files have got
		recording    bool   // A recording still has an erased user.
		logged       logonce.Latest
	)
	recordings := e.recordings.NewEraser()
	for wait.For(ctx, erasureInterval) {
		if now := e.calls.Tombstones(); now != tombstones {
			tombstones, digest = now, now.Digest()
		}
		if digest == 0 || digest == done && !recording && !recordings.Behind() {
			continue
		}
		var inFiles, inRecordings error
		if digest != done {
			if inFiles = e.eraseFromFiles(ctx, tombstones); inFiles == nil {
				done = digest
			}
		}
		recording, inRecordings = recordings.Erase(ctx, tombstones.ErasedAt)
		err := errors.Join(inFiles, inRecordings)
		if logged.IsNew(err) && ctx.Err() == nil {
			e.log.Warn("the erasure of a user is not finished on this node, and is tried again", "err", err)
		}
		if err != nil {
			wait.For(ctx, time.Minute)
		}
	}
	return nil
}

func (e *eraser) eraseFromFiles(ctx context.Context, tombstones calls.Tombstones) error {
	redactWebhooks(e.webhooks, func(p mesh.Project, user string, happened time.Time) bool {
		return happened.Before(tombstones.ErasedAt(p, user))
	})
	_, inWebhooks := e.webhooks.EraseIn(ctx, mesh.DefaultProject, "") // It drops the delivered events of all projects.
	return errors.Join(e.audit.EraseEarlier(ctx, tombstones.ErasedAt), inWebhooks, e.calls.CompactPending(ctx))
}

// redactWebhooks takes users out of the events that wait. erased gets the time of the event.
func redactWebhooks(queue *webhook.Webhooks, erased func(p mesh.Project, user string, happened time.Time) bool) {
	queue.Redact(func(p mesh.Project, happened time.Time, body []byte) []byte {
		return api.RedactWebhook(body, func(user string) bool { return erased(p, user, happened) })
	})
}
