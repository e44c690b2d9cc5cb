package account

import (
	"context"
	"slices"
	"sync"
)

// This file keeps a restore of the database from bringing back a right. What leaves an account is also revoked at all
// nodes, so any node that survives knows of it. An operator's account is held, for the case that none does.

// Hold ends the sign-ins and invitations of an account that a backup has brought back. Nobody signs in to it until
// Held is cleared.
func (a *Account) Hold() { a.Held, a.SignIns, a.Invitations = true, nil, nil }

// credentials returns the IDs of what lets a new device in, except links that end with their sign-in. a may be nil.
func (a *Account) credentials() (ids []string) {
	if a == nil {
		return nil
	}
	for i := range a.Passkeys {
		ids = append(ids, a.Passkeys[i].ID)
	}
	for _, i := range a.Invitations {
		if i.By == "" {
			ids = append(ids, i.Secret)
		}
	}
	return ids
}

// noteRemoved revokes what a stored change has taken from an account. The row decides, so a failure is no error: the
// nodes that were reached commit the revocation later.
func (r *Realm) noteRemoved(ctx context.Context, before []string, e *edit) {
	now := e.credentials()
	removed := slices.DeleteFunc(before, func(id string) bool { return slices.Contains(now, id) })
	if e.deletes {
		removed = []string{e.ID}
	}
	var wg sync.WaitGroup
	for _, id := range removed {
		wg.Go(func() { _ = r.Revocations.Revoke(ctx, r.Project, id) })
	}
	wg.Wait()
}

// withoutRemoved returns the account of a row without what is revoked. If that is the account itself, it deletes the
// row again, and returns nil.
func (r *Realm) withoutRemoved(ctx context.Context, row Row) (*Account, error) {
	revoked := func(id string) bool { return r.Revocations.Revoked(r.Project, id) }
	if revoked(row.ID) {
		_, err := r.Store.Accounts(ctx, r.Project, &Request{People: r.People, ID: row.ID, Delete: row.Version})
		return nil, err
	}
	a, err := decode(row)
	if err == nil {
		a.Passkeys = slices.DeleteFunc(a.Passkeys, func(p Passkey) bool { return revoked(p.ID) })
		a.SignIns = slices.DeleteFunc(a.SignIns, func(s SignIn) bool { return revoked(s.ID) })
		a.Invitations = slices.DeleteFunc(a.Invitations, func(i invitation) bool { return revoked(i.Secret) })
	}
	return a, err
}
