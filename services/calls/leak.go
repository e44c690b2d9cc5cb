package calls

import (
	"context"
	"fmt"
	"net/http"
	"sort"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// This file drops the push addresses of a leaked key. So that a restore does not bring them back, each drop withdraws
// one generation of its signer's addresses in the mesh's revocations. Later addresses are of the next.

const (
	maxGenerations = 1 << 20
	generationKept = 366 * day // at least; then its withdrawal may give way in a full list
)

var errOldAddresses = &Refusal{
	http.StatusServiceUnavailable, "database_away",
	"the node with the calls database is of a release that cannot drop a key's push addresses", "upgrade that node",
}

// DropAddresses forgets the push addresses that were set with tokens of a leaked API key, and those whose key is not
// known. It may be repeated.
//
// Addresses do not end whenever their key is gone, as invitations do: after a rotation no closed app would ring.
func (s *Service) DropAddresses(ctx context.Context, key string) (total store.Dropped, _ error) {
	drop, old := store.AddressDrop{Key: key}, false
	err := s.changeUsers(ctx, &store.Request{DropAddresses: &drop}, func(out *store.Response) (more bool) {
		if old = out.Dropped == nil; old {
			return false
		}
		total.OfKey += out.Dropped.OfKey
		total.OfUnknownKey += out.Dropped.OfUnknownKey
		drop.After = out.Dropped.Next
		return drop.After != ""
	})
	if old {
		return total, errOldAddresses
	}
	if err != nil {
		return total, err
	}
	// Only now is the host known to store generations. Without them, no later address would count.
	return total, s.db.endGenerations(ctx, s.project, user.Signer(key), "")
}

func addressRight(signer string, generation int) string {
	return fmt.Sprintf("addresses %d of %s", generation, signer)
}

// generation returns the first generation of a signer's addresses that is not withdrawn.
func (d *database) generation(p mesh.Project, signer string) int {
	return sort.Search(maxGenerations, func(n int) bool {
		return d.withdrawals == nil || !d.withdrawals.Withdrawn(p, addressRight(signer, n))
	})
}

func (d *database) endGenerations(ctx context.Context, p mesh.Project, signers ...string) (err error) {
	if d.withdrawals == nil {
		return nil
	}
	until := d.clock.Now().Add(generationKept)
	for _, signer := range signers {
		if d.withdrawals.Withdraw(ctx, p, addressRight(signer, d.generation(p, signer)), until) != nil {
			err = errNoQuorum
		}
	}
	return err
}

// withGeneration returns a request whose new address, if it has one, is of the current generation.
func (d *database) withGeneration(r *store.Request) *store.Request {
	if r.Update == nil || r.Update.Push == nil {
		return r
	}
	with, up, address := *r, *r.Update, *r.Update.Push
	address.Generation = d.generation(r.Project, address.SetWith)
	with.Update, up.Push = &up, &address
	return &with
}

// hideDropped takes the addresses from a user that a restore has brought back. They stay in their rows.
func (d *database) hideDropped(p mesh.Project, u *user.User) {
	if d.withdrawals == nil {
		return
	}
	for i, device := range u.Devices {
		switch a := device.Push; {
		case a == nil:
		case d.pushIsOff(p, u.ID, &device): // In PushDropped, its app would subscribe again.
			u.Devices[i].Push = nil
		case d.withdrawals.Withdrawn(p, addressRight(a.SetWith, a.Generation)):
			u.Devices[i].Push, u.PushDropped = nil, user.Sorted(append(u.PushDropped, device.ID))
		}
	}
}
