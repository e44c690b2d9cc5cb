package api

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file shows a project's administrators what an API key of theirs could find out, and lets them remove a participant.

const (
	participantsRoute      = projectRoute + "/participants"
	projectRecordingsRoute = projectRoute + "/recordings"

	maxDeliveries = 50
)

// Activity is what nodes have lately done for a project.
type Activity struct {
	KeysUsed   map[string]time.Time `json:"keys_used"`  // when a token of each API key was last accepted, to the minute
	Deliveries []Delivery           `json:"deliveries"` // newest first
	Waiting    int                  `json:"waiting"`    // webhook events that are not delivered yet
	Missing    []mesh.Missing       `json:"missing,omitempty"`
}

// Delivery is the latest attempt to deliver a webhook event.
type Delivery struct {
	Time     time.Time   `json:"time"`
	Node     mesh.NodeID `json:"node"`
	ID       string      `json:"id"`
	Event    string      `json:"event"`
	Receiver string      `json:"receiver"` // the host of its URL
	Attempts int         `json:"attempts"`
	Problem  string      `json:"problem,omitempty"` // empty if the receiver has taken it
}

func (a *API) activityRoutes(handle router) {
	get := []string{http.MethodGet, http.MethodHead}
	if a.deps.Activity != nil {
		handle(projectRoute+"/activity", "projects", get, false, a.answering("", administrator, http.StatusOK, a.inProject(a.showActivity)))
	}
	if a.deps.Rooms == nil {
		return
	}
	handle(projectRecordingsRoute, "projects", get, false, a.answering(audit.RecordingRead, administrator, http.StatusOK, a.inProject(a.listProjectRecordings)))
	handle(participantsRoute, "projects", []string{http.MethodGet, http.MethodHead, http.MethodDelete}, false, byMethod(map[string]http.HandlerFunc{
		http.MethodGet:    a.answering(audit.ParticipantRead, administrator, http.StatusOK, a.inProject(a.listRoomParticipants)),
		http.MethodDelete: a.answering(audit.ParticipantRemove, administrator, http.StatusNoContent, a.inProject(a.removeRoomParticipant)),
	}))
}

func (a *API) showActivity(c *consoleRequest, id mesh.Project) (any, error) {
	parts, missing := a.deps.Activity(c.Context(), id)
	all := Activity{KeysUsed: map[string]time.Time{}, Deliveries: []Delivery{}, Missing: missing}
	for _, part := range parts {
		for key, at := range part.KeysUsed {
			if at.After(all.KeysUsed[key]) {
				all.KeysUsed[key] = at
			}
		}
		all.Deliveries = append(all.Deliveries, part.Deliveries...)
		all.Waiting += part.Waiting
	}
	slices.SortStableFunc(all.Deliveries, func(a, b Delivery) int { return b.Time.Compare(a.Time) })
	all.Deliveries = all.Deliveries[:min(len(all.Deliveries), maxDeliveries)]
	return all, nil
}

// listProjectRecordings answers as GET /v1/recordings does to a backend. The project's first key signs the links.
func (a *API) listProjectRecordings(c *consoleRequest, id mesh.Project) (any, error) {
	c.entry.Object = audit.Project(id.String())
	recordings, err := recordingsOf(a.deps.Rooms, id)
	if err != nil {
		return nil, err
	}
	_, body, err := a.listForBackend(&participantCall{Request: c.Request, claims: &token.Claims{Project: id}, recordings: recordings})
	return body, err
}

func (a *API) listRoomParticipants(c *consoleRequest, id mesh.Project) (any, error) {
	room, err := id.ParseRoom(c.URL.Query().Get("room"))
	if err != nil {
		return nil, invalidRequest(err.Error(), "name an open room in the parameter room")
	}
	c.entry.Object = audit.Room(room.Local())
	all, err := a.deps.Rooms.ListParticipants(c.Context(), room)
	type person struct {
		Identity mesh.Identity `json:"identity"`
		Name     string        `json:"name,omitempty"`
		Region   mesh.Region   `json:"region"`
	}
	people := []person{}
	for i := range all {
		people = append(people, person{all[i].Identity, all[i].Name, all[i].Region})
	}
	slices.SortFunc(people, func(a, b person) int { return cmp.Compare(a.Identity, b.Identity) })
	return map[string][]person{"participants": people}, err
}

func (a *API) removeRoomParticipant(c *consoleRequest, id mesh.Project) (any, error) {
	asked := &livekit.RoomParticipantIdentity{Room: c.URL.Query().Get("room"), Identity: c.URL.Query().Get("identity")}
	c.entry.Object = audit.Participant(asked.Room, asked.Identity)
	_, err := removeParticipant(c.Context(), a.deps.Rooms, id, asked)
	return nil, err
}
