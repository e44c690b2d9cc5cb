package api

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file gives a request its project. Handlers reach calls only through request.calls, and API keys only through API.sign.

// enter gives a request the service of a project that is active or suspended.
func (a *API) enter(r *request, id mesh.Project) error {
	if r.calls = a.Calls.Of(id); r.calls == nil {
		return project.NewSet().Admit(id) // It is the refusal for an unknown project.
	}
	r.project = id
	return nil
}

// enterActive is enter for a request without a token. Such requests are limited by their address, and strangers cannot use up the project's rate.
func (a *API) enterActive(r *request, id mesh.Project) error {
	if err := a.Projects.Current().Admit(id); err != nil {
		return err
	}
	return a.enter(r, id)
}

// adminOf returns the actor of a request with the admin token, or of a named operator who manages the users of the project that it names.
func (a *API) adminOf(r *request) (actor string, _ error) {
	switch {
	case a.Admin != nil && a.Admin(r.Request):
		return "admin", nil
	case a.Manager == nil:
		return "", nil
	}
	id, _ := mesh.ParseProject(r.URL.Query().Get("project")) // enterAsAdmin refuses what is no ID.
	return a.Manager(r.Request, id)
}

// enterAsAdmin lets the operator act as a backend of a project. That has to be named, because projects have users of the same ID.
func (a *API) enterAsAdmin(r *request) error {
	if r.URL.Query().Get("project") == "" {
		return calls.Invalid(errors.New("the parameter project is missing: with the admin token, add ?project=default or the ID of another project"))
	}
	id, err := a.namedProject(r)
	if err != nil {
		return err
	}
	r.who = calls.Who{Backend: true}
	return a.enter(r, id)
}

// enterByLink gives a request without a token the project that the code of a link names. The default project finds no link for any other code.
func (a *API) enterByLink(r *request, code string) error {
	id := calls.ProjectOfLink(code)
	if a.Calls.Of(id) == nil {
		id = mesh.DefaultProject
	}
	return a.enterActive(r, id)
}

// charge counts a request with a token against its project.
func (a *API) charge(id mesh.Project) error {
	if a.Admit == nil {
		return a.Projects.Current().Admit(id)
	}
	return a.Admit(id)
}

// namedProject returns the project of a request that needs no token: that in its parameter, or that of a token which it has anyway, or the default one.
func (a *API) namedProject(r *request) (mesh.Project, error) {
	if text := r.URL.Query().Get("project"); text != "" {
		id, err := mesh.ParseProject(text)
		if err != nil {
			return id, calls.Invalid(fmt.Errorf("project: %w", err))
		}
		return id, nil
	}
	if raw, ok := bearer(r.Request); ok && len(a.Projects.Current().All()) > 1 {
		if id, err := a.auth.Identify(r.Context(), raw); err == nil {
			return id.Project, nil
		}
	}
	return mesh.DefaultProject, nil
}

// signer says with which API key the tokens for a request are signed.
type signer struct {
	project   mesh.Project
	preferred string // may be empty, or withdrawn
	signIn    string // with which the tokens end; may be empty
}

func (r *request) signer() signer { return signer{r.project, r.id.Key, r.id.SignIn} }

var errNoKey = httpapi.Coded(http.StatusConflict, "no_key", "the project has no API key to sign tokens with",
	"its administrator adds one: POST /v1/projects/{id}/keys")

// maySign refuses a request before it starts a call that nobody could join.
func (a *API) maySign(by signer) error {
	if key, _ := a.Keys().SignerFor(by.project, by.preferred); key == "" {
		return errNoKey
	}
	return nil
}

func (a *API) sign(by signer, claims token.Claims, ttl time.Duration) (string, error) {
	key, secret := a.Keys().SignerFor(by.project, by.preferred)
	if key == "" {
		return "", errNoKey
	}
	claims.SignIn = by.signIn
	return token.Mint(key, secret, claims, ttl, time.Now())
}
