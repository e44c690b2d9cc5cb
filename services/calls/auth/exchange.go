package auth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// maxExchanges bounds the requests to the provider's token endpoint that are in progress.
const maxExchanges = 64

// grants has the parameters that each grant needs (RFC 6749 §4.1.3 and §6). Anybody may ask the node, so the secret proves nothing about who
// does, and a code counts only with its verifier (RFC 7636).
var grants = map[string][]string{
	"authorization_code": {"code", "redirect_uri", "code_verifier"},
	"refresh_token":      {"refresh_token"},
}

// Tokens is the part of a provider's answer that an app needs. The access token is left out, since it would open the provider's own APIs.
type Tokens struct {
	ID      string `json:"id_token"`
	Refresh string `json:"refresh_token,omitempty"`
}

// Exchange passes a request for tokens on to the provider, with the client's secret. Errors never contain the secret; ErrUnavailable is one of them.
func (a *Authenticator) Exchange(ctx context.Context, asked url.Values) (Tokens, error) {
	return a.ExchangeFor(ctx, mesh.DefaultProject, asked)
}

// ExchangeFor is Exchange with the provider of a project.
func (a *Authenticator) ExchangeFor(ctx context.Context, id mesh.Project, asked url.Values) (Tokens, error) {
	p := a.providers.Load().byProject[id]
	if p == nil || p.cfg.ClientSecret == "" {
		return Tokens{}, fmt.Errorf("this mesh has no %s.client_secret: ask the provider's token endpoint", sectionOf(id))
	}
	grant := asked.Get("grant_type")
	form := url.Values{"grant_type": {grant}}
	if grants[grant] == nil {
		return Tokens{}, fmt.Errorf("grant_type is %.32q, but must be authorization_code or refresh_token", grant)
	}
	for _, name := range grants[grant] {
		if form.Set(name, asked.Get(name)); asked.Get(name) == "" {
			return Tokens{}, fmt.Errorf("the grant %s needs %s", grant, name)
		}
	}
	select {
	case p.exchanges <- struct{}{}:
		defer func() { <-p.exchanges }()
	default:
		return Tokens{}, fmt.Errorf("%w: too many sign-ins wait for it", ErrUnavailable)
	}
	found, err := p.discovered(ctx)
	if err != nil {
		return Tokens{}, err
	}
	return p.exchange(ctx, found, form)
}

func (p *provider) exchange(ctx context.Context, found *discovery, form url.Values) (Tokens, error) {
	basic := len(found.AuthMethods) == 0 || slices.Contains(found.AuthMethods, "client_secret_basic") // the default of OpenID Connect Discovery 1.0 §3
	if !basic {
		form.Set("client_id", p.cfg.ClientID)
		form.Set("client_secret", p.cfg.ClientSecret)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, found.TokenURL, strings.NewReader(form.Encode()))
	if err != nil || !isSecure(req.URL) {
		return Tokens{}, fmt.Errorf("%w: it names no token endpoint with https", ErrUnavailable)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if basic {
		req.SetBasicAuth(url.QueryEscape(p.cfg.ClientID), url.QueryEscape(p.cfg.ClientSecret)) // RFC 6749 §2.3.1
	}
	client := *p.client
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // a redirect could take the secret elsewhere
	res, err := client.Do(req)
	if err != nil {
		return Tokens{}, fmt.Errorf("%w: %.300s", ErrUnavailable, err.Error())
	}
	defer func() { _ = res.Body.Close() }()
	var answer struct {
		Tokens
		Error string `json:"error"` // its description is not passed on, because it may quote the request
	}
	_ = json.NewDecoder(io.LimitReader(res.Body, maxDocument)).Decode(&answer) // proxies answer with other texts
	switch {
	case res.StatusCode == http.StatusOK && answer.ID != "":
		return answer.Tokens, nil
	case res.StatusCode == http.StatusOK:
		return Tokens{}, errors.New("the provider's answer has no id_token: ask for the scope openid")
	case answer.Error == "invalid_client" || answer.Error == "unauthorized_client":
		return Tokens{}, fmt.Errorf("the provider refuses this mesh: its operator checks %s.client_id and client_secret", sectionOf(p.project))
	case answer.Error != "" && res.StatusCode/100 == 4 && res.StatusCode != http.StatusTooManyRequests:
		return Tokens{}, fmt.Errorf("the provider refuses with %.64q: sign in again", answer.Error)
	}
	return Tokens{}, fmt.Errorf("%w: its token endpoint has status %d", ErrUnavailable, res.StatusCode)
}
