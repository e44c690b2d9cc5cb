package calls

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// This file keeps a restore of the database from ringing a device whose user has turned push off there, or whose
// address has gone to another user. The push of each device is a right in the mesh's revocations.

func pushRight(id, device string) string { return "push " + id + "\x00" + device }

// notePushOff withdraws the push of the devices that an update has left without an address.
func (s *Service) notePushOff(ctx context.Context, up *store.Update, changed []user.User) {
	var all []func()
	withdraw := func(id, device string) {
		list, name, now := s.db.withdrawals, pushRight(id, device), time.Now()
		if list != nil && !list.Withdrawn(s.project, name) && s.limits.withdrawals.Allow(id, 1, now) {
			all = append(all, func() { _ = list.Withdraw(ctx, s.project, name, now) }) // as in noteWithdrawn
		}
	}
	for i := range changed {
		switch u := &changed[i]; {
		case u.ID == up.User && up.Remove && !up.Lost: // The deny list has a lost one.
			withdraw(u.ID, up.Device)
		case u.ID != up.User && up.Push != nil:
			for _, d := range u.Devices {
				if d.Push == nil {
					withdraw(u.ID, d.ID)
				}
			}
		}
	}
	together(all...)
}

// pushIsOff reports whether the address of a device is one that a restore has brought back.
func (d *database) pushIsOff(p mesh.Project, id, device string) bool {
	return d.Placement().Replaced() != 0 && d.withdrawals.Withdrawn(p, pushRight(id, device))
}
