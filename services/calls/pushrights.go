package calls

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// This file keeps a restore of the database from ringing a device whose user has turned push off there, or whose
// address has gone to another user. Each of the two is the withdrawal of a right in the mesh's revocations.

func pushRight(d store.Unaddressed) string {
	return "push " + d.User + "\x00" + d.Device + "\x00" + d.Taken
}

// pushRights returns the rights that a device needs for an address.
func pushRights(id, device string, a *user.Address) []string {
	return []string{
		pushRight(store.Unaddressed{User: id, Device: device}),
		pushRight(store.Unaddressed{User: id, Device: device, Taken: a.Key()}),
	}
}

// notePushOn comes before an update that sets an address.
func (s *Service) notePushOn(ctx context.Context, up *store.Update) error {
	if err := s.mayGrant(up.User); err != nil {
		return err
	}
	if err := s.giveBack(ctx, pushRights(up.User, up.Device, up.Push)); s.db.Placement().Replaced() != 0 {
		return err
	}
	return nil // Push works without a quorum. The device's next request repeats this.
}

// notePushOff withdraws the rights of the devices that an update has left without an address.
func (s *Service) notePushOff(ctx context.Context, up *store.Update, devices []store.Unaddressed) {
	list, now := s.db.withdrawals, time.Now()
	if list == nil || up.Lost { // The deny list has a lost device.
		return
	}
	var all []func()
	for _, d := range devices {
		s.limits.withdrawals.Take(up.User, 1, now)
		all = append(all, func() { _ = list.Withdraw(ctx, s.project, pushRight(d), now) }) // as in noteWithdrawn
	}
	together(all...)
}

// pushIsOff reports whether the address of a device is one that a restore has brought back.
func (d *database) pushIsOff(p mesh.Project, id string, device *user.Device) bool {
	withdrawn := func(name string) bool { return d.withdrawals.Withdrawn(p, name) }
	return d.Placement().Replaced() != 0 && slices.ContainsFunc(pushRights(id, device.ID, device.Push), withdrawn)
}
