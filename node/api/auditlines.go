package api

import (
	"errors"
	"net/http"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// readAudit serves GET /v1/audit.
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
	page, err := a.deps.ReadAudit(c.Context(), q)
	if errors.Is(err, audit.ErrNoTable) {
		return nil, httpapi.New(http.StatusServiceUnavailable, err.Error(),
			"finish the upgrade: the nodes keep their lines")
	} else if err != nil {
		a.log.Warn("the audit log cannot be read", "err", err)
		return nil, httpapi.New(http.StatusServiceUnavailable, "the database with the audit log does not answer",
			"try again: the nodes keep their lines, and the node's log has the cause")
	}
	page.Lines = orEmpty(page.Lines)
	return page, nil
}
