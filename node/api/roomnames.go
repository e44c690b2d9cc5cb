package api

import (
	"net/http"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file prepares the operator's views. Nodes give and exchange them with qualified names of rooms. An answer has the name that a room has in its
// project, and that project beside it.

// viewedProject returns the project that a request names by ?project=, or else the default one. If there is no such project, it sends the error and
// returns false.
func (a *API) viewedProject(w http.ResponseWriter, r *http.Request) (mesh.Project, bool) {
	name := r.URL.Query().Get("project")
	if name == "" {
		return mesh.DefaultProject, true
	}
	return a.findProject(w, caller{role: operator}, name)
}

// roomFilter selects the rooms of a view. The zero value selects all.
type roomFilter struct {
	only    bool
	project mesh.Project
}

func (f roomFilter) selects(id mesh.Project) bool { return !f.only || id == f.project }

// localize returns a copy of a list with the entries that a filter selects, in which each name is split from its project. It is never nil.
func localize[T any, P interface {
	*T
	room() (*mesh.RoomName, *mesh.Project)
}](list []T, f roomFilter) []T {
	out := []T{}
	for _, entry := range list {
		name, of := P(&entry).room()
		if *name, *of = mesh.RoomName(name.Local()), name.Project(); f.selects(*of) {
			out = append(out, entry)
		}
	}
	return out
}

func (r *RoomStatus) room() (*mesh.RoomName, *mesh.Project) { return &r.Name, &r.Project }
func (r *NodeRoom) room() (*mesh.RoomName, *mesh.Project)   { return &r.Name, &r.Project }
func (f *FlowStatus) room() (*mesh.RoomName, *mesh.Project) { return &f.Room, &f.Project }

// room has no place for the project, which is that of the receiver.
func (r *WebhookRoom) room() (*mesh.RoomName, *mesh.Project) { return &r.Room, new(mesh.Project) }

func localizeLinks(links []LinkStatus, f roomFilter) []LinkStatus {
	links = orEmpty(slices.Clone(links))
	for i := range links {
		links[i].Flows = localize(links[i].Flows, f)
	}
	return links
}

func localizeViews(answers []NodeAnswer, f roomFilter) []NodeAnswer {
	answers = slices.Clone(answers)
	for i, answer := range answers {
		if answer.View == nil {
			continue
		}
		v := *answer.View
		v.Rooms, v.Links = localize(v.Rooms, f), slices.Clone(v.Links)
		v.Webhooks = slices.DeleteFunc(slices.Clone(v.Webhooks), func(w WebhookStatus) bool { return !f.selects(w.Project) })
		for j := range v.Links {
			v.Links[j].Flows = localize(v.Links[j].Flows, f)
		}
		v.Webhooks = slices.Clone(v.Webhooks)
		for j := range v.Webhooks {
			v.Webhooks[j].Rooms = localize(v.Webhooks[j].Rooms, roomFilter{})
		}
		answers[i].View = &v
	}
	return answers
}
