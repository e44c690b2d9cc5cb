package api

import (
	"net/http"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Reloaded is the answer of POST /v1/reload. It has keys of the configuration, never their values.
type Reloaded struct {
	Node         mesh.NodeID `json:"node"`
	Applied      []string    `json:"applied"`       // changed by this reload
	NeedsRestart []string    `json:"needs_restart"` // changed since the start, and not in force
}

func auditReload(*http.Request) (action, object, change string) {
	return audit.NodeReload, "configuration", ""
}

func (a *API) reload(w http.ResponseWriter, _ *http.Request) {
	result, err := a.deps.Reload()
	if err != nil {
		httpapi.JSON.Write(w, httpapi.New(http.StatusConflict, err.Error(), "the node keeps its configuration"))
		return
	}
	httpapi.WriteJSON(w, http.StatusOK, result)
}
