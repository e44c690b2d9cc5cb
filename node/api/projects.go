package api

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file has the routes that show, create, change and delete projects.

const (
	projectsRoute = "/v1/projects"
	projectRoute  = projectsRoute + "/{id}"
)

// ProjectInfo is a project without its secrets.
type ProjectInfo struct {
	project.Project
	Keys     []ProjectKey `json:"keys"`
	Warnings []string     `json:"warnings,omitempty"` // about its settings, in the mesh as it is now
}

// ProjectKey is an API key. Only the answer that creates it has its secret.
type ProjectKey struct {
	project.Key
	Configured bool `json:"configured,omitempty"` // listed in the answering node's configuration files, and withdrawn there
}

// ProjectList is the answer of GET /v1/projects.
type ProjectList struct {
	Projects []ProjectInfo `json:"projects"`
	Operator bool          `json:"operator"` // The caller may change every project.
}

// ProjectAnswer is the answer of the routes of one project. Each route fills its own fields.
type ProjectAnswer struct {
	Project    *ProjectInfo `json:"project,omitempty"`
	Now        *ProjectNow  `json:"now,omitempty"` // absent if the node cannot tell
	Key        *ProjectKey  `json:"key,omitempty"`
	AdminToken string       `json:"admin_token,omitempty"`

	// Missing has the nodes that Now lacks. For a deleted project, it has those that may still have its data.
	Missing []mesh.Missing `json:"missing,omitempty"`
}

// ProjectNow is what a project uses at this moment in the whole mesh.
type ProjectNow struct {
	Participants int     `json:"participants"`
	Rooms        int     `json:"rooms"`
	Recordings   int     `json:"recordings"`
	Mbit         float64 `json:"mbit"` // a second
}

// projectRoom is an open room of a project.
type projectRoom struct {
	Name         string        `json:"name"`
	Participants uint32        `json:"participants"`
	Publishers   uint32        `json:"publishers"`
	Created      time.Time     `json:"created"`
	Regions      []mesh.Region `json:"regions"` // to which it is pinned
	Recording    bool          `json:"recording"`
}

// byMethod lets several handlers share a path. GET also serves HEAD.
func byMethod(handlers map[string]http.HandlerFunc) http.HandlerFunc {
	handlers[http.MethodHead] = handlers[http.MethodGet]
	return func(w http.ResponseWriter, r *http.Request) { handlers[r.Method](w, r) }
}

func (a *API) listProjects(w http.ResponseWriter, r *http.Request) {
	c := a.callerOf(r)
	if !a.authorize(w, r, c, administrator) {
		return
	}
	list := ProjectList{Projects: []ProjectInfo{}, Operator: c.role == operator}
	for _, p := range a.deps.Projects.Current().All() {
		if c.sees(p.ID) && p.State != project.Deleted {
			list.Projects = append(list.Projects, *a.projectInfo(p))
		}
	}
	httpapi.WriteJSON(w, http.StatusOK, list)
}

func (a *API) showProject(w http.ResponseWriter, r *http.Request, id mesh.Project) {
	p := a.deps.Projects.Current().Of(id)
	answer := ProjectAnswer{Project: a.projectInfo(p)}
	if a.deps.ProjectNow != nil {
		now, missing, err := a.deps.ProjectNow(r.Context(), id)
		if answer.Missing = missing; err == nil && !p.State.Gone() {
			answer.Now = &now
		}
	}
	httpapi.WriteJSON(w, http.StatusOK, answer)
}

func (a *API) listProjectRooms(w http.ResponseWriter, r *http.Request, id mesh.Project) {
	all, err := roomsOf(r.Context(), a.deps.Rooms, id, nil)
	if err != nil {
		w.Header().Set("Retry-After", "1")
		httpapi.JSON.Write(w, httpapi.New(http.StatusServiceUnavailable, "the owners of the rooms did not answer in time", "try again in a moment"))
		return
	}
	rooms := []projectRoom{}
	var missing []mesh.Missing
	for _, info := range all {
		owner := mesh.Missing{Node: info.Owner, Problem: "no answer in time"}
		if info.Unanswered && !slices.Contains(missing, owner) {
			missing = append(missing, owner)
		}
		rooms = append(rooms, projectRoom{
			Name: info.Name.Local(), Participants: info.Participants, Publishers: info.Publishers, Created: info.CreatedAt.UTC(),
			Regions: orEmpty(info.Regions.Regions()), Recording: info.Recording,
		})
	}
	slices.SortFunc(rooms, func(a, b projectRoom) int { return cmp.Compare(a.Name, b.Name) })
	httpapi.WriteJSON(w, http.StatusOK, struct {
		Rooms   []projectRoom  `json:"rooms"`
		Missing []mesh.Missing `json:"missing,omitempty"` // owners of rooms, whose figures may be too low
	}{rooms, missing})
}

func (a *API) projectInfo(p *project.Project) *ProjectInfo {
	info := &ProjectInfo{Project: *p.Public(), Keys: []ProjectKey{}}
	for _, key := range a.configuredKeys(p.ID) {
		info.Keys = append(info.Keys, ProjectKey{Key: project.Key{ID: key}, Configured: true})
	}
	for _, key := range info.Project.Keys {
		info.Keys = append(info.Keys, ProjectKey{Key: key})
	}
	if a.deps.ProjectWarnings != nil && !p.State.Gone() {
		info.Warnings = a.deps.ProjectWarnings(&p.Settings)
	}
	if !p.State.Gone() {
		info.Warnings = append(info.Warnings, mesh.CeilingWarnings("limits.", float64(p.Limits.SubscriberKbit), float64(p.Limits.PublisherKbit))...)
	}
	return info
}

// configuredKeys returns the API keys that a project has from the configuration files, sorted.
func (a *API) configuredKeys(id mesh.Project) []string {
	if id != mesh.DefaultProject {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.deps.Keys())), token.IsMade)
}

func (a *API) createProject(c *projectChange) error {
	var asked struct {
		ID       string           `json:"id"`
		Name     string           `json:"name"`
		Limits   project.Limits   `json:"limits"`
		Settings project.Settings `json:"settings"`
	}
	request, err := c.decode(&asked)
	if err != nil {
		return err
	}
	id, err := mesh.ParseProject(asked.ID)
	if err != nil {
		return httpapi.New(http.StatusBadRequest, err.Error(), "give the project an id such as shop or shop-staging")
	}
	c.entry.Project, c.entry.Object = id, audit.Project(asked.ID)
	key, adminToken := newKey(id, ""), newAdminToken(id)
	p, err := a.deps.Manager.Create(c.Context(), &project.Project{
		ID: id, Name: asked.Name, Limits: asked.Limits, Settings: asked.Settings, Keys: []project.Key{key}, AdminToken: project.HashToken(adminToken),
	})
	if err != nil {
		return err
	}
	c.entry.Change = audit.Key(key.ID)
	info := a.projectInfo(p)
	info.Warnings = append(info.Warnings, zeroWarnings(request)...)
	httpapi.WriteJSON(c.response, http.StatusCreated, ProjectAnswer{Project: info, Key: &ProjectKey{Key: key}, AdminToken: adminToken})
	return nil
}

func (a *API) deleteProject(c *projectChange) error {
	if c.id == mesh.DefaultProject {
		return httpapi.New(http.StatusConflict, "the default project cannot be deleted", "suspend it to put its people out and refuse its requests")
	}
	p := a.deps.Projects.Current().Of(c.id)
	if p.State != project.Deleting { // The request may be repeated while the nodes delete.
		var err error
		p, err = a.deps.Manager.Change(c.Context(), c.id, func(p *project.Project) error {
			p.State = project.Deleting
			return nil
		})
		if err != nil {
			return err
		}
	}
	httpapi.WriteJSON(c.response, http.StatusAccepted, ProjectAnswer{Project: a.projectInfo(p)})
	return nil
}

// projectError converts the error of a change, and may add to the response's header.
func (a *API) projectError(h http.Header, err error) *httpapi.Error {
	switch e, ok := errors.AsType[*httpapi.Error](err); {
	case ok:
		return e
	case errors.Is(err, project.ErrNotFound):
		return errNoProject
	case errors.Is(err, project.ErrInvalid):
		return httpapi.New(http.StatusBadRequest, err.Error(), "correct the request; nothing was changed")
	case errors.Is(err, project.ErrConflict):
		return httpapi.New(http.StatusConflict, err.Error(), "nothing was changed")
	case errors.Is(err, project.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		h.Set("Retry-After", "1")
		return httpapi.New(http.StatusServiceUnavailable, err.Error(), "once 'meridian status' shows a leader, repeat the request if the project is unchanged")
	default:
		a.log.Error("project not changed", "err", err)
		return httpapi.New(http.StatusInternalServerError, "the project could not be changed", "the node's log has the reason")
	}
}
