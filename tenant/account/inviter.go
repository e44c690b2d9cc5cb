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
