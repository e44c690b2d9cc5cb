package calls

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/account"
)

// This file gives package account its rows, and takes all else from a device whose sign-in has ended: its inbox, its pushes and its calls.

var _ account.Store = (*Service)(nil)

// Accounts implements account.Store, for any project.
func (s *Service) Accounts(ctx context.Context, p mesh.Project, r *account.Request) ([]account.Row, error) {
	if s = s.Of(p); s == nil {
		return nil, errNoDatabase
	}
	switch out, err := s.db.do(ctx, &store.Request{Accounts: r}); {
	case err != nil:
		return nil, errNoDatabase
	case out.Unconfirmed:
		return nil, errNoQuorum
	default:
		return out.Accounts.Rows, nil
	}
}

// Realm returns the accounts of the project's users. To invite or to sign in, the caller adds the site and the keys.
func (s *Service) Realm() *account.Realm {
	return &account.Realm{
		Project: s.project, People: account.Users, Store: s, Revocations: s.projects.deps.Revocations,
		Prepare: s.prepareAccount, Rename: s.renameAccounts,
	}
}

// renameAccounts gives accounts the names of their users' profiles. If those cannot be read, they keep the names of their invitations.
func (s *Service) renameAccounts(ctx context.Context, accounts ...*account.Account) {
	byUser := map[string]*account.Account{}
	for _, a := range accounts {
		byUser[a.User] = a
	}
	out, err := s.db.do(ctx, &store.Request{Users: slices.Collect(maps.Keys(byUser))})
	for i := 0; err == nil && i < len(out.Users); i++ {
		if u := &out.Users[i]; byUser[u.ID] != nil && u.Name != "" {
			byUser[u.ID].Name = u.Name
		}
	}
}

// Account returns a user's account, or nil if there is none.
func (s *Service) Account(ctx context.Context, id string) (*account.Account, error) {
	a, err := s.Realm().Get(ctx, id)
	if errors.Is(err, account.ErrNoAccount) {
		err = nil
	}
	return a, err
}

// prepareAccount makes the user follow a change of the account. A device that signs in again keeps its pushes and its call.
func (s *Service) prepareAccount(ctx context.Context, c *account.Change) error {
	a := c.Account
	if c.Created || c.Recovered {
		up := store.Update{User: a.User, KeysChanged: c.Recovered}
		if c.Created {
			up.Change.Name = &a.Name
		}
		if _, err := s.Update(ctx, up); err != nil {
			return err
		}
	}
	for _, ended := range c.Ended {
		if a.HasDevice(ended.Device) {
			continue
		}
		s.hangUpOn(ctx, a.User, ended.Device)
		if _, err := s.Update(ctx, store.Update{User: a.User, Device: ended.Device, Remove: true, Lost: true, Where: "sign-out"}); err != nil {
			return err
		}
	}
	return nil
}

// hangUpOn takes a device out of its calls, so that the others change the key at once. If that fails, they do when the call misses it in its room.
func (s *Service) hangUpOn(ctx context.Context, id, device string) {
	for _, callID := range s.gatherLiveCalls(ctx, id) {
		r, err := s.decider.decide(ctx, command{Call: callID, Verb: read})
		if err != nil || r.State == call.Ended {
			continue
		}
		if i := r.Of(id); i != nil && (i.In() || i.State == call.Waiting) && i.Device == r.Tag(device) {
			_, _ = s.decider.decide(ctx, command{Call: callID, Verb: Leave, User: id, Device: device, Leg: i.Leg})
		}
	}
}

// RevocationsChanged makes the service close the inboxes of the sign-ins that are revoked, in all projects and within a tick. It does not block.
func (s *Service) RevocationsChanged() { s.projects.revoked.Add(1) }

// closeRevokedLocked closes the inboxes of revoked sign-ins and of outdated tokens, if there may be new ones.
func (dv *delivery) closeRevokedLocked() {
	if n := dv.revoked.Load() + uint64(dv.db.Placement().Replaced()); n != dv.reviewed {
		dv.reviewed = n
		for in := range dv.users.signedIn {
			if dv.isRevoked(in.who) {
				dv.users.closeInboxLocked(in, ErrSignedOut)
			} else if dv.db.outdates(in.who.Issued) {
				dv.users.closeInboxLocked(in, ErrRestored)
			}
		}
	}
}

func (dv *delivery) isRevoked(who Who) bool {
	return who.SignIn != "" && dv.revocations.Revoked(dv.project, who.SignIn)
}

// Members returns a page of the members who have not opted out.
func (s *Service) Members(ctx context.Context, asker, after string) (*store.Members, error) {
	if err := user.CheckText("after", after, user.MaxIDBytes); err != nil {
		return nil, Invalid(err)
	}
	out, err := s.db.do(ctx, &store.Request{Members: &store.MemberQuery{User: asker, After: after}})
	if err != nil {
		return nil, errNoDatabase
	}
	return out.Members, nil
}

var errNoPhoto = &Refusal{http.StatusNotFound, "no_photo", "the user has no photo, or does not show it to who asks", "show the name's initials"}

// Photo returns a user's profile photo as a JPEG, if who asks may see it.
func (s *Service) Photo(ctx context.Context, who Who, id string) ([]byte, error) {
	out, err := s.db.do(ctx, &store.Request{Users: []string{id}, Photo: id})
	if err != nil {
		return nil, errNoDatabase
	}
	if len(out.Users) == 0 || len(out.Photo) == 0 {
		return nil, errNoPhoto
	}
	if u := &out.Users[0]; !who.Backend && !u.ShowsTo(who.User) && (who.SignIn == "" || !u.ListedFor(who.User)) {
		return nil, errNoPhoto
	}
	return out.Photo, nil
}
