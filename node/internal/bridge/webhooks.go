package bridge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/sfu/directory"
)

// eventNames are the names of events in LiveKit's webhooks.
var eventNames = map[directory.EventType]string{
	directory.RoomStarted:       "room_started",
	directory.RoomFinished:      "room_finished",
	directory.ParticipantJoined: "participant_joined",
	directory.ParticipantLeft:   "participant_left",
	directory.ConnectionAborted: "participant_connection_aborted",
	directory.SourcePublished:   "track_published",
	directory.SourceUnpublished: "track_unpublished",
}

// Webhooks turns the events of rooms into webhooks.
type Webhooks struct {
	webhooks *webhook.Webhooks
	log      *slog.Logger
}

// NewWebhooks creates the bridge.
func NewWebhooks(queue *webhook.Webhooks, log *slog.Logger) *Webhooks {
	return &Webhooks{webhooks: queue, log: log}
}

// Send queues an event for the receivers.
func (w *Webhooks) Send(e directory.Event) {
	if !w.webhooks.Wanted(e.Room.Name.Project()) {
		return
	}
	event, err := webhookOf(e)
	var end webhook.Event
	if err == nil {
		end, err = endEventOf(e)
	}
	switch {
	case err != nil:
		w.log.Error("webhook event not sent", "room", e.Room.Name, "err", err)
	case end.ID == "":
		w.webhooks.Add(event)
	default:
		w.webhooks.Begin(event, end, webhook.Subject{Room: e.Room.ID, Participant: e.Participant.ID, Absences: e.Absences})
	}
}

func webhookOf(e directory.Event) (webhook.Event, error) {
	out := api.RoomEvent{
		Name: eventNames[e.Type], Time: e.Time, Absences: e.Absences,
		Room: api.RoomInfo{Room: e.Room, Participants: e.Participants, Publishers: e.Publishers},
	}
	if p := &e.Participant; p.ID != "" {
		p.Node = cmp.Or(p.FirstNode, p.Node) // The node is part of the event's ID, which a move must not change.
		out.Participant = p
	}
	if e.Source.ID != "" {
		out.Source = &e.Source
	}
	id, body, err := out.Webhook()
	return webhook.Event{
		ID: id, Name: out.Name, Room: e.Room.Name, Regions: e.Room.Regions, Epoch: e.Room.Epoch,
		Body: body,
	}, err
}

// endEventOf returns the event that ends what another begins, or a zero one. It lacks long metadata, because it is
// stored for each participant.
func endEventOf(e directory.Event) (webhook.Event, error) {
	const maxBytes = 4 << 10
	p := &e.Participant
	switch e.Type {
	case directory.RoomStarted:
		e.Type = directory.RoomFinished
	case directory.ParticipantJoined:
		e.Type, p.State, p.DisconnectReason, p.Sources = directory.ParticipantLeft, mesh.StateDisconnected,
			directory.ReasonConnectionTimeout, nil
	default:
		return webhook.Event{}, nil
	}
	e.Participants, e.Publishers = 0, 0
	if end, err := webhookOf(e); len(end.Body) <= maxBytes {
		return end, err
	}
	e.Room.Metadata, p.Metadata, p.Attributes = "", "", nil
	return webhookOf(e)
}

// EndEvents tells package webhook when to send a fallback end event, for a room or a participant whose node has
// failed.
type EndEvents struct {
	directory *directory.Directory
}

// NewEndEvents creates the bridge.
func NewEndEvents(dir *directory.Directory) *EndEvents {
	return &EndEvents{directory: dir}
}

// Ended is webhook.Deps.Ended. What the directory cannot tell now is asked again later.
func (e *EndEvents) Ended(
	ctx context.Context, room mesh.RoomName, subjects []webhook.Subject,
) map[webhook.Subject]bool {
	byRoom, ended := map[mesh.RoomID][]webhook.Subject{}, map[webhook.Subject]bool{}
	for _, s := range subjects {
		byRoom[s.Room] = append(byRoom[s.Room], s)
	}
	for id, subjects := range byRoom {
		var present map[mesh.ParticipantID]bool
		open, err := e.directory.IsOpen(ctx, room, id)
		if open && slices.ContainsFunc(subjects, func(s webhook.Subject) bool { return s.Participant != "" }) {
			present, err = e.directory.Attendance(ctx, room, id)
		}
		for _, s := range subjects {
			if err == nil && (!open || s.Participant != "" && !present[s.Participant]) {
				ended[s] = true
			}
		}
	}
	return ended
}

// Execute is webhook.Deps.Execute. It gives the event the present time.
func (e *EndEvents) Execute(ctx context.Context, room mesh.RoomName, of webhook.Subject, body []byte) ([]byte, error) {
	if of.Participant != "" {
		e.directory.NoteAbsent(ctx, room, of.Room, of.Participant, of.Absences)
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(body, &fields) != nil || fields == nil {
		return nil, errors.New("node: the webhook event is not a JSON object")
	}
	fields["createdAt"] = fmt.Appendf(nil, `"%d"`, time.Now().Unix())
	return json.Marshal(fields)
}
