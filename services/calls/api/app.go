package api

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const demoTokenTTL = 7 * 24 * time.Hour

type demoUser struct {
	ID     string      `json:"id"`
	Name   string      `json:"name"`
	Region mesh.Region `json:"region,omitempty"`
}

type oidcClient struct {
	Issuer    string `json:"issuer"`
	ClientID  string `json:"client_id"`
	TokenPath string `json:"token_path,omitempty"`
}

func (a *API) demoUsers() []string { return slices.Sorted(maps.Keys(a.cfg.DemoUsers)) }

func demoName(id string) string {
	first, size := utf8.DecodeRuneInString(id)
	return string(unicode.ToUpper(first)) + id[size:]
}

// app tells an app how its users sign in, and how it subscribes to Web Push.
func (a *API) app(r *request) (any, error) {
	id, err := a.namedProject(r)
	if err == nil {
		err = a.enterActive(r, id)
	}
	if err != nil {
		return nil, err
	}
	provider := a.auth.Provider(id)
	body := struct {
		WebPushKey string           `json:"web_push_key"`
		OIDC       oidcClient       `json:"oidc,omitzero"`
		Passkeys   project.Passkeys `json:"passkeys,omitzero"`
		DemoUsers  []demoUser       `json:"demo_users,omitempty"`
	}{WebPushKey: r.calls.WebPushKey(), OIDC: oidcClient{Issuer: provider.Issuer, ClientID: provider.ClientID}}
	body.Passkeys = a.siteOf(id)
	if provider.ClientSecret != "" {
		body.OIDC.TokenPath = tokenPathOf(id)
	}
	if id != mesh.DefaultProject {
		return body, nil
	}
	for _, id := range a.demoUsers() {
		body.DemoUsers = append(body.DemoUsers, demoUser{id, demoName(id), a.cfg.DemoUsers[id]})
	}
	return body, nil
}

// demo signs anybody in as a demo user of the default project. Each demo user without contacts gets the others, and is created if necessary.
func (a *API) demo(r *request) (any, error) {
	var body struct {
		User string `json:"user"`
	}
	if err := cmp.Or(r.decode(&body), a.enterActive(r, mesh.DefaultProject)); err != nil {
		return nil, err
	}
	if _, ok := a.cfg.DemoUsers[body.User]; !ok {
		return nil, httpapi.Coded(http.StatusNotFound, "no_user", "there is no such demo user", "GET /v1/app lists them; 'meridian dev' has three")
	}
	for _, id := range a.demoUsers() {
		if u, err := r.calls.User(r.Context(), id); err == nil && len(u.Contacts) > 0 {
			continue
		}
		others := slices.DeleteFunc(a.demoUsers(), func(other string) bool { return other == id })
		up := store.Update{User: id, Change: user.Change{Name: new(demoName(id))}, Contacts: user.ListEdit{Add: others}}
		if _, err := r.calls.Update(r.context(), up); err != nil {
			return nil, err
		}
	}
	signed, err := a.sign(r.signer(), token.Claims{Identity: mesh.Identity(body.User), Name: demoName(body.User)}, demoTokenTTL)
	return map[string]string{"token": signed}, err
}
