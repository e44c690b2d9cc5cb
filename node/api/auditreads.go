package api

import (
	"context"
	"net/http"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file has the audit log's lines for those who read recordings, participants and stream keys.

// actorLink is the actor of a request that has nothing but a link.
const actorLink = "link"

// audit writes an entry, unless it repeats a recent read.
func (a *API) audit(e *audit.Entry) {
	if !audit.IsRead(e.Action) || a.isNewRead(e) {
		a.deps.Audit(*e)
	}
}

type actorKey struct{}

// actorOf returns the actor of a request to the server API.
func actorOf(ctx context.Context) string {
	actor, _ := ctx.Value(actorKey{}).(string)
	return actor
}

// auditRecordings names what a list of recordings is filtered by.
func auditRecordings(room, id string) (object string) {
	switch {
	case id != "":
		return audit.Recording(room, id)
	case room != "":
		return audit.Room(room)
	}
	return "recordings"
}

func auditEgressList(m *livekit.ListEgressRequest) (object, change string) {
	return auditRecordings(m.GetRoomName(), m.GetEgressId()), ""
}

func auditParticipant(m *livekit.RoomParticipantIdentity) (object, change string) {
	return audit.Participant(m.GetRoom(), m.GetIdentity()), ""
}

func auditIngressList(m *livekit.ListIngressRequest) (object, change string) {
	switch {
	case m.GetIngressId() != "":
		return audit.Ingress(m.GetIngressId()), ""
	case m.GetRoomName() != "":
		return audit.Room(m.GetRoomName()), ""
	}
	return "ingresses", ""
}

// downloadEntry returns the entry of a request for a file of the recording in its path.
func (a *API) downloadEntry(w http.ResponseWriter, r *http.Request) audit.Entry {
	e := a.auditEntry(w, r)
	e.Action, e.Object, e.Outcome = audit.RecordingDownload, audit.Recording("", r.PathValue("id")), audit.OK
	return e
}

// auditStatus records that an operator has got participants from the status. Where that is open, nobody is known.
func (a *API) auditStatus(w http.ResponseWriter, r *http.Request, in mesh.Project, object string) {
	if actor := a.callerOf(r).actor; actor != "" {
		e := a.auditEntry(w, r)
		e.Project, e.Actor, e.Action, e.Object, e.Outcome = in, actor, audit.ParticipantRead, object, audit.OK
		a.audit(&e)
	}
}
