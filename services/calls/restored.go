package calls

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/internal/denylist"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// This file keeps a restore of the database from undoing what the nodes still know: blocks, sign-outs and
// erasures. linkrights.go does that for links, leak.go and pushrights.go for push addresses.

// versionFloor returns the lowest version of the users of a database that has replaced another, or 0. Versions are
// times, so all that apps have seen of the former one are lower.
func versionFloor(p db.Placement) int64 {
	if p.Replaced() == 0 {
		return 0
	}
	return time.Unix(int64(p.Replaced())+1, 0).UnixMilli()
}

// ErrRestored ends the access token of a sign-in. The database may lack that sign-in, and then nobody could end it.
var ErrRestored = errors.New("the database was restored after the token was issued")

// Outdates reports whether the access tokens of a time get ErrRestored.
func (s *Service) Outdates(issued time.Time) bool { return s.db.outdates(issued) }

func (d *database) outdates(issued time.Time) bool {
	return issued.Unix() < int64(d.Placement().Replaced())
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

// lapse is what a list has of a user, and the database has lost.
type lapse struct {
	user    string
	entry   denylist.Entry
	marks   []denylist.Mark // those of entry that the database lacks
	blocked []string
	since   int64 // the version in the list, if the database has an earlier one
}

// repeatRestrictions writes the blocks and sign-outs into the database that a list from before a scan has and the
// database has lost. The list has only hashes, so it tries every user of the project. It returns the keys of the users
// whom the database lacks, or has only from before their erasure.
func (l *denyList) repeatRestrictions(
	ctx context.Context, st *store.Store, list *denyView, origin int64, found *foundEntries,
) (absent []denylist.Key, _ error) {
	lacked := found.lacked(list)
	if len(lacked) == 0 {
		return nil, nil
	}
	lapses, present := map[mesh.Project]map[denylist.Key]*lapse{}, map[denylist.Key]bool{}
	if err := st.EachUser(ctx, func(p mesh.Project, u *user.User) {
		k := denylist.KeyOf(p, u.ID)
		e := list.entry(k)
		if lacked[k] == nil || u.Version < e.Erased && !list.builtFrom(origin) {
			return
		}
		present[k] = true
		switch orphan := e.IsOrphan(k); {
		case orphan && u.Unnamed.Until >= e.Version: // The user has adopted it, perhaps since the scan.
			found.put(p, u)
			return
		case !orphan && u.Version >= e.Version && list.builtFrom(origin): // A later version has lifted the restriction.
			return
		}
		if lapses[p] == nil {
			lapses[p] = map[denylist.Key]*lapse{}
		}
		e = k.Within(p, e)
		marks := slices.DeleteFunc(lacked[k], func(m denylist.Mark) bool { return !slices.Contains(e.Marks, m) })
		if lapses[p][k] = (&lapse{user: u.ID, entry: e, marks: marks}); u.Version < e.Version {
			lapses[p][k].since = e.Version
		}
	}); err != nil {
		return nil, err
	}
	for k := range lacked {
		if !present[k] {
			absent = append(absent, k)
		}
	}
	return absent, l.repeatLapses(ctx, st, lapses, found)
}

func (l *denyList) repeatLapses(
	ctx context.Context, st *store.Store, lapses map[mesh.Project]map[denylist.Key]*lapse, found *foundEntries,
) error {
	if len(lapses) == 0 {
		return nil
	}
	if err := st.EachUser(ctx, func(p mesh.Project, u *user.User) {
		for k, lp := range lapses[p] {
			if slices.Contains(lp.marks, k.Caller(u.ID)) {
				lp.blocked = append(lp.blocked, u.ID)
			}
		}
	}); err != nil {
		return err
	}
	for p, ofProject := range lapses {
		for k, lp := range ofProject {
			if err := l.repeat(ctx, p, k, lp, found); err != nil {
				return err
			}
		}
	}
	return nil
}

// repeat writes one user's lapse. A mark that nothing explains stays without a name. It may be that of a token, so
// all earlier tokens end.
func (l *denyList) repeat(ctx context.Context, p mesh.Project, k denylist.Key, lp *lapse, found *foundEntries) error {
	out, err := l.write(ctx, &store.Request{Project: p, Users: []string{lp.user}})
	if err != nil || len(out.Users) == 0 {
		return err
	}
	var updates []store.Update
	if len(lp.blocked) > 0 {
		updates = append(updates, store.Update{Blocked: user.ListEdit{Add: lp.blocked}})
	}
	for _, d := range out.Users[0].Devices {
		if (denylist.Entry{Marks: lp.marks}).SignsOut(k, d.ID) {
			updates = append(updates, store.Update{Device: d.ID, Remove: true, Lost: true})
		}
	}
	for _, up := range updates {
		if err := l.update(ctx, p, lp.user, up, found); err != nil {
			return err
		}
	}
	unexplained := func(m denylist.Mark) bool {
		return m != k.Disturbance() && !slices.Contains(found[k.Shard()][k].Marks, m)
	}
	rest := store.Update{Restore: &lp.entry}
	if lp.since != 0 && slices.ContainsFunc(lp.marks, unexplained) {
		rest.TokensFrom = time.UnixMilli(lp.since).Unix() + 1
	}
	return l.update(ctx, p, lp.user, rest, found)
}

func (l *denyList) update(ctx context.Context, p mesh.Project, id string, up store.Update, found *foundEntries) error {
	up.User = id
	out, err := l.write(ctx, &store.Request{Project: p, Update: &up})
	for i := 0; err == nil && i < len(out.Users); i++ {
		found.put(p, &out.Users[i])
	}
	return err
}

// keepOrphans keeps the entries of the users whom a restored database lacks, for as long as it would keep the users.
func (l *denyList) keepOrphans(list *denyView, origin int64, absent []denylist.Key, found *foundEntries) {
	now := l.clock.Now()
	for _, k := range absent {
		switch e := list.entry(k); {
		case !e.IsOrphan(k) && !list.builtFrom(origin):
			found.set(k, k.Orphan(e, now))
		case e.IsOrphan(k) && (l.keepUsers == 0 || now.Sub(time.UnixMilli(e.Version)) < l.keepUsers):
			found.set(k, e)
		}
	}
}

// adopting returns an update that also stores its user's entry, if that is an orphan. up may be nil.
func (v *denyView) adopting(p mesh.Project, up *store.Update) *store.Update {
	if up == nil {
		return nil
	}
	k := denylist.KeyOf(p, up.User)
	if !v.entry(k).IsOrphan(k) {
		return up
	}
	with := *up
	with.Restore = new(k.Within(p, v.entry(k)))
	return &with
}

// unblockInOrphans lifts the blocks of an ID by the users whom a restored database lacks.
func (l *denyList) unblockInOrphans(ctx context.Context, p mesh.Project, id string) error {
	origin := l.db.Placement().Origin()
	unblock := func(s *denylist.Shard) {
		for k, e := range s.Entries {
			s.Entries[k], _ = k.Unblock(e, p, id)
		}
	}
	for n, shard := range l.view().shards {
		for k, e := range shard.Entries {
			if _, changed := k.Unblock(e, p, id); !changed {
				continue
			}
			if err := l.change(ctx, n, origin, unblock); err != nil {
				return err
			}
			break
		}
	}
	return nil
}

// carrier is a user whose settings have marks without names.
type carrier struct {
	id      string
	version int64
	unnamed user.Unnamed
}

// returnedUsers are the carriers who have got their marks on this node, and wait for a scan.
type returnedUsers struct {
	due time.Time // of the next scan; only maintain uses it

	mu       sync.Mutex
	carriers map[mesh.Project][]carrier // guarded by mu
}

func (r *returnedUsers) add(p mesh.Project, c carrier) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.carriers == nil {
		r.carriers = map[mesh.Project][]carrier{}
	}
	r.carriers[p] = append(r.carriers[p], c)
}

// nameReturned names the blocks of the users who have just returned, in at most a tenth of the time. If it fails, the
// next rebuild does that.
func (l *denyList) nameReturned(ctx context.Context, st *store.Store, origin int64) error {
	r, began := &l.returned, time.Now()
	if began.Before(r.due) {
		return nil
	}
	r.mu.Lock()
	carriers := r.carriers
	r.carriers = nil
	r.mu.Unlock()
	err := l.nameBlocks(ctx, st, origin, carriers)
	r.due = began.Add(10 * time.Since(began))
	return err
}

// nameBlock gives a name to a user's block of another that has just mattered, if it has none. u may be nil. It works
// in the background, or its time would tell the other of the block.
func (rs *resolver) nameBlock(u *user.User, other string) {
	if u == nil || !u.Unnamed.Blocks(other) {
		return
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.checkLocked("block "+u.ID+"\x00"+other, func(ctx context.Context) {
		up := &store.Update{User: u.ID, NameBlocks: []string{other}}
		if out, err := rs.db.try(ctx, &store.Request{Update: up}); err == nil {
			rs.users.announce(out.Users, "")
		}
	})
}

// nameBlocks turns marks into ordinary blocks once their users exist, so that they show and can be lifted like others.
// It skips the pairs of users that have not changed since well before the previous rebuild.
func (l *denyList) nameBlocks(
	ctx context.Context, st *store.Store, origin int64, carriers map[mesh.Project][]carrier,
) error {
	if len(carriers) == 0 {
		return nil
	}
	type blocker struct {
		project mesh.Project
		id      string
	}
	blocked, since := map[blocker][]string{}, l.named-time.Minute.Milliseconds()
	if err := st.EachUser(ctx, func(p mesh.Project, u *user.User) {
		for _, c := range carriers[p] {
			if b := (blocker{p, c.id}); max(u.Version, c.version) >= since && c.unnamed.Blocks(u.ID) {
				blocked[b] = append(blocked[b], u.ID)
			}
		}
	}); err != nil {
		return err
	}
	for b, ids := range blocked {
		out, err := l.write(ctx, &store.Request{Project: b.project, Update: &store.Update{User: b.id, NameBlocks: ids}})
		if k := denylist.KeyOf(b.project, b.id); err == nil && len(out.Users) > 0 { // The new version outdates caches.
			err = l.change(ctx, k.Shard(), origin, func(s *denylist.Shard) { s.Put(k, k.Entry(&out.Users[0])) })
		}
		if err != nil {
			return err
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
