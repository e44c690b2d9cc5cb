package api

import (
	"errors"
	"net/http"
	"net/url"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/auth"
)

// tokenPath takes the place of the provider's token endpoint, if that wants the client's secret.
const tokenPath = "/v1/app/token" // #nosec G101 -- a path

func tokenPathOf(id mesh.Project) string {
	if id == mesh.DefaultProject {
		return tokenPath
	}
	return tokenPath + "?project=" + id.String()
}

// exchange gets a user's tokens from the provider.
func (a *API) exchange(r *request) (any, error) {
	if err := a.allowStranger(r); err != nil {
		return nil, err
	}
	id, err := a.namedProject(r)
	if err == nil {
		err = a.Projects.Current().Admit(id)
	}
	if err != nil {
		return nil, err
	}
	body, err := r.body()
	if err != nil {
		return nil, err
	}
	form, err := url.ParseQuery(string(body))
	if err != nil {
		return nil, calls.Invalid(errors.New("the body is not a form"))
	}
	tokens, err := a.auth.ExchangeFor(r.context(), id, form)
	if errors.Is(err, auth.ErrUnavailable) {
		return nil, providerAway(err)
	} else if err != nil {
		return nil, calls.Invalid(err)
	}
	return tokens, nil
}

// allowStranger limits the requests without a token by their address.
func (a *API) allowStranger(r *request) error {
	if a.Allow == nil {
		return nil
	}
	if err := a.Allow(r.Request); err != nil {
		return httpapi.Coded(http.StatusTooManyRequests, "too_many", err.Error(), "try again in a second")
	}
	return nil
}

func providerAway(err error) error {
	return httpapi.Coded(http.StatusServiceUnavailable, "unavailable", err.Error(), "try again; the operator sets auth.oidc.issuer")
}
