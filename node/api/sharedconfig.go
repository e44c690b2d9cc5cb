package api

import (
	"io"
	"net/http"

	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
)

// SharedChange is the answer of POST /v1/config.
type SharedChange struct {
	Version uint64         `json:"version"`
	Nodes   []SharedResult `json:"nodes"`
}

// SharedResult is what a node has made of a version of the shared configuration.
type SharedResult struct {
	Reloaded
	Overridden  []string `json:"overridden,omitempty"`  // by its own file or variables
	Ignored     bool     `json:"ignored,omitempty"`     // it has no mesh.shared_key_file
	Unreachable bool     `json:"unreachable,omitempty"` // it gets the version from Raft later
	Error       string   `json:"error,omitempty"`
}

func auditShared(*http.Request) (action, object, change string) {
	return audit.ConfigChange, "shared-configuration", ""
}

func (a *API) changeShared(w http.ResponseWriter, r *http.Request) {
	sealed, _ := io.ReadAll(io.LimitReader(r.Body, 2*sharedconfig.MaxBytes)) // A part of it does not decrypt.
	result, refusal := a.deps.ChangeShared(r.Context(), sealed)
	if refusal != nil {
		httpapi.JSON.Write(w, refusal)
		return
	}
	httpapi.WriteJSON(w, http.StatusOK, result)
}
