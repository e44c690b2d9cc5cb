package api

import (
	"net/http"

	"github.com/meridian-sfu/meridian/internal/httpapi"
)

// The states of a Finding.
const (
	FindingOK      = "ok"
	FindingWarning = "warning"
	FindingProblem = "problem"
)

// CheckReachability is Finding.Check of the check whether clients can reach the node. Programs know it by this value.
const CheckReachability = "doors"

// Finding is the result of one check for 'meridian doctor'.
type Finding struct {
	Check string `json:"check"` // subject, such as "clock"
	State string `json:"state"` // FindingOK, FindingWarning or FindingProblem
	Text  string `json:"text"`  // explanation for operators, with the solution
}

// Examination is the answer of GET /v1/examine.
type Examination struct {
	Findings []Finding `json:"findings"`
}

// examine runs the node's checks of its connections to clients and other nodes.
func (a *API) examine(w http.ResponseWriter, r *http.Request) {
	httpapi.WriteJSON(w, http.StatusOK, Examination{Findings: a.deps.Examine(r.Context())})
}
