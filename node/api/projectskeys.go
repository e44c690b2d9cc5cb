package api

import (
	"net/http"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file has the routes that make and withdraw a project's credentials. Only the answer that makes a secret has it.

func newKey(id mesh.Project, name string, has ...project.Key) project.Key {
	ids := make([]string, len(has))
	for i, k := range has {
		ids[i] = k.ID
	}
	key, secret := token.NewKey(id, ids...)
	return project.Key{ID: key, Secret: secret, Name: name, Created: time.Now().UTC().Truncate(time.Second)}
}

func (a *API) addKey(c *projectChange) error {
	var asked struct {
		Name string `json:"name"`
	}
	if _, err := c.decode(&asked); err != nil {
		return err
	}
	var key project.Key
	_, err := a.deps.Manager.Change(c.Context(), c.id, func(p *project.Project) error {
		key = newKey(c.id, asked.Name, p.Keys...)
		p.Keys = append(p.Keys, key)
		return nil
	})
	if err != nil {
		return err
	}
	c.entry.Object = audit.Key(key.ID)
	httpapi.WriteJSON(c.response, http.StatusCreated, ProjectAnswer{Key: &ProjectKey{Key: key}})
	return nil
}

func (a *API) withdrawKey(c *projectChange) error {
	key := c.PathValue("key")
	if slices.Contains(a.configuredKeys(c.id), key) {
		c.entry.Object = audit.Key(key)
		return httpapi.New(http.StatusConflict, "this key is in the configuration files", "remove it from the keys of every node")
	}
	_, err := a.deps.Manager.Change(c.Context(), c.id, func(p *project.Project) error {
		i := slices.IndexFunc(p.Keys, func(k project.Key) bool { return k.ID == key })
		if i < 0 {
			return httpapi.New(http.StatusNotFound, "the project has no such key", "it is withdrawn already, or mistyped: GET /v1/projects/{id} and 'meridian projects show' list the keys")
		}
		if slices.ContainsFunc(p.Settings.Webhooks, func(hook project.Webhook) bool { return hook.Key == key }) {
			return httpapi.New(http.StatusConflict, "a webhook of the project is signed with this key",
				"the operator first gives that webhook another key: 'meridian projects set ID --webhook URL --webhook-key KEY'")
		}
		if p.Settings.Passkeys.URL != "" && len(p.Keys)+len(a.configuredKeys(c.id)) == 1 {
			return httpapi.New(http.StatusConflict, "this is the project's last key, without which people with passkeys cannot connect",
				"add another first: 'meridian projects keys add ID'")
		}
		p.Keys = slices.Delete(p.Keys, i, i+1)
		return nil
	})
	if err != nil {
		return err
	}
	c.response.WriteHeader(http.StatusNoContent)
	return nil
}

func (a *API) replaceAdminToken(c *projectChange) error {
	var asked precondition
	if _, err := c.decode(&asked); err != nil {
		return err
	}
	raw := newAdminToken(c.id)
	_, err := a.deps.Manager.Change(c.Context(), c.id, func(p *project.Project) error {
		p.AdminToken = project.HashToken(raw)
		return asked.check(p)
	})
	if err != nil {
		return err
	}
	httpapi.WriteJSON(c.response, http.StatusCreated, ProjectAnswer{AdminToken: raw})
	return nil
}
