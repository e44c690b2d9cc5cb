package api

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file signs operators in with OpenID Connect. The provider says who somebody is; the role is that of an account which an administrator has made.

const (
	// providerTTL is how long such a sign-in lasts at most.
	providerTTL = 8 * time.Hour
	// vouchedFor is how long one of its tokens lasts. The next needs a new ID token, so that whom the provider has
	// locked out loses the console too.
	vouchedFor = 5 * time.Minute
	// maxIDTokenAge keeps a device that was signed out from coming back with the same ID token for long.
	maxIDTokenAge      = 5 * time.Minute
	maxProviderSignIns = 20
)

// Provider is the identity provider of operators. The errors of its functions wrap ErrUnavailable if it does not answer.
type Provider struct {
	Issuer, ClientID string
	// Identify verifies an ID token.
	Identify func(ctx context.Context, idToken string) (user string, issued time.Time, _ error)
	// Exchange redeems a code or a refresh token. Nil: the provider wants no secret, and the page asks it.
	Exchange func(ctx context.Context, form url.Values) (idToken, refreshToken string, _ error)
}

type oidcClient struct {
	Issuer    string `json:"issuer"`
	ClientID  string `json:"client_id"`
	TokenPath string `json:"token_path,omitempty"`
}

// client describes the provider to the page. p may be nil.
func (p *Provider) client() (c oidcClient) {
	if p == nil {
		return c
	}
	if c.Issuer, c.ClientID = p.Issuer, p.ClientID; p.Exchange != nil {
		c.TokenPath = signInRoute + "/token"
	}
	return c
}

// knows reports whether an operator signs in at this provider. Another one may give the same ID to somebody else. p may be nil.
func (p *Provider) knows(o *account.Account) bool {
	return p != nil && o.Attributes[issuerAttribute] == p.Issuer
}

var errNoProvider = httpapi.Coded(http.StatusConflict, "oidc_off", "the console has no identity provider", "set console.oidc on all nodes")

func providerError(err error) error {
	if errors.Is(err, ErrUnavailable) {
		return httpapi.Coded(http.StatusServiceUnavailable, "unavailable", err.Error(), "try again; the operator sets console.oidc.issuer")
	}
	return invalidRequest(err.Error(), "sign in again")
}

func (a *API) exchangeCode(c *consoleRequest) (any, error) {
	p := a.deps.Operators.Provider
	if p == nil || p.Exchange == nil {
		return nil, httpapi.Coded(http.StatusConflict, "oidc_off", "this mesh has no console.oidc.client_secret", "ask the provider's token endpoint")
	}
	body, err := io.ReadAll(io.LimitReader(c.Body, maxProjectBody))
	form, notForm := url.ParseQuery(string(body))
	if err != nil || notForm != nil || !form.Has("grant_type") {
		return nil, invalidRequest("the body is not a form with a grant_type", "correct the request")
	}
	idToken, refreshToken, err := p.Exchange(c.Context(), form)
	if err != nil {
		return nil, providerError(err)
	}
	return map[string]string{"id_token": idToken, "refresh_token": refreshToken}, nil
}

// vouches returns whom an ID token names, if the provider has just issued it. p may be nil.
func (p *Provider) vouches(ctx context.Context, idToken string) (user string, _ error) {
	if p == nil {
		return "", errNoProvider
	}
	user, issued, err := p.Identify(ctx, idToken)
	if err != nil {
		return "", providerError(err)
	} else if time.Since(issued) > maxIDTokenAge {
		return "", invalidRequest("the ID token is older than five minutes", "sign in again")
	}
	return user, nil
}

func (a *API) signInByProvider(c *consoleRequest) (any, error) {
	var body struct {
		IDToken    string `json:"id_token"`
		DeviceName string `json:"device_name"`
	}
	realm, err := a.beginSignIn(c, &body)
	if err != nil {
		return nil, err
	}
	if body.DeviceName != "" && (len(body.DeviceName) > 128 || !isName(body.DeviceName)) {
		return nil, invalidRequest("device_name is not a text of at most 128 bytes", "correct the request")
	}
	p := a.deps.Operators.Provider
	user, err := p.vouches(c.Context(), body.IDToken)
	if err != nil {
		return nil, err
	}
	c.entry.Object, c.entry.Change = audit.Operator(user), "oidc"
	now := time.Now().UTC()
	s := account.SignIn{ID: strings.ToLower(rand.Text()), Device: strings.ToLower(rand.Text()), Name: body.DeviceName, CreatedAt: now, RenewedAt: now}
	has, err := realm.Change(c.Context(), user, func(o *account.Account) error {
		if !p.knows(o) {
			return account.ErrNoAccount
		} else if o.Held {
			return account.ErrHeld
		}
		o.SignIns = append(slices.Clone(o.SignIns[max(0, len(o.SignIns)+1-maxProviderSignIns):]), s)
		return nil
	})
	if errors.Is(err, account.ErrNoAccount) {
		return nil, httpapi.Coded(http.StatusForbidden, "no_role", fmt.Sprintf("%q has no role in this mesh", user),
			"an administrator gives one in the console, or with 'meridian operators invite NAME --oidc --id ID --role ROLE'")
	} else if err != nil {
		return nil, err
	}
	claims := token.Claims{Identity: mesh.Identity(user), Name: has.Name, SignIn: s.ID, Device: s.Device, Attributes: has.Attributes}
	refresh, err := token.Mint(consoleKeyID, refreshKeys(realm)[consoleKeyID], claims, providerTTL, now)
	if err != nil {
		return nil, err
	}
	return c.signedIn(vouchedTokens(realm, &claims, refresh))
}

// refreshKeys sign the refresh tokens of such sign-ins. These have the operator's claims, so that a renewal needs no
// database, and open nothing without an ID token.
func refreshKeys(realm *account.Realm) token.Keys {
	return token.Keys{consoleKeyID: realm.Keys[consoleKeyID] + " refresh"}
}

func vouchedTokens(realm *account.Realm, c *token.Claims, refresh string) (*account.Tokens, error) {
	signed, err := token.Mint(consoleKeyID, realm.Keys[consoleKeyID], *c, vouchedFor, time.Now())
	return &account.Tokens{
		Token: signed, ExpiresIn: int(vouchedFor / time.Second), Refresh: refresh,
		User: string(c.Identity), Device: c.Device,
	}, err
}

// refreshByProvider continues a sign-in.
func (a *API) refreshByProvider(ctx context.Context, realm *account.Realm, refresh, idToken string) (any, error) {
	claims, err := token.Verify(refreshKeys(realm), refresh, time.Now())
	if outdated := a.deps.Operators.Outdated; err != nil || outdated != nil && outdated(claims.NotBefore) {
		return nil, errConsoleToken
	}
	p := a.deps.Operators.Provider
	user, err := p.vouches(ctx, idToken)
	if err != nil {
		return nil, err
	} else if user != string(claims.Identity) || claims.Attributes[issuerAttribute] != p.Issuer {
		return nil, invalidRequest("the ID token is somebody else's", "sign in again")
	}
	if err := realm.Revocations.Check(ctx, realm.Project, claims.SignIn); errors.Is(err, account.ErrSignedOut) {
		return nil, errSignedOut
	} else if err != nil {
		return nil, err
	}
	return vouchedTokens(realm, claims, refresh)
}
