package calls

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/account"
)

// Profile returns a user from the database, with the user's consents.
func (s *Service) Profile(ctx context.Context, id string) (*user.User, []user.Consent, error) {
	if !user.IsID(id) {
		return nil, nil, errNoUser(id)
	}
	found, err := s.db.do(ctx, &store.Request{Users: []string{id}, Consents: id})
	switch {
	case err != nil:
		return nil, nil, errNoDatabase
	case len(found.Users) == 0:
		return nil, nil, errNoUser(id)
	}
	return &found.Users[0], found.Consents, nil
}

// EachCall calls f with every call of a user, newest first, and with the user's own quality in it.
func (s *Service) EachCall(ctx context.Context, id string, f func(*call.Call, []call.Quality) error) error {
	for q := (store.Query{User: id, Limit: MaxPage, Qualities: true}); user.IsID(id); {
		calls, qualities, err := s.page(ctx, q)
		if err != nil || len(calls) == 0 {
			return err
		}
		for _, c := range calls {
			own := slices.DeleteFunc(slices.Clone(qualities), func(x call.Quality) bool { return x.Call != c.ID || x.User != id })
			if err := f(c, own); err != nil {
				return err
			}
			q.Before = c.ID
		}
	}
	return nil
}

// Erasure is the receipt for an erased user. It is not kept.
type Erasure struct {
	ID         string       `json:"receipt"`
	User       string       `json:"user"`
	At         time.Time    `json:"erased_at"`
	Erased     store.Erased `json:"erased"`
	AuditLines int          `json:"audit_lines"`
	// Recordings still have the user: they have not ended, are also other people's, or have a file in a bucket that their request named.
	Recordings []string `json:"recordings"`
	// Webhooks counts the events that name the user and still wait for their receivers.
	Webhooks int           `json:"webhook_events_waiting"`
	Nodes    []mesh.NodeID `json:"nodes"`
	// Unreached are down, cut off or have failed. Each finishes the erasure by itself, from the tombstone.
	Unreached []mesh.NodeID `json:"nodes_not_reached"`
}

// Erase removes a user from all nodes and from the database. It may be repeated. A user who is in a call has to leave it first.
func (s *Service) Erase(ctx context.Context, id string) (*Erasure, error) {
	if _, err := s.db.do(ctx, new(store.Request)); err != nil {
		return nil, errNoDatabase
	}
	if err := s.eraseFromLiveCalls(ctx, id); err != nil {
		return nil, err
	}
	accounts := s.Realm() // Its tokens would make the user again.
	accounts.Prepare = nil
	var hadAccount error = account.ErrNoAccount
	if user.IsID(id) {
		hadAccount = accounts.Delete(ctx, id)
	}
	if hadAccount != nil && !errors.Is(hadAccount, account.ErrNoAccount) {
		return nil, hadAccount
	}
	receipt := &Erasure{ID: mesh.NewID("ER_"), User: id, Recordings: []string{}, Nodes: []mesh.NodeID{}, Unreached: []mesh.NodeID{}}
	var mu sync.Mutex
	var wg sync.WaitGroup
	members, down := s.cluster.Roster()
	for _, d := range down {
		receipt.Unreached = append(receipt.Unreached, d.Node)
	}
	for _, node := range members {
		wg.Go(func() {
			a, err := s.forgetOn(ctx, node, id)
			mu.Lock()
			defer mu.Unlock()
			receipt.Recordings, receipt.Webhooks = append(receipt.Recordings, a.Recordings...), receipt.Webhooks+a.Webhooks
			if receipt.AuditLines += a.AuditLines; err == nil {
				receipt.Nodes = append(receipt.Nodes, node)
			} else {
				receipt.Unreached = append(receipt.Unreached, node)
			}
		})
	}
	wg.Wait()
	slices.Sort(receipt.Recordings)
	slices.Sort(receipt.Nodes)
	slices.Sort(receipt.Unreached)
	found, err := s.eraseStored(ctx, id)
	if err != nil {
		return nil, err
	}
	if err := s.policy.commitErasure(ctx, id, found); err != nil {
		return nil, err
	}
	if s.deps.EraseStoredAudit != nil { // From now on the tombstone keeps further lines out.
		lines, err := s.deps.EraseStoredAudit(ctx, id)
		if receipt.AuditLines += lines; err != nil {
			return nil, errNoDatabase
		}
	}
	receipt.At, receipt.Erased = s.clock.Now(), *found.Erased
	if hadAccount == nil {
		receipt.Erased.Accounts++
	}
	return receipt, nil
}

// eraseStored removes a user from the database. The response has the user as last stored, if there was one.
func (s *Service) eraseStored(ctx context.Context, id string) (*store.Response, error) {
	erase := &store.Request{Erase: id}
	if user.IsID(id) {
		erase.Users = []string{id}
	}
	found, err := s.db.do(ctx, erase)
	if err != nil || found.Erased == nil {
		return nil, errNoDatabase
	}
	return found, nil
}

// eraseFromLiveCalls declines the rings of a user, and has the nodes of the calls that go on erase the user from them.
func (s *Service) eraseFromLiveCalls(ctx context.Context, id string) error {
	var commands []command
	for _, callID := range s.gatherLiveCalls(ctx, id) {
		r, err := s.decider.decide(ctx, command{Call: callID, Verb: read}) // Another node's copy may be outdated.
		if errors.Is(err, errUndecided) {
			return err
		} else if err != nil || r.State == call.Ended {
			continue
		}
		switch i := r.Of(id); {
		case i == nil:
			continue
		case i.In():
			return errInCall
		case i.State == call.Waiting:
			commands = append(commands, command{Call: callID, Verb: Leave, User: id})
		case i.State == call.Ringing:
			commands = append(commands, command{Call: callID, Verb: Decline, User: id})
		}
		commands = append(commands, command{Call: callID, Verb: erase, User: id})
	}
	for _, c := range commands {
		_, err := s.decider.decide(ctx, c)
		if errors.Is(err, errUndecided) {
			return err
		} else if err != nil && c.Verb == erase { // the user has accepted meanwhile
			return errInCall
		}
		s.replicas.awaitHolders(ctx, c.Call)
	}
	return nil
}

// gatherLiveCalls makes this node follow the calls of a user that have not ended, and returns their IDs. It asks all
// nodes, because a shard node that is new lacks them.
func (s *Service) gatherLiveCalls(ctx context.Context, id string) (calls []string) {
	var asking []func()
	for _, node := range s.cluster.MemberIDs() {
		asking = append(asking, func() {
			for _, st := range s.resolver.askShard(ctx, node, query{Live: true}, []string{id}) {
				if st != nil {
					s.replicas.follow(id, st.Calls...)
				}
			}
		})
	}
	together(asking...)
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := range s.board.liveOf[id] {
		calls = append(calls, e.record.ID)
	}
	return calls
}

// eraseFromLive executes the verb erase. Every node erases the user from a call that has ended.
func eraseFromLive(c *call.Call, user string) error {
	switch i := c.Of(user); {
	case i == nil || c.State == call.Ended:
	case i.In() || i.State == call.Ringing || i.State == call.Waiting:
		return errInCall
	default:
		c.Erase(user)
	}
	return nil
}

func (s *Service) forgetOn(ctx context.Context, node mesh.NodeID, id string) (a answer, err error) {
	got, err := s.messenger.ask(ctx, node, &request{Erase: id})
	switch {
	case err != nil:
		return a, err
	case got.Problem != "":
		return *got, errors.New(got.Problem)
	}
	return *got, nil
}

// forget removes a user from this node. Afterwards the node writes nothing about the user that it knew before.
func (s *Service) forget(ctx context.Context, id string) (a answer, err error) {
	resume := s.history.writer.Pause()
	s.mu.Lock()
	s.users.eraseLocked(id)
	s.replicas.eraseLocked(id)
	s.history.erase(id)
	s.mu.Unlock()
	resume()
	var inAudit, inRecordings, inWebhooks, inSessions error
	if s.deps.EraseAudit != nil {
		a.AuditLines, inAudit = s.deps.EraseAudit(ctx, id)
	}
	if s.deps.EraseRecordings != nil {
		a.Recordings, inRecordings = s.deps.EraseRecordings(ctx, id)
	}
	if s.deps.EraseWebhooks != nil {
		a.Webhooks, inWebhooks = s.deps.EraseWebhooks(ctx, id)
	}
	if s.deps.EraseSessions != nil {
		inSessions = s.deps.EraseSessions(ctx, id)
	}
	return a, errors.Join(s.projects.wal.Compact(ctx), inAudit, inRecordings, inWebhooks, inSessions)
}

// eraseLocked closes the inboxes of a user, and drops what the table has of the user.
func (ut *userTable) eraseLocked(id string) {
	if p := ut.people[id]; p != nil {
		ut.closeInboxesLocked(p, ErrErased)
		ut.eraseSettingsLocked(p)
		// A report that this node has sent as a shard node may reach a follower after its own erasure.
		ut.tellStateLocked(&userState{ID: id, Erased: true}, slices.Collect(maps.Keys(p.followers))...)
		if !p.needed() {
			ut.forgetPersonLocked(p)
		}
	}
}

// eraseSettingsLocked drops what this node has of a user besides the ID, which others may still have as a contact.
func (ut *userTable) eraseSettingsLocked(p *person) {
	p.user, p.receipts, p.lastSeen = nil, nil, time.Time{}
	if p.told != nil {
		p.told = &userState{ID: p.id}
	}
	ut.showPresenceLocked(p)
}

// eraseLocked removes a user from the calls that have ended and the leftovers, and from what the board knows besides.
func (rp *replicator) eraseLocked(id string) {
	for e := range rp.board.endedOf[id] {
		r := &call.Record{Call: e.record.Clone(), Node: e.record.Node, Epoch: e.record.Epoch}
		r.Erase(id)
		e.record = r
		rp.amendLocked(e, func(v *version) { v.Record = *r })
	}
	for _, e := range rp.board.calls { // also those whose node has erased the user from their record
		e.receipts = slices.DeleteFunc(e.receipts, func(x receipt) bool { return x.User == id })
		delete(e.measured, id)
		delete(e.known, id)
		delete(e.waiting.seenAt, id)
		if job := e.pushes[id]; job != nil {
			job.cancel()
			delete(e.pushes, id)
		}
	}
	for key, l := range rp.leftovers {
		if l.Of(id) != nil {
			rp.leftovers[key] = leftover{&version{*without(&l.Record, id), l.notes}, l.due}
			rp.logLocked(key)
		}
	}
	delete(rp.board.endedOf, id)
}
