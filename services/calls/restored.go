package calls

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/internal/denylist"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// This file keeps a restore of the database from undoing what the nodes still know: withdrawn links, blocks and
// erasures.

// withdrawalPeriod is the time in which store.MaxLinks withdrawals of a user are revoked. Further ones are only in the
// database, so that no user fills the mesh's list.
const withdrawalPeriod = 24 * time.Hour

// noteWithdrawn revokes a link that is deleted. If that fails, the nodes that were reached commit it later.
func (s *Service) noteWithdrawn(ctx context.Context, owner, id string) {
	if list := s.projects.deps.Revocations; list != nil && s.limits.withdrawals.Allow(owner, 1, time.Now()) {
		_ = list.Revoke(ctx, s.project, id)
	}
}

// withoutWithdrawn deletes those of some links again that a restore has brought back, and returns the others.
func (d *database) withoutWithdrawn(ctx context.Context, r *store.Request, links []store.Link) []store.Link {
	return slices.DeleteFunc(links, func(l store.Link) bool {
		if d.withdrawn == nil || !d.withdrawn.Revoked(r.Project, l.ID) {
			return false
		}
		remove := &store.LinkRequest{ID: l.ID, User: l.User, Remove: true}
		_, _ = d.router.Do(ctx, &store.Request{Project: r.Project, Now: r.Now, Links: remove}) // or with the next read
		return true
	})
}

// foundEntries has the entries that a scan of the database gives, by shard.
type foundEntries [denylist.Shards]map[denylist.Key]denylist.Entry

func (f *foundEntries) put(p mesh.Project, u *user.User) {
	k := denylist.KeyOf(p, u.ID)
	f.set(k, k.Entry(u))
}

func (f *foundEntries) set(k denylist.Key, e denylist.Entry) {
	if f[k.Shard()] == nil {
		f[k.Shard()] = map[denylist.Key]denylist.Entry{}
	}
	f[k.Shard()][k] = e
}

// addErasures is for a mesh that has lost its list.
func (f *foundEntries) addErasures(erasures map[denylist.Key]int64) {
	for k, at := range erasures {
		e := f[k.Shard()][k]
		e.Version, e.Erased = max(e.Version, at), at
		f.set(k, e)
	}
}

// lacked returns the marks of a list that the scan has not found.
func (f *foundEntries) lacked(list *denyView) map[denylist.Key][]denylist.Mark {
	all := map[denylist.Key][]denylist.Mark{}
	for n, shard := range list.shards {
		for k, e := range shard.Entries {
			for _, m := range e.Marks {
				if _, has := slices.BinarySearch(f[n][k].Marks, m); !has {
					all[k] = append(all[k], m)
				}
			}
		}
	}
	return all
}

// repeatBlocks writes the blocks into the database that a list from before a scan has and the database has lost. The
// list has only hashes, so it tries every user of the project, and misses a block of one whom the database lacks.
func (l *denyList) repeatBlocks(
	ctx context.Context, st *store.Store, list *denyView, origin int64, found *foundEntries,
) error {
	lacked := found.lacked(list)
	if len(lacked) == 0 {
		return nil
	}
	blockers := map[mesh.Project]map[denylist.Key]*store.Update{}
	if err := st.EachUser(ctx, func(p mesh.Project, u *user.User) {
		// In the database from which the list was built, a later version has lifted the block.
		if k := denylist.KeyOf(p, u.ID); lacked[k] != nil && (u.Version < list.entry(k).Version || !list.builtFrom(origin)) {
			if blockers[p] == nil {
				blockers[p] = map[denylist.Key]*store.Update{}
			}
			blockers[p][k] = &store.Update{User: u.ID}
		}
	}); err != nil || len(blockers) == 0 {
		return err
	}
	if err := st.EachUser(ctx, func(p mesh.Project, u *user.User) {
		for k, up := range blockers[p] {
			if slices.Contains(lacked[k], k.Caller(u.ID)) {
				up.Blocked.Add = append(up.Blocked.Add, u.ID)
			}
		}
	}); err != nil {
		return err
	}
	for p, updates := range blockers {
		for _, up := range updates {
			if len(up.Blocked.Add) == 0 {
				continue
			}
			out, err := l.write(ctx, &store.Request{Project: p, Update: up})
			if err != nil {
				return err
			}
			for i := range out.Users {
				found.put(p, &out.Users[i])
			}
		}
	}
	return nil
}

// repeatErasures erases everybody again whom another database than the list's has from before their erasure.
func (l *denyList) repeatErasures(ctx context.Context, st *store.Store, list *denyView, found *foundEntries) error {
	if (Tombstones{list: list}).Digest() == 0 {
		return nil
	}
	back, returned := map[mesh.Project][]string{}, map[denylist.Key]bool{}
	if err := st.EachUser(ctx, func(p mesh.Project, u *user.User) {
		if k := denylist.KeyOf(p, u.ID); u.Version < list.entry(k).Erased {
			back[p] = append(back[p], u.ID)
		} else if list.entry(k).Erased != 0 {
			returned[k] = true
		}
	}); err != nil {
		return err
	}
	if err := st.EachWithTimelines(ctx, func(p mesh.Project, id string, firstEnd int64) {
		if k := denylist.KeyOf(p, id); firstEnd < list.entry(k).Erased && !returned[k] {
			back[p] = append(back[p], id)
		}
	}); err != nil {
		return err
	}
	for p, ids := range back {
		for _, id := range ids {
			k := denylist.KeyOf(p, id)
			delete(found[k.Shard()], k)
		}
	}
	return l.erase(ctx, back)
}

// eraseAgain is denyList.erase. Others' blocks of a user stay, since the first erasure may have kept them.
func (ps *projectSet) eraseAgain(ctx context.Context, people map[mesh.Project][]string) error {
	for p, ids := range people {
		s := ps.root.Of(p)
		if s == nil { // The project is deleted with all its rows.
			continue
		}
		for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
			_, err := s.eraseStored(ctx, id)
			if err == nil && user.IsID(id) {
				err = s.delist(ctx, store.Delisting{User: id, KeepBlocks: true}, new(Erasure))
			}
			if err != nil {
				return err
			}
		}
	}
	if ps.deps.EraseStoredAudit == nil {
		return nil
	}
	_, err := ps.deps.EraseStoredAudit(ctx, "")
	return err
}
