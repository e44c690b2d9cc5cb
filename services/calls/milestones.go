package calls

import (
	"slices"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

// This file tells the backend how calls go on. The node of a call queues each milestone, and notes in the call when the event would outlive it. Its
// successor queues the milestones that lack this note.

// webhookOutbox queues the milestones of calls until their events are safe.
type webhookOutbox struct {
	*scope
	sink     Webhooks // nil unless the mesh has receivers
	board    *board
	replicas *replicator
	history  *historyWriter
}

func newWebhookOutbox(sc *scope, sink Webhooks, b *board, rp *replicator, hw *historyWriter) *webhookOutbox {
	return &webhookOutbox{scope: sc, sink: sink, board: b, replicas: rp, history: hw}
}

// Webhooks takes the milestones of calls for the application. Its methods must neither block nor use the service.
type Webhooks interface {
	// Add queues an event. A node that takes a call over has a higher epoch.
	Add(c *call.Call, m call.Milestone, epoch uint32)
	// Safe reports whether an event that was added is delivered, or is also kept by another node.
	Safe(callID string, m call.Milestone) bool
}

func allSafe(c *call.Call, safe []string) bool {
	return len(knownMilestones(c, safe)) == len(c.Milestones())
}

// knownMilestones returns those of some names that are milestones of a call.
func knownMilestones(c *call.Call, names []string) (known []string) {
	if len(names) == 0 {
		return nil
	}
	for _, m := range c.Milestones() {
		if slices.Contains(names, m.Name) {
			known = append(known, m.Name)
		}
	}
	return known
}

func (d *Deps) sendsWebhooks() bool {
	return d.Webhooks != nil && (d.WebhooksIdle == nil || !d.WebhooksIdle())
}

// queueMilestonesLocked queues the events of a call that are neither safe nor queued here.
func (wo *webhookOutbox) queueMilestonesLocked(e *entry) {
	if !wo.sendsWebhooks() {
		return
	}
	// The backend hears of no beginning while the loss of this node would leave it without an end.
	if len(e.queued) == 0 && e.record.State != call.Ended && (e.starting || wo.isolated()) {
		return
	}
	for _, m := range e.record.Milestones() {
		if !slices.Contains(e.safe, m.Name) && !slices.Contains(e.queued, m.Name) {
			e.queued = append(e.queued, m.Name)
			wo.sink.Add(e.record.WithoutKeys().ForBackend(), m, e.record.Epoch)
		}
	}
}

// noteStarted queues the events that have waited for the first copy of a call.
func (wo *webhookOutbox) noteStarted(id string) {
	wo.mu.Lock()
	defer wo.mu.Unlock()
	if e := wo.board.calls[id]; e != nil {
		if e.starting = false; e.node() == wo.self {
			wo.queueMilestonesLocked(e)
		}
	}
}

// secureMilestonesLocked notes in the calls of this node which events have become safe.
func (wo *webhookOutbox) secureMilestonesLocked() {
	for id, e := range wo.board.unsure {
		if e.node() != wo.self {
			delete(wo.board.unsure, id)
			continue
		}
		wo.queueMilestonesLocked(e) // They may be from before a restart.
		for _, m := range e.record.Milestones() {
			if !slices.Contains(e.safe, m.Name) && slices.Contains(e.queued, m.Name) && wo.sink.Safe(id, m) {
				e.safe = withAll(e.safe, []string{m.Name})
			}
		}
		if wo.replicas.reviseLocked(e); allSafe(&e.record.Call, e.safe) {
			delete(wo.board.unsure, id)
			wo.history.writer.Wake()
		}
	}
}
