package node

import (
	"encoding/json"
	"log/slog"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/webhook"
)

// callWebhooks queues the milestones of calls. A call's events have a queue of their own, because they do not come from the owner of its room.
type callWebhooks struct {
	webhooks *webhook.Webhooks
	log      *slog.Logger
	project  mesh.Project
}

var _ calls.Webhooks = callWebhooks{}

// Add implements calls.Webhooks.
func (w callWebhooks) Add(c *call.Call, m call.Milestone, epoch uint32) {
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
func (w callWebhooks) Safe(id string, m call.Milestone) bool {
	e := api.CallEvent{Name: m.Name, Call: id}
	return w.webhooks.Safe(w.project.Room(id), e.ID())
}
