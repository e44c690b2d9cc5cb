package api

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/report"
)

// This file reads the requests for timelines and writes their answers. Package report makes them.

const (
	sessionsRoute = "/v1/sessions"
	reportRoute   = sessionsRoute + "/report"
	overviewRoute = sessionsRoute + "/overview"
	sessionRoute  = sessionsRoute + "/{id}"
)

// requireSessionAccess restricts a handler to those who have a role in the project, because timelines say who talked with whom. The
// exception is the default project of a node for development, which shows anybody its rooms and also lets anybody into them.
func (a *API) requireSessionAccess(h projectHandler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c, name := a.sessionReader(r)
		if c.role == stranger && a.isOpen() && name == mesh.DefaultProject.String() && !hasProjectToken(r) {
			h(w, r, mesh.DefaultProject)
		} else if a.authorize(w, r, c, support) {
			if id, ok := a.findProject(w, c, name); ok {
				h(w, r, id)
			}
		}
	}
}

// sessionReader returns who asks for sessions, and the ID of the project as the request has it. Without ?project= that is an administrator's own, or
// else the default one.
func (a *API) sessionReader(r *http.Request) (c caller, name string) {
	c = a.callerOf(r)
	return c, cmp.Or(r.URL.Query().Get("project"), c.project.String())
}

func (a *API) listSessions(w http.ResponseWriter, r *http.Request, in mesh.Project) {
	params := r.URL.Query()
	q, ok := parseSessionQuery(w, in, params, "room", "user", "call")
	if !ok {
		return
	}
	if q.Limit, ok = parseCount(params.Get("limit"), report.DefaultLimit, report.MaxLimit); !ok {
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "limit is not a number from 1 to 200", "for more sessions, pass the answer's next as after"))
		return
	}
	if after := params.Get("after"); after != "" {
		var err error
		if q.After, err = report.ParseCursor(after); err != nil {
			httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "after is not the cursor of a page", "pass next of the previous answer as it is, or leave it out for the first page"))
			return
		}
	}
	bad, err := strconv.ParseBool(cmp.Or(params.Get("bad"), "false"))
	if err != nil {
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "bad is not true or false", "write bad=true for bad sessions alone, or leave it out for all"))
		return
	}
	filter := report.Filter{Bad: bad, Search: params.Get("search")}
	if filter.Search != "" && !isName(filter.Search) {
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "search is not a part of a name", "a name has at most 256 bytes of UTF-8"))
		return
	}
	list, err := a.sessions.List(r.Context(), in, q, filter)
	if err == nil {
		list.NotStored = a.notStored(in)
		noteFound(r, len(list.Sessions))
	}
	a.writeSessions(w, list, err)
}

func (a *API) notStored(in mesh.Project) string {
	if a.deps.SessionsNotStored == nil {
		return ""
	}
	return a.deps.SessionsNotStored(&a.deps.Projects.Current().Of(in).Settings)
}

func (a *API) reportRoom(w http.ResponseWriter, r *http.Request, in mesh.Project) {
	q, ok := parseSessionQuery(w, in, r.URL.Query(), "room", "call")
	if !ok {
		return
	}
	if (q.Room == "") == (q.Call == "") {
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "a report is of one room or one call", "give either room or call; GET /v1/sessions?user=… finds those of a person"))
		return
	}
	at, ok := parseTime(w, r.URL.Query(), "at")
	if !ok {
		return
	}
	if !at.IsZero() && q.Period != (session.Period{}) {
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "at cannot be given with from or to", "give at for a whole meeting, or from and to for a part of it"))
		return
	}
	room, err := a.sessions.Room(r.Context(), in, q, at, time.Now().UTC().Truncate(time.Millisecond))
	if err == nil {
		room.NotStored = a.notStored(in)
		noteFound(r, len(room.Sessions))
	}
	a.writeSessions(w, room, err)
}

// findSession serves one session. If the operator names no project, the request goes on as if it named the session's, also in the audit log.
func (a *API) findSession(w http.ResponseWriter, r *http.Request) {
	show, params, id := a.showSession, r.URL.Query(), r.PathValue("id")
	if all := a.projectIDs(); len(all) > 1 && params.Get("project") == "" && isName(id) && a.callerOf(r).seesAll() {
		if in, err := a.sessions.Locate(r.Context(), all, mesh.ParticipantID(id)); err != nil {
			show = func(w http.ResponseWriter, _ *http.Request, _ mesh.Project) { a.writeSessions(w, nil, err) }
		} else {
			params.Set("project", in.String())
			r = r.Clone(r.Context())
			r.URL.RawQuery = params.Encode()
		}
	}
	a.auditedSessions(show)(w, r)
}

// projectIDs returns the projects that can have sessions, the default one first.
func (a *API) projectIDs() (all []mesh.Project) {
	for _, p := range a.deps.Projects.Current().All() {
		if !p.State.Gone() {
			all = append(all, p.ID)
		}
	}
	return all
}

func (a *API) showSession(w http.ResponseWriter, r *http.Request, in mesh.Project) {
	q, ok := parseSessionQuery(w, in, r.URL.Query())
	if !ok {
		return
	}
	id := r.PathValue("id")
	if !isName(id) {
		a.writeSessions(w, nil, report.ErrNoSession)
		return
	}
	detail, err := a.sessions.Session(r.Context(), in, mesh.ParticipantID(id), q.Period)
	if err == nil {
		detail.Project = string(in)
		noteFound(r, 1)
	}
	a.writeSessions(w, detail, err)
}

// allProjects stands for them in ?project=.
const allProjects = "-"

func (a *API) sessionOverview(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("project") != allProjects {
		a.requireSessionAccess(func(w http.ResponseWriter, r *http.Request, in mesh.Project) { a.writeOverview(w, r, in.String(), in) })(w, r)
		return
	}
	c, needed := a.callerOf(r), operator
	if c.seesAll() {
		needed = support
	}
	if a.authorize(w, r, c, needed) {
		a.writeOverview(w, r, allProjects, a.projectIDs()...)
	}
}

func (a *API) writeOverview(w http.ResponseWriter, r *http.Request, name string, of ...mesh.Project) {
	hours, ok := parseCount(r.URL.Query().Get("hours"), 24, report.MaxHours)
	if !ok {
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "hours is not a number from 1 to 2160", "write hours=24 for a day, or hours=168 for a week"))
		return
	}
	overview, err := a.sessions.OverviewOf(r.Context(), of, time.Duration(hours)*time.Hour, time.Now().UTC().Truncate(time.Millisecond))
	if err == nil {
		overview.Project = name
	}
	a.writeSessions(w, overview, err)
}

func (a *API) writeSessions(w http.ResponseWriter, answer any, err error) {
	switch {
	case err == nil:
		httpapi.WriteJSON(w, http.StatusOK, answer)
	case errors.Is(err, report.ErrNoSession):
		httpapi.JSON.Write(w, httpapi.New(http.StatusNotFound, "no such session", "it may have expired, or is not stored yet; GET /v1/sessions lists the sessions"))
	case errors.Is(err, session.ErrOff):
		httpapi.JSON.Write(w, httpapi.New(http.StatusConflict, "this node keeps no timelines of sessions", "set sessions.store to true in the configuration of all nodes"))
	case errors.Is(err, report.ErrBusy):
		w.Header().Set("Retry-After", "1")
		httpapi.JSON.Write(w, httpapi.New(http.StatusTooManyRequests, "this node is making too many reports", "try again in a second, or ask another node"))
	default:
		if a.sessionProblems.IsNew(err.Error()) {
			a.log.Warn("timelines cannot be read", "err", err)
		}
		w.Header().Set("Retry-After", "1")
		httpapi.JSON.Write(w, httpapi.New(http.StatusServiceUnavailable, "the database did not give the timelines",
			"try again, or for a shorter time; the node's log says whether the database is away"))
	}
}

// parseSessionQuery reads from, to, and those of room, user and call that the route takes. If one is invalid, it sends the error and returns false.
func parseSessionQuery(w http.ResponseWriter, in mesh.Project, params url.Values, filters ...string) (q session.Query, ok bool) {
	var room string
	into := map[string]*string{"room": &room, "user": &q.Person, "call": &q.Call}
	for _, name := range filters {
		if *into[name] = params.Get(name); *into[name] != "" && !isName(*into[name]) {
			httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, name+" is not a name", "a name has at most 256 bytes of UTF-8"))
			return q, false
		}
	}
	q.Room = in.Room(room)
	if q.From, ok = parseTime(w, params, "from"); !ok {
		return q, false
	}
	if q.To, ok = parseTime(w, params, "to"); !ok {
		return q, false
	}
	if !q.To.IsZero() && q.From.After(q.To) {
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "from is after to", "swap them, and check their time zones"))
		return q, false
	}
	return q, true
}

func isName(text string) bool {
	_, err := mesh.ParseIdentity(text)
	return err == nil
}

// parseTime reads a time to the millisecond, as times are stored. It is zero if the parameter is absent. If that is invalid, parseTime sends the error
// and returns false.
func parseTime(w http.ResponseWriter, params url.Values, name string) (time.Time, bool) {
	text := strings.ReplaceAll(params.Get(name), " ", "+") // The plus sign of a zone is often not escaped.
	if text == "" {
		return time.Time{}, true
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil || t.Year() < 1970 || t.Year() > 2999 {
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, name+" is not a time in RFC 3339 from 1970 to 2999", "write it as 2026-03-01T14:02:00Z or 2026-03-01T15:02:00+01:00"))
		return t, false
	}
	return t.UTC().Truncate(time.Millisecond), true
}

// parseCount returns a number from 1 to most. No text is the number usual.
func parseCount(text string, usual, most int) (int, bool) {
	if text == "" {
		return usual, true
	}
	n, err := strconv.Atoi(text)
	return n, err == nil && n >= 1 && n <= most
}
