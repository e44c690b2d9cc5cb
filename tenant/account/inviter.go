package account

import (
	"context"
	"errors"
	"slices"
)

// WithdrawInvitationsOf withdraws the open invitations that somebody has made as their Invitee.Inviter. It reads all
// accounts. Errors: those of the Store.
func (r *Realm) WithdrawInvitationsOf(ctx context.Context, inviter string) error {
	isTheirs := func(i invitation) bool { return i.Inviter == inviter }
	for after, more := "", inviter != ""; more; more = after != "" {
		page, next, err := r.List(ctx, after)
		if err != nil {
			return err
		}
		for _, a := range page {
			if !slices.ContainsFunc(a.Invitations, isTheirs) {
				continue
			}
			if _, err := r.Change(ctx, a.User, func(a *Account) error {
				a.Invitations = slices.DeleteFunc(a.Invitations, isTheirs)
				return nil
			}); err != nil && !errors.Is(err, ErrNoAccount) {
				return err
			}
		}
		after = next
	}
	return nil
}

const sealPurpose = "inviting key"

// lostItsKey reports whether the API key that made an invitation is gone, or has another secret.
func (r *Realm) lostItsKey(i invitation) bool {
	return i.Seal != "" && !r.signed(sealPurpose, i.Secret, i.Seal)
}

// hideKeyless takes such invitations out of an account that is about to be shown. They stay stored, because this node
// may be the only one that lacks the key.
func (r *Realm) hideKeyless(a *Account) {
	if r.Keys != nil && a != nil {
		a.Invitations = slices.DeleteFunc(a.Invitations, r.lostItsKey)
	}
}
