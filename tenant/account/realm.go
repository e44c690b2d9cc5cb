package account

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// A change that finds its row changed is made again, so often and after a random pause of at most so long.
const (
	maxAttempts = 12
	maxPause    = 100 * time.Millisecond
)

// Realm is the accounts of one project's users, or those of the operators. It has no state, so one may be made for each request.
type Realm struct {
	Project     mesh.Project
	People      People
	Store       Store
	Revocations Revocations

	// Site, Title and Keys are needed to invite and to sign in.
	Site  project.Passkeys
	Title string     // names the realm in a person's list of passkeys; may be empty
	Keys  token.Keys // The project's first signs access tokens and challenges.

	// Prepare is told of a change before it is stored, and after its sign-ins were revoked. An error stops the change. It may be called again for
	// the same change, and may be nil.
	Prepare func(context.Context, *Change) error
	// Rename gives accounts that are about to be shown the names that their people have chosen since. It may be nil.
	Rename func(context.Context, ...*Account)
}

// Change is what happens to an account.
type Change struct {
	Account   *Account // as it will be
	Ended     []SignIn
	Created   bool // The account is new.
	Recovered bool // All its passkeys are replaced.
}

// edit is an account while it is changed.
type edit struct {
	*Account
	version   int64 // 0 if there is no row; the edit may then set Account
	recovered bool
	confirm   bool // It must not be lost, as a refresh or a link for a device may.
	deletes   bool
}

// read returns the account that a request selects. Its Account is nil if there is none.
func (r *Realm) read(ctx context.Context, which Request) (*edit, error) {
	if which.ID == "" && which.User == "" {
		return new(edit), nil
	}
	which.People = r.People
	rows, err := r.Store.Accounts(ctx, r.Project, &which)
	if err != nil || len(rows) == 0 {
		return new(edit), err
	}
	a, err := r.withoutRemoved(ctx, rows[0])
	if a == nil {
		return new(edit), err
	}
	return &edit{Account: a, version: rows[0].Version}, err
}

func decode(row Row) (*Account, error) {
	a := new(Account)
	if err := json.Unmarshal([]byte(row.Record), a); err != nil {
		return nil, fmt.Errorf("account: stored record %s: %w", row.ID, err)
	}
	return a, nil
}

// change stores what f makes of an account, and calls f again if somebody else has changed that meanwhile.
func (r *Realm) change(ctx context.Context, which Request, f func(*edit) error) (*Account, error) {
	for range maxAttempts {
		e, err := r.read(ctx, which)
		if err != nil {
			return nil, err
		}
		var before []SignIn
		if e.Account != nil {
			before = slices.Clone(e.SignIns)
		}
		credentials := e.credentials()
		if err := f(e); err != nil {
			return nil, err
		}
		c := &Change{Account: e.Account, Created: e.version == 0, Recovered: e.recovered}
		c.Ended = slices.DeleteFunc(before, func(s SignIn) bool { return e.signIn(s.ID) != nil })
		if err := r.prepare(ctx, c); err != nil {
			return nil, err
		}
		if stored, err := r.write(ctx, e); err != nil {
			return e.Account, err
		} else if stored {
			r.noteRemoved(ctx, credentials, e)
			return e.Account, nil
		}
		if !wait.For(ctx, rand.N(maxPause)) { // #nosec G404 -- spreads load
			break
		}
	}
	return nil, errContended
}

func (r *Realm) prepare(ctx context.Context, c *Change) error {
	errs := make([]error, len(c.Ended))
	var wg sync.WaitGroup
	for i, s := range c.Ended {
		wg.Go(func() { errs[i] = r.Revocations.Revoke(ctx, r.Project, s.ID) })
	}
	wg.Wait()
	if err := cmp.Or(errs...); err != nil || r.Prepare == nil {
		return err
	}
	return r.Prepare(ctx, c)
}

// write reports false if the row has another version than the one that was read.
func (r *Realm) write(ctx context.Context, e *edit) (stored bool, _ error) {
	q := &Request{People: r.People, ID: e.ID, Confirm: e.confirm}
	if e.deletes {
		q.Delete = e.version
		rows, err := r.Store.Accounts(ctx, r.Project, q)
		return len(rows) == 0, err
	}
	record, err := json.Marshal(e.Account)
	if err != nil {
		return false, err
	}
	q.Put = &Row{ID: e.ID, User: e.User, Version: e.version + 1, Joined: len(e.Passkeys) > 0, Record: string(record)}
	rows, err := r.Store.Accounts(ctx, r.Project, q)
	return len(rows) == 1 && rows[0] == *q.Put, err
}

// Get returns the account of a user. Errors: ErrNoAccount, and those of the Store.
func (r *Realm) Get(ctx context.Context, user string) (*Account, error) {
	e, err := r.read(ctx, Request{User: user})
	if err == nil && e.Account == nil {
		err = ErrNoAccount
	}
	r.hideKeyless(e.Account)
	return e.Account, err
}

// List returns a page of the accounts, in no useful order. after is empty or the next of the previous page, which is empty for the last.
func (r *Realm) List(ctx context.Context, after string) (page []*Account, next string, _ error) {
	if err := checkText("after", after, maxIDBytes); err != nil {
		return nil, "", err
	}
	rows, err := r.Store.Accounts(ctx, r.Project, &Request{People: r.People, After: after})
	for i := 0; err == nil && i < len(rows); i++ {
		var a *Account
		if a, err = r.withoutRemoved(ctx, rows[i]); a != nil {
			r.hideKeyless(a)
			page = append(page, a)
		}
	}
	if len(rows) == PageRows {
		next = rows[PageRows-1].ID
	}
	if err == nil {
		r.rename(ctx, page...)
	}
	return page, next, err
}

func (r *Realm) rename(ctx context.Context, accounts ...*Account) {
	if r.Rename != nil && len(accounts) > 0 {
		r.Rename(ctx, accounts...)
	}
}

// Change stores what f makes of a user's account, and revokes the sign-ins that it has ended. f may be called several times. Errors: ErrNoAccount,
// and those of f and of the Store.
func (r *Realm) Change(ctx context.Context, user string, f func(*Account) error) (*Account, error) {
	return r.change(ctx, Request{User: user}, func(e *edit) error {
		if e.confirm = true; e.Account == nil {
			return ErrNoAccount
		}
		return f(e.Account)
	})
}

// Delete ends a user's sign-ins, and deletes the account with its passkeys and invitations. Errors: ErrNoAccount, and those of the Store.
func (r *Realm) Delete(ctx context.Context, user string) error {
	_, err := r.change(ctx, Request{User: user}, func(e *edit) error {
		if e.deletes, e.confirm = true, true; e.Account == nil {
			return ErrNoAccount
		}
		if e.SignOutEverywhere(); r.People == Users && time.Since(e.CreatedAt) < invitationTTL { // The code of FirstInvitation would make it again.
			return r.Revocations.Revoke(ctx, r.Project, firstInvitationOf(user))
		}
		return nil
	})
	return err
}

// SignOut ends the sign-in of a device, and reports whether it had one. Errors: ErrNoAccount, and those of the Store.
func (r *Realm) SignOut(ctx context.Context, user, device string) (ended bool, err error) {
	_, err = r.Change(ctx, user, func(a *Account) error {
		ended = a.HasDevice(device)
		a.end(func(s SignIn) bool { return s.Device == device })
		return nil
	})
	return ended, err
}

// RemovePasskey removes a passkey unless it is the last, and ends the sign-ins that were made with it, except the one that asks. It may be repeated.
func (r *Realm) RemovePasskey(ctx context.Context, user, passkey, asking string) error {
	_, err := r.Change(ctx, user, func(a *Account) error {
		had := len(a.Passkeys)
		if a.Passkeys = slices.DeleteFunc(a.Passkeys, func(p Passkey) bool { return p.ID == passkey }); had > 0 && len(a.Passkeys) == 0 {
			return errLastPasskey
		}
		a.end(func(s SignIn) bool { return s.Passkey == passkey && s.ID != asking })
		return nil
	})
	return err
}
