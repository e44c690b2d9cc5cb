package calls

import (
	"slices"

	"github.com/meridian-sfu/meridian/calls/call"
)

// This file tells the backend how calls go on. The node of a call queues each milestone, and notes in the call when the event would outlive it. Its
// successor queues the milestones that lack this note.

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

// queueMilestonesLocked queues the events of a call that are neither safe nor queued here.
func (s *Service) queueMilestonesLocked(e *entry) {
	if s.deps.Webhooks == nil {
		return
	}
	// The backend hears of no beginning while the loss of this node would leave it without an end.
	if len(e.queued) == 0 && e.record.State != call.Ended && (e.starting || s.isolated()) {
		return
	}
	for _, m := range e.record.Milestones() {
		if !slices.Contains(e.safe, m.Name) && !slices.Contains(e.queued, m.Name) {
			e.queued = append(e.queued, m.Name)
			s.deps.Webhooks.Add(e.record.WithoutKeys().ForBackend(), m, e.record.Epoch)
		}
	}
}

// noteStarted queues the events that have waited for the first copy of a call.
func (s *Service) noteStarted(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.calls[id]; e != nil {
		if e.starting = false; e.node() == s.self {
			s.queueMilestonesLocked(e)
		}
	}
}

// awaitsWebhookLocked reports whether the end of a call may not be stored yet. A node that finds an end in the database takes its event for safe.
func (s *Service) awaitsWebhookLocked(e *entry) bool {
	return e.record.State == call.Ended && s.unsure[e.record.ID] != nil && s.redundant()
}

// secureMilestonesLocked notes in the calls of this node which events have become safe.
func (s *Service) secureMilestonesLocked() {
	for id, e := range s.unsure {
		if e.node() != s.self {
			delete(s.unsure, id)
			continue
		}
		s.queueMilestonesLocked(e) // They may be from before a restart.
		for _, m := range e.record.Milestones() {
			if !slices.Contains(e.safe, m.Name) && slices.Contains(e.queued, m.Name) && s.deps.Webhooks.Safe(id, m) {
				e.safe = withAll(e.safe, []string{m.Name})
			}
		}
		if s.reviseLocked(e); allSafe(&e.record.Call, e.safe) {
			delete(s.unsure, id)
			s.journal.writer.Wake()
		}
	}
}
