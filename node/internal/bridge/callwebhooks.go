package bridge

import (
	"encoding/json"
	"log/slog"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/webhook"
)

// CallWebhooks queues the milestones of calls. A call's events have a queue of their own, because they do not come
// from the owner of its room.
type CallWebhooks struct {
	webhooks *webhook.Webhooks
	project  mesh.Project
	log      *slog.Logger
}

// NewCallWebhooks creates the bridge.
func NewCallWebhooks(queue *webhook.Webhooks, id mesh.Project, log *slog.Logger) CallWebhooks {
	return CallWebhooks{webhooks: queue, project: id, log: log}
}

var _ calls.Webhooks = CallWebhooks{}

// Add implements calls.Webhooks.
func (w CallWebhooks) Add(c *call.Call, m call.Milestone, epoch uint32) {
	if !w.webhooks.Wanted(w.project) {
		return
	}
	text, _ := json.Marshal(c) // plain data
	e := api.CallEvent{Name: m.Name, Time: m.At, Call: c.ID, Room: c.Room, JSON: text}
	body, err := e.Webhook()
	if err != nil {
		w.log.Error("webhook event not sent", "room", w.project.Room(c.Room), "err", err)
		return
	}
	w.webhooks.Add(webhook.Event{ID: e.ID(), Name: m.Name, Room: w.project.Room(c.ID), Epoch: uint64(epoch), Body: body})
}

// Safe implements calls.Webhooks.
func (w CallWebhooks) Safe(id string, m call.Milestone) bool {
	e := api.CallEvent{Name: m.Name, Call: id}
	return w.webhooks.Safe(w.project.Room(id), e.ID())
}
