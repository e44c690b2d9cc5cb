package calls

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

// This file keeps a restore of the database from giving back what was taken from a link: the link itself, a co-host,
// or an admission. Each is a right with a name in the mesh's revocations, and a row counts only without those.

// Withdrawals are the rights that the mesh knows to be taken away, as in revocation.Store.
type Withdrawals interface {
	Withdraw(ctx context.Context, p mesh.Project, name string, until time.Time) error
	GiveBack(ctx context.Context, p mesh.Project, name string) error
	Withdrawn(p mesh.Project, name string) bool
}

// No withdrawal is refused. So that no user fills the mesh's list, one who has made so many in the period grants no
// further right.
const (
	maxWithdrawals   = 1000
	withdrawalPeriod = 10 * day
)

var errManyWithdrawals = &Refusal{
	http.StatusTooManyRequests, "too_many",
	fmt.Sprintf("the user has removed %d links, co-hosts, admissions or push addresses lately", maxWithdrawals),
	"try again later, and let links expire instead",
}

func hostRight(link, host string) string { return link + " host " + host }

func admissionRight(link string, a store.Admission) string { return link + " admits " + string(a) }

// widerAdmissions returns the admissions beyond the hosts that one includes, narrowest first.
func widerAdmissions(a store.Admission) []store.Admission {
	return store.Admissions[1 : max(slices.Index(store.Admissions, a), 0)+1]
}

// rightsBeyond returns the rights that a link has, and another state of it lacks.
func rightsBeyond(l, other *store.Link) (names []string) {
	hosts := other.Hosts.All()
	for _, host := range l.Hosts.All() {
		if !slices.Contains(hosts, host) {
			names = append(names, hostRight(l.ID, host))
		}
	}
	for _, a := range widerAdmissions(l.Admission) {
		if !slices.Contains(widerAdmissions(other.Admission), a) {
			names = append(names, admissionRight(l.ID, a))
		}
	}
	return names
}

func (s *Service) mayGrant(owner string) error {
	if s.limits.withdrawals.Delay(owner, 1, time.Now()) > 0 {
		return errManyWithdrawals
	}
	return nil
}

// noteWithdrawn withdraws rights of a link. If that fails, the nodes that were reached commit it later.
func (s *Service) noteWithdrawn(ctx context.Context, l *store.Link, names ...string) {
	if s.db.withdrawals == nil {
		return
	}
	s.limits.withdrawals.Take(l.User, len(names), time.Now())
	var all []func()
	for _, name := range names {
		all = append(all, func() { _ = s.db.withdrawals.Withdraw(ctx, s.project, name, l.ExpiresAt) })
	}
	together(all...)
}

// giveBack lifts the withdrawals of rights that are granted again.
func (s *Service) giveBack(ctx context.Context, names []string) error {
	var all []func()
	errs := make([]error, len(names))
	for n, name := range names {
		if list := s.db.withdrawals; list != nil && list.Withdrawn(s.project, name) {
			all = append(all, func() { errs[n] = list.GiveBack(ctx, s.project, name) })
		}
	}
	if together(all...); cmp.Or(errs...) != nil {
		return errNoQuorum
	}
	return nil
}

// withoutWithdrawn deletes those of some links again that a restore has brought back, and returns the others without
// their withdrawn rights. Those stay in the rows, since this node may not have heard yet that one is given back.
func (d *database) withoutWithdrawn(ctx context.Context, r *store.Request, links []store.Link) (left []store.Link) {
	if d.withdrawals == nil {
		return links
	}
	withdrawn := func(name string) bool { return d.withdrawals.Withdrawn(r.Project, name) }
	for _, l := range links {
		if withdrawn(l.ID) {
			remove := &store.LinkRequest{ID: l.ID, User: l.User, Remove: true}
			// If this fails, the next read repeats it.
			_, _ = d.router.Do(ctx, &store.Request{Project: r.Project, Now: r.Now, Links: remove})
			continue
		}
		var hosts, former []string
		for _, host := range l.Hosts.All() {
			if withdrawn(hostRight(l.ID, host)) {
				former = append(former, host)
			} else {
				hosts = append(hosts, host)
			}
		}
		l.Hosts, l.FormerHosts = store.ListOf(hosts...), store.ListOf(former...)
		for n, a := range widerAdmissions(l.Admission) {
			if withdrawn(admissionRight(l.ID, a)) {
				l.Admission = store.Admissions[n]
				break
			}
		}
		left = append(left, l)
	}
	return left
}
