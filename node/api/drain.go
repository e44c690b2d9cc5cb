package api

import (
	"net/http"
	"time"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Drainer moves all clients of a node to other nodes.
type Drainer struct {
	// Start begins to move the clients, and returns at once. Within the given time it asks all of them to move.
	Start func(within time.Duration)
	// Stop accepts clients again.
	Stop func()
	// Status returns the progress.
	Status func() DrainStatus
	// Within is the default time.
	Within time.Duration
}

// DrainStatus is the answer of GET, POST and DELETE /v1/drain.
type DrainStatus struct {
	Node         mesh.NodeID `json:"node"`
	Draining     bool        `json:"draining"`
	Since        time.Time   `json:"since,omitzero"`
	Deadline     time.Time   `json:"deadline,omitzero"`
	Participants int         `json:"participants"` // connected to this node, including those that were asked to move and have not joined another node yet
	Asked        int         `json:"asked"`        // asked to move since the drain began
	PassedOn     int         `json:"passed_on"`    // still connected to this node, which forwards their signalling to other nodes
	Refuges      int         `json:"refuges"`      // nodes that can take over clients
	// Warning names the data that only this node has, and that a drain does not move.
	Warning string `json:"warning,omitempty"`
}

// Empty reports whether the node has no clients any more.
func (s DrainStatus) Empty() bool { return s.Participants == 0 && s.PassedOn == 0 }

const maxDrain = 24 * time.Hour

// auditDrain describes a request for the audit log.
func (a *API) auditDrain(r *http.Request) (action, object, change string) {
	object = "node/" + string(a.deps.Drain.Status().Node)
	switch r.Method {
	case http.MethodPost:
		if within := r.URL.Query().Get("within"); within != "" {
			change = "within=" + within
		}
		return audit.NodeDrain, object, change
	case http.MethodDelete:
		return audit.NodeUndrain, object, ""
	}
	return "", "", ""
}

// drain serves GET (progress), POST (start, with an optional ?within=2m) and DELETE (stop).
func (a *API) drain(w http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodPost:
		within := a.deps.Drain.Within
		if s := r.URL.Query().Get("within"); s != "" {
			d, err := time.ParseDuration(s)
			if err != nil || d < 0 || d > maxDrain {
				httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "within is not a duration from 0s to 24h", "write it as 30s or 5m"))
				return
			}
			within = d
		}
		a.deps.Drain.Start(within)
	case http.MethodDelete:
		a.deps.Drain.Stop()
	}
	httpapi.WriteJSON(w, http.StatusOK, a.deps.Drain.Status())
}
