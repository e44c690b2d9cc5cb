package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file has the routes by which an operator or a backend manages accounts, and a person their own.

var (
	errNotMember = httpapi.Coded(http.StatusForbidden, "forbidden", "only a device that has signed in with a passkey may do this", "send the token of POST /v1/sign-in/passkey")
	errUserTaken = httpapi.Coded(http.StatusConflict, "exists", "a user with the ID that this name gives exists already",
		"name the user: the same ID to invite that person, or another for a namesake")
)

func (a *API) accountRoutes() []route {
	return []route{
		{"POST /v1/invitations", managers, http.StatusCreated, a.invite},
		{"GET /v1/accounts", managers, http.StatusOK, a.listAccounts},
		{"DELETE /v1/accounts/{id}", managers, http.StatusNoContent, a.deleteAccount},
		{"GET /v1/account", asUser, http.StatusOK, a.getAccount},
		{"POST /v1/account/links", asUser, http.StatusCreated, a.addDevice},
		{"DELETE /v1/account/passkeys/{id}", asUser, http.StatusNoContent, a.removePasskey},
		{"GET /v1/members", asUser, http.StatusOK, a.members},
	}
}

func (a *API) invite(r *request) (any, error) {
	keys := a.Keys() // The body may take so long that the token's key gets another secret meanwhile.
	var who account.Invitee
	if err := r.decode(&who); err != nil {
		return nil, err
	}
	who.Inviter, who.Key = r.admin, r.id.Key
	link, err := a.inviteUser(r, &who, keys)
	a.auditAccount(r, audit.AccountInvite, who.User, err)
	return link, err
}

func (a *API) inviteUser(r *request, who *account.Invitee, keys token.Keys) (*account.Link, error) {
	named := who.User != ""
	realm, err := a.realm(r)
	if err = cmp.Or(err, who.Complete()); err != nil {
		return nil, err
	}
	if call.IsGuest(who.User) {
		return nil, errGuestID
	}
	if !named && !who.Replace { // A namesake must get nothing of an erased user, nor of a user of the backend.
		fresh, err := r.calls.FreshID(r.Context(), who.User)
		if err != nil {
			return nil, err
		}
		has, err := r.calls.Account(r.Context(), fresh)
		if err != nil {
			return nil, err
		}
		if has != nil && fresh != who.User { // The name does not lead to this account, so the refusal has to.
			return nil, httpapi.Coded(http.StatusConflict, "exists",
				fmt.Sprintf("somebody of this name has the ID %q", fresh), errUserTaken.Hint)
		}
		who.User = fresh
		if _, _, err := r.calls.Profile(r.Context(), who.User); err == nil && has == nil {
			return nil, errUserTaken
		} else if err != nil && httpError(err).Code != "no_user" {
			return nil, err
		}
	}
	realm.Keys = keys
	return realm.Invite(r.context(), *who)
}

// shownRealm returns the realm for reading accounts, which also works while passkeys are off.
func (a *API) shownRealm(r *request) *account.Realm {
	realm := r.calls.Realm()
	realm.Keys = a.Keys()
	return realm
}

func (a *API) listAccounts(r *request) (any, error) {
	accounts, next, err := a.shownRealm(r).List(r.Context(), r.URL.Query().Get("after"))
	if err != nil {
		return nil, err
	}
	page := struct {
		Accounts []account.View `json:"accounts"`
		Next     string         `json:"next,omitempty"`
	}{[]account.View{}, next}
	for _, one := range accounts {
		page.Accounts = append(page.Accounts, one.View(""))
	}
	return page, nil
}

func (a *API) deleteAccount(r *request) (any, error) {
	id := r.PathValue("id")
	if err := user.CheckID("the user", id); err != nil {
		return nil, calls.Invalid(err)
	}
	err := r.calls.Realm().Delete(r.context(), id)
	a.auditAccount(r, audit.AccountDelete, id, err)
	return nil, err
}

// ownRealm returns the realm of a device that has signed in with a passkey.
func (a *API) ownRealm(r *request) (*account.Realm, error) {
	if r.who.SignIn == "" {
		return nil, errNotMember
	}
	return a.realm(r)
}

func (a *API) getAccount(r *request) (any, error) {
	own, err := a.shownRealm(r).Get(r.Context(), r.who.User)
	if err != nil {
		return nil, err
	}
	return own.View(r.who.SignIn), nil
}

func (a *API) addDevice(r *request) (any, error) {
	realm, err := a.ownRealm(r)
	if err != nil {
		return nil, err
	}
	link, err := realm.AddDevice(r.context(), r.who.User, r.who.SignIn)
	a.auditAccount(r, audit.AccountInvite, r.who.User, err)
	return link, err
}

func (a *API) removePasskey(r *request) (any, error) {
	err := r.calls.Realm().RemovePasskey(r.context(), r.who.User, r.PathValue("id"), r.who.SignIn)
	a.auditAccount(r, audit.PasskeyRemove, r.who.User, err)
	return nil, err
}

// signOut ends the sign-in of a device, if it has one.
func (a *API) signOut(r *request, device string) (ended bool, _ error) {
	if a.siteOf(r.project).URL == "" {
		return false, nil
	}
	ended, err := r.calls.Realm().SignOut(r.context(), r.who.User, device)
	if errors.Is(err, account.ErrNoAccount) {
		err = nil
	}
	if ended || err != nil {
		a.auditAccount(r, audit.SignOut, r.who.User, err)
	}
	return ended, err
}

func (a *API) members(r *request) (any, error) {
	if _, err := a.ownRealm(r); err != nil {
		return nil, err
	}
	return r.calls.Members(r.Context(), r.who.User, r.URL.Query().Get("after"))
}

// exportAccount adds the account and the photo of the request's user to the parts of an export.
func exportAccount(r *request, parts map[string]any) error {
	own, err := r.calls.Account(r.Context(), r.who.User)
	if err != nil {
		return err
	} else if own != nil {
		parts["account"] = own.View(r.who.SignIn)
	}
	jpeg, err := r.calls.Photo(r.Context(), r.who, r.who.User)
	if err == nil {
		parts["photo"] = jpeg
	} else if httpError(err).Code != "no_photo" {
		return err
	}
	return nil
}
