package node

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/admission"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/auth"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// ConsoleConfig says how named operators sign in.
type ConsoleConfig struct {
	// URL is that of the console's page, to whose host the passkeys belong. Default: /console below Auth.Passkeys.URL.
	URL string
	// OIDC names the identity provider of operators. It says who somebody is, and gives nobody a role.
	OIDC auth.OIDCConfig
}

func (c *Config) consoleURL() string {
	app, err := url.Parse(c.Auth.Passkeys.URL)
	if c.Console.URL != "" || c.Auth.Passkeys.URL == "" || err != nil {
		return c.Console.URL
	}
	app.RawQuery = ""
	return app.JoinPath("console").String()
}

func (c *Config) validateConsole() error {
	own, users := &c.Console.OIDC, &c.Auth.OIDC
	errs := []error{account.CheckSite("console", account.Operators, project.Passkeys{URL: c.Console.URL})}
	if err := (&auth.Config{OIDC: *own}).Validate(); err != nil {
		errs = append(errs, errors.New(ofConsole(err)))
	}
	if own.Issuer != "" && c.consoleURL() == "" {
		errs = append(errs, errors.New("console.url: is needed with console.oidc, whose provider sends operators back there"))
	}
	if own.Issuer != "" && own.Issuer == users.Issuer && own.ClientID == users.ClientID {
		errs = append(errs, errors.New("console.oidc.client_id: is that of auth.oidc, so an app's token would open the console: register another client with the provider"))
	}
	return errors.Join(errs...)
}

// ofConsole returns the text of an error of package auth with the console's keys.
func ofConsole(err error) string { return strings.ReplaceAll(err.Error(), "auth.oidc", "console.oidc") }

func newOperators(l layers) *api.Operators {
	signIns := admission.NewSignIns(l.mesh.revocations)
	return &api.Operators{
		Store: operatorStore{l.services.calls}, Revocations: signIns, Outdated: signIns.OperatorTokenEnded,
		URL: l.cfg.consoleURL(), Provider: consoleProvider(l.cfg.Console.OIDC),
	}
}

// operatorStore keeps the accounts of operators in the calls database.
type operatorStore struct{ calls *calls.Service }

var _ account.Store = operatorStore{}

// Accounts implements account.Store.
func (s operatorStore) Accounts(ctx context.Context, p mesh.Project, r *account.Request) ([]account.Row, error) {
	rows, err := s.calls.Accounts(ctx, p, r)
	if refusal, ok := errors.AsType[*calls.Refusal](err); ok {
		return nil, (*httpapi.Error)(refusal)
	}
	return rows, err
}

// consoleProvider returns nil without an issuer.
func consoleProvider(cfg auth.OIDCConfig) *api.Provider {
	if cfg.Issuer == "" {
		return nil
	}
	verifier := auth.New(auth.Config{OIDC: cfg}, func() token.Keys { return nil }) // No API key vouches for an operator.
	convert := func(err error) error {
		switch {
		case err == nil:
			return nil
		case errors.Is(err, auth.ErrUnavailable):
			return api.Fail(api.ErrUnavailable, ofConsole(err))
		}
		return errors.New(ofConsole(err))
	}
	p := &api.Provider{Issuer: cfg.Issuer, ClientID: cfg.ClientID, Identify: func(ctx context.Context, raw string) (string, time.Time, error) {
		id, err := verifier.Identify(ctx, raw)
		return id.User, id.Issued, convert(err)
	}}
	if cfg.ClientSecret != "" {
		p.Exchange = func(ctx context.Context, form url.Values) (string, string, error) {
			tokens, err := verifier.Exchange(ctx, form)
			return tokens.ID, tokens.Refresh, convert(err)
		}
	}
	return p
}
