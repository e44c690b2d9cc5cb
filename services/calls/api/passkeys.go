package api

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// This file has the routes by which a device signs in with a passkey, and checks the tokens that they give.

var (
	errPasskeysOff = httpapi.Coded(http.StatusConflict, "passkeys_off", "the project has no sign-in with passkeys",
		"its operator sets auth.passkeys.url, or for another project than the default one: meridian projects set ID --passkeys-url URL")
	errOtherDevice = httpapi.Coded(http.StatusForbidden, "forbidden", "the token belongs to another device ID", "send the ID with which this device has signed in")
)

func (a *API) passkeyRoutes() []route {
	return []route{
		{"POST /v1/sign-in/invitation", anybody, http.StatusOK, a.openInvitation},
		{"POST /v1/sign-in/register", anybody, http.StatusCreated, a.register},
		{"POST /v1/sign-in/challenge", anybody, http.StatusOK, a.challenge},
		{"POST /v1/sign-in/passkey", anybody, http.StatusCreated, a.signIn},
		{"POST /v1/sign-in/refresh", anybody, http.StatusOK, a.refresh},
	}
}

// siteOf returns where the users of a project sign in. Its URL is empty if they do not.
func (a *API) siteOf(id mesh.Project) project.Passkeys {
	if id == mesh.DefaultProject {
		return a.cfg.Passkeys
	}
	site := a.Projects.Current().Of(id).Settings.Passkeys
	if page, err := url.Parse(site.URL); err == nil && site.URL != "" { // The web app serves the project that its URL names.
		q := page.Query()
		q.Set("project", id.String())
		page.RawQuery = q.Encode()
		site.URL = page.String()
	}
	return site
}

// realm returns the accounts of a request's project, unless that has no passkeys.
func (a *API) realm(r *request) (*account.Realm, error) {
	realm := r.calls.Realm()
	if realm.Site, realm.Keys = a.siteOf(r.project), a.Keys(); realm.Site.URL == "" || realm.Revocations == nil {
		return nil, errPasskeysOff
	}
	if r.project != mesh.DefaultProject {
		realm.Title = cmp.Or(a.Projects.Current().Of(r.project).Name, r.project.String())
	}
	return realm, nil
}

// realmOfStranger reads the body of a request without a token, and returns the realm of the project that it names.
func (a *API) realmOfStranger(r *request, body any) (*account.Realm, error) {
	if err := cmp.Or(a.allowStranger(r), r.decode(body)); err != nil {
		return nil, err
	}
	id, err := a.namedProject(r)
	if b, ok := body.(*refreshBody); ok {
		id = account.ProjectOf(b.Token)
	}
	if err == nil {
		err = a.enterActive(r, id)
	}
	if err != nil {
		return nil, err
	}
	return a.realm(r)
}

func (a *API) openInvitation(r *request) (any, error) {
	var body struct {
		Code string `json:"code"`
	}
	realm, err := a.realmOfStranger(r, &body)
	if err != nil {
		return nil, err
	}
	return realm.Open(r.Context(), body.Code)
}

func (a *API) register(r *request) (any, error) {
	var body struct {
		Code string `json:"code"`
		account.Proof
	}
	realm, err := a.realmOfStranger(r, &body)
	if err != nil {
		return nil, err
	}
	tokens, err := realm.Register(r.context(), body.Code, body.Proof)
	a.auditSignIn(r, audit.PasskeyAdd, tokens, err)
	return tokens, err
}

func (a *API) challenge(r *request) (any, error) {
	realm, err := a.realmOfStranger(r, new(struct{}))
	if err != nil {
		return nil, err
	}
	return realm.Challenge()
}

func (a *API) signIn(r *request) (any, error) {
	var body account.Proof
	realm, err := a.realmOfStranger(r, &body)
	if err != nil {
		return nil, err
	}
	tokens, err := realm.SignIn(r.context(), body)
	a.auditSignIn(r, audit.SignIn, tokens, err)
	return tokens, err
}

type refreshBody struct {
	Token string `json:"refresh_token"`
}

func (a *API) refresh(r *request) (any, error) {
	var body refreshBody
	realm, err := a.realmOfStranger(r, &body)
	if err != nil {
		return nil, err
	}
	tokens, err := realm.Refresh(r.context(), body.Token, r.Header.Get("Idempotency-Key"))
	if errors.Is(err, account.ErrReplayed) {
		a.Audit(audit.Entry{Project: r.project, Actor: "user", Action: audit.SignOut, Object: "user", Change: "refresh token replayed", Outcome: audit.OK})
	}
	return tokens, err
}

// checkSignIn refuses the token of a sign-in that has ended, and any other user's token that has.
func (a *API) checkSignIn(r *request) error {
	if r.id.SignIn == "" {
		return a.checkEnded(r)
	}
	realm, err := a.realm(r)
	if err != nil {
		return account.ErrSignedOut
	}
	if err = realm.Revocations.Check(r.Context(), r.project, r.id.SignIn); err == nil && r.calls.Outdates(r.id.Issued) {
		return httpapi.Coded(http.StatusUnauthorized, "unauthorized", calls.ErrRestored.Error(), "refresh the token")
	}
	return err
}

// ownDevice refuses any other device ID than that of a sign-in. So all that a device leaves behind is found when it is signed out.
func (r *request) ownDevice(id string) error {
	if r.id.SignIn != "" && id != r.id.Device {
		return errOtherDevice
	}
	return nil
}
