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
)

// eraser removes a user from calls and from the nodes.
type eraser struct {
	*tenant
	board    *board
	decider  *decider
	delivery *delivery
	journal  *journal
	peers    *messenger
	presence *presenceHub
	recovery *recovery
	replicas *replicator
	resolver *resolver
	users    *userTable
}

// Profile returns a user from the database, with the user's consents.
func (s *Service) Profile(ctx context.Context, id string) (*user.User, []user.Consent, error) {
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
	for q := (store.Query{User: id, Limit: MaxPage, Qualities: true}); ; {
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
	if err := s.eraser.eraseFromLiveCalls(ctx, id); err != nil {
		return nil, err
	}
	accounts := s.Realm() // Its tokens would make the user again.
	accounts.Prepare = nil
	hadAccount := accounts.Delete(ctx, id)
	if hadAccount != nil && !hasNoAccount(hadAccount) {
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
			a, err := s.eraser.forgetOn(ctx, node, id)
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
	found, err := s.db.do(ctx, &store.Request{Users: []string{id}, Erase: id})
	if err != nil || found.Erased == nil {
		return nil, errNoDatabase
	}
	if err := s.policy.commitErasure(ctx, id, found); err != nil {
		return nil, err
	}
	receipt.At, receipt.Erased = s.clock.Now(), *found.Erased
	if hadAccount == nil {
		receipt.Erased.Accounts++
	}
	return receipt, nil
}

// eraseFromLiveCalls declines the rings of a user, and has the nodes of the calls that go on erase the user from them.
func (er *eraser) eraseFromLiveCalls(ctx context.Context, id string) error {
	var commands []command
	for _, callID := range er.gatherLiveCalls(ctx, id) {
		r, err := er.decider.decide(ctx, command{Call: callID, Verb: read}) // Another node's copy may be outdated.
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
		_, err := er.decider.decide(ctx, c)
		if errors.Is(err, errUndecided) {
			return err
		} else if err != nil && c.Verb == erase { // the user has accepted meanwhile
			return errInCall
		}
		er.replicas.awaitHolders(ctx, c.Call)
	}
	return nil
}

// gatherLiveCalls makes this node follow the calls of a user that have not ended, and returns their IDs. It asks all nodes, because a home that
// is new lacks them.
func (er *eraser) gatherLiveCalls(ctx context.Context, id string) (calls []string) {
	var asking []func()
	for _, node := range er.cluster.MemberIDs() {
		asking = append(asking, func() {
			for _, st := range er.resolver.askHome(ctx, node, query{Live: true}, []string{id}) {
				if st != nil {
					er.replicas.follow(id, st.Calls...)
				}
			}
		})
	}
	together(asking...)
	er.mu.Lock()
	defer er.mu.Unlock()
	for e := range er.board.liveOf[id] {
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

func (er *eraser) forgetOn(ctx context.Context, node mesh.NodeID, id string) (a answer, err error) {
	got, err := er.peers.ask(ctx, node, &request{Erase: id})
	switch {
	case err != nil:
		return a, err
	case got.Problem != "":
		return *got, errors.New(got.Problem)
	}
	return *got, nil
}

// eraseSettingsLocked drops what this node has of a user besides the ID, which others may still have as a contact.
func (er *eraser) eraseSettingsLocked(p *person) {
	p.user, p.receipts, p.lastSeen = nil, nil, time.Time{}
	if p.told != nil {
		p.told = &userState{ID: p.id}
	}
	er.presence.showPresenceLocked(p)
}

// forget removes a user from this node. Afterwards the node writes nothing about the user that it knew before.
func (er *eraser) forget(ctx context.Context, id string) (a answer, err error) {
	resume := er.journal.writer.Pause()
	er.mu.Lock()
	if p := er.users.people[id]; p != nil {
		er.delivery.closeInboxesLocked(p, ErrErased)
		er.eraseSettingsLocked(p)
		// A report that this node has sent as a home may reach a follower after its own erasure.
		er.users.tellStateLocked(&userState{ID: id, Erased: true}, slices.Collect(maps.Keys(p.followers))...)
		if !p.needed() {
			er.users.forgetPersonLocked(p)
		}
	}
	for e := range er.board.endedOf[id] {
		r := &call.Record{Call: e.record.Clone(), Node: e.record.Node, Epoch: e.record.Epoch}
		r.Erase(id)
		e.record = r
		er.replicas.amendLocked(e, func(v *version) { v.Record = *r })
	}
	for _, e := range er.board.calls { // also those whose node has erased the user from their record
		e.receipts = slices.DeleteFunc(e.receipts, func(x receipt) bool { return x.User == id })
		delete(e.measured, id)
		delete(e.known, id)
		delete(e.waiting.seenAt, id)
		if job := e.pushes[id]; job != nil {
			job.cancel()
			delete(e.pushes, id)
		}
	}
	for key, l := range er.recovery.leftovers {
		if l.Of(id) != nil {
			er.recovery.leftovers[key] = leftover{&version{*without(&l.Record, id), l.notes}, l.due}
			er.recovery.logLocked(key)
		}
	}
	delete(er.board.endedOf, id)
	er.journal.erase(id)
	er.mu.Unlock()
	resume()
	var inAudit, inRecordings, inWebhooks, inSessions error
	if er.deps.EraseAudit != nil {
		a.AuditLines, inAudit = er.deps.EraseAudit(ctx, id)
	}
	if er.deps.EraseRecordings != nil {
		a.Recordings, inRecordings = er.deps.EraseRecordings(ctx, id)
	}
	if er.deps.EraseWebhooks != nil {
		a.Webhooks, inWebhooks = er.deps.EraseWebhooks(ctx, id)
	}
	if er.deps.EraseSessions != nil {
		inSessions = er.deps.EraseSessions(ctx, id)
	}
	return a, errors.Join(er.pending.Compact(ctx), inAudit, inRecordings, inWebhooks, inSessions)
}
