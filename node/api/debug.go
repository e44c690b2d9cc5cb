package api

import (
	"net/http"
	"slices"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
)

func (a *API) healthz(w http.ResponseWriter, _ *http.Request) {
	httpapi.WriteJSON(w, http.StatusOK, map[string]string{"status": "ok"})
}

// readiness is the answer of GET /readyz.
type readiness struct {
	Ready    bool     `json:"ready"`
	Reasons  []string `json:"reasons,omitempty"`  // why the node is not ready
	Warnings []string `json:"warnings,omitempty"` // problems that need an operator although the node works
	Rollout  string   `json:"rollout,omitempty"`
}

func (a *API) readyz(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Timing-Allow-Origin", "*") // W3C Resource Timing: pages may time the request apart from its handshakes
	reasons := a.deps.Ready()
	status := http.StatusOK
	if len(reasons) > 0 {
		status = http.StatusServiceUnavailable
		w.Header().Set("Retry-After", "1")
	}
	answer := readiness{Ready: len(reasons) == 0, Reasons: reasons}
	if a.deps.Warnings != nil {
		answer.Warnings = a.deps.Warnings()
	}
	if a.deps.Rollout != nil && r.URL.Query().Has("rollout") {
		answer.Rollout = a.deps.Rollout()
	}
	httpapi.WriteJSON(w, status, answer)
}

func (a *API) status(w http.ResponseWriter, r *http.Request) {
	id, ok := a.viewedProject(w, r)
	if !ok {
		return
	}
	s, filter := a.deps.Status(r.Context()), roomFilter{r.URL.Query().Get("project") != "", id}
	// Scripts iterate over these lists, so they must not be null in JSON.
	s.Nodes, s.Links, s.Rooms = orEmpty(s.Nodes), localizeLinks(s.Links, filter), localize(s.Rooms, filter)
	s.Ownership.Voters = orEmpty(s.Ownership.Voters)
	for _, room := range s.Rooms {
		for i := range room.Participants {
			room.Participants[i].Reception = nil // too long for all rooms; /debug/rooms has it
		}
	}
	if slices.ContainsFunc(s.Rooms, func(room RoomStatus) bool { return len(room.Participants) > 0 }) {
		a.auditStatus(w, r, id, "rooms")
	}
	httpapi.WriteJSON(w, http.StatusOK, s)
}

func (a *API) room(w http.ResponseWriter, r *http.Request) {
	id, ok := a.viewedProject(w, r)
	if !ok {
		return
	}
	name, err := id.ParseRoom(r.PathValue("name"))
	if err != nil {
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, err.Error(), "request /debug/rooms/{name}; GET /v1/status lists the rooms"))
		return
	}
	s := a.deps.Status(r.Context())
	s.Links = localizeLinks(s.Links, roomFilter{true, id})
	for _, room := range localize(s.Rooms, roomFilter{true, id}) {
		if string(room.Name) != name.Local() {
			continue
		}
		detail := RoomDetail{Node: s.Node, Room: room, Links: []LinkStatus{}}
		for _, l := range s.Links {
			var flows []FlowStatus
			for _, f := range l.Flows {
				if f.Room == room.Name {
					flows = append(flows, f)
				}
			}
			if l.Flows = flows; len(flows) > 0 {
				detail.Links = append(detail.Links, l)
			}
		}
		a.auditStatus(w, r, id, audit.Room(name.Local()))
		httpapi.WriteJSON(w, http.StatusOK, detail)
		return
	}
	httpapi.JSON.Write(w, httpapi.New(http.StatusNotFound, "this node does not know the room", "request this from the room's owner: GET /v1/status shows it on any node with participants in the room"))
}

func orEmpty[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}
