package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/tenant/account"
)

// This file has the routes by which operators sign in with passkeys, and manage their own devices.

// describeSignIn tells the console's page how operators sign in.
func (a *API) describeSignIn(*consoleRequest) (any, error) {
	var out struct {
		URL  string     `json:"url,omitempty"` // the only page at which they can
		OIDC oidcClient `json:"oidc,omitzero"`
	}
	if realm, err := a.openOperators(); err == nil {
		out.URL, out.OIDC = realm.Site.URL, a.deps.Operators.Provider.client()
	}
	return out, nil
}

// beginSignIn reads the body of a step of signing in.
func (a *API) beginSignIn(c *consoleRequest, body any) (*account.Realm, error) {
	c.entry.Object = "operator"
	if err := c.decode(body); err != nil {
		return nil, err
	}
	return a.openOperators()
}

// signedIn names in the audit log whom a request has signed in.
func (c *consoleRequest) signedIn(tokens *account.Tokens, err error) (any, error) {
	if err == nil {
		c.entry.Actor, c.entry.Object = actorOperator+tokens.User, audit.Operator(tokens.User)
	}
	return tokens, err
}

func (a *API) openInvitation(c *consoleRequest) (any, error) {
	var body struct {
		Code string `json:"code"`
	}
	realm, err := a.beginSignIn(c, &body)
	if err != nil {
		return nil, err
	}
	return realm.Open(c.Context(), body.Code)
}

func (a *API) registerPasskey(c *consoleRequest) (any, error) {
	var body struct {
		Code string `json:"code"`
		account.Proof
	}
	realm, err := a.beginSignIn(c, &body)
	if err != nil {
		return nil, err
	}
	return c.signedIn(realm.Register(c.Context(), body.Code, body.Proof))
}

func (a *API) challenge(c *consoleRequest) (any, error) {
	realm, err := a.beginSignIn(c, new(struct{}))
	if err != nil {
		return nil, err
	}
	return realm.Challenge()
}

func (a *API) signInByPasskey(c *consoleRequest) (any, error) {
	var body account.Proof
	realm, err := a.beginSignIn(c, &body)
	if err != nil {
		return nil, err
	}
	return c.signedIn(realm.SignIn(c.Context(), body))
}

func (a *API) refresh(c *consoleRequest) (any, error) {
	var body struct {
		Token   string `json:"refresh_token"`
		IDToken string `json:"id_token"`
	}
	realm, err := a.beginSignIn(c, &body)
	if err != nil {
		return nil, err
	} else if body.IDToken != "" {
		return a.refreshByProvider(c.Context(), realm, body.Token, body.IDToken)
	}
	var user string
	realm.Prepare = func(_ context.Context, change *account.Change) error {
		user = change.Account.User
		return nil
	}
	tokens, err := realm.Refresh(c.Context(), body.Token, c.Header.Get("Idempotency-Key"))
	if e := *c.entry; errors.Is(err, account.ErrReplayed) {
		e.Actor, e.Action, e.Object, e.Change, e.Outcome = actorOperator+user, audit.SignOut, audit.Operator(user), "refresh token replayed", audit.OK
		a.deps.Audit(e)
	}
	return tokens, err
}

var errNobody = httpapi.Coded(http.StatusForbidden, "forbidden", "this token belongs to no person, so it has no devices", "sign in as a named operator")

// own gives a handler the ID of the named operator who asks.
func own(do func(c *consoleRequest, user string) (any, error)) consoleHandler {
	return func(c *consoleRequest) (any, error) {
		if c.person == nil {
			return nil, errNobody
		}
		user := string(c.person.Identity)
		c.entry.Object = audit.Operator(user)
		body, err := do(c, user)
		return body, ofOperator(err)
	}
}

func (a *API) showOwnAccount(c *consoleRequest, user string) (any, error) {
	has, err := a.operators().Get(c.Context(), user)
	if err != nil {
		return nil, err
	}
	return describeOperator(has, c.person.SignIn), nil
}

func (a *API) addOwnDevice(c *consoleRequest, user string) (any, error) {
	c.entry.Change = "another device"
	if c.person.Attributes[issuerAttribute] != "" { // A passkey would outlast the account at the provider.
		return nil, httpapi.Coded(http.StatusConflict, "oidc_only", "you sign in at the identity provider, and can have no passkey", "sign in there on the other device too")
	}
	realm, err := a.openOperators()
	if err != nil {
		return nil, err
	}
	return realm.AddDevice(c.Context(), user, c.person.SignIn)
}

func (a *API) removeOwnDevice(c *consoleRequest, user string) (any, error) {
	_, err := a.operators().SignOut(c.Context(), user, c.PathValue("id"))
	return nil, err
}

func (a *API) removeOwnPasskey(c *consoleRequest, user string) (any, error) {
	return nil, a.operators().RemovePasskey(c.Context(), user, c.PathValue("id"), c.person.SignIn)
}
