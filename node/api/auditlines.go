package api

import (
	"net/http"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file serves the latest lines of all nodes' audit logs.

// auditPage is the answer of GET /v1/audit.
type auditPage struct {
	Lines   []audit.Line   `json:"lines"`          // newest first
	Next    string         `json:"next,omitempty"` // the parameter before for the next page
	Missing []mesh.Missing `json:"missing,omitempty"`
}

func (a *API) readAudit(c *consoleRequest) (any, error) {
	params := c.URL.Query()
	q := audit.Query{Search: params.Get("search"), Before: params.Get("before")}
	var ok bool
	if q.Limit, ok = parseCount(params.Get("limit"), 100, audit.MaxLimit); !ok {
		return nil, httpapi.New(http.StatusBadRequest, "limit is not a number from 1 to 200", "for more lines, pass the answer's next as before")
	}
	if len(q.Search) > 256 || len(q.Before) > 256 {
		return nil, invalidRequest("search or before has more than 256 bytes", "search for a shorter text")
	}
	if name := params.Get("project"); name != "" {
		id, err := mesh.ParseProject(name)
		if err != nil {
			return nil, errNoProject
		}
		q.Project = &id
	}
	lines, missing := a.deps.ReadAudit(c.Context(), q)
	slices.SortFunc(lines, func(a, b audit.Line) int { return strings.Compare(b.Position(), a.Position()) })
	page := auditPage{Lines: orEmpty(lines), Missing: missing}
	if len(lines) >= q.Limit {
		page.Lines, page.Next = lines[:q.Limit], lines[q.Limit-1].Position()
	}
	return page, nil
}
