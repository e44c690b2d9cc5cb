package calls

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/internal/denylist"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

const (
	keepPerson       = 2 * time.Minute // A user without connected devices stays at the shard nodes for this long.
	keepReceipts     = 5 * time.Minute // No call rings longer.
	maxUserReceipts  = 512
	maxPeoplePerNode = 1 << 20 // limits the users that this node keeps because of any one other node
)

// userTable has the users whom this node knows. It serves those of its shard (shard.go), follows those whom its
// devices need (interest.go), and shows their presence (presence.go).
type userTable struct {
	*scope
	userDeps

	people   map[string]*person       // guarded by mu
	named    map[mesh.NodeID]int      // guarded by mu; the number of people by person.from
	watchers index[*person]           // guarded by mu; users with an inbox here, by their contacts
	settling map[*person]time.Time    // guarded by mu; until when the presence of a user who has moved is held back
	signedIn map[*inboxState]struct{} // guarded by mu; the inboxes of sign-ins with a passkey
}

type userDeps struct {
	board     *board
	limits    *rateLimits
	policy    *policy
	messenger *messenger
	replicas  *replicator
	history   *historyWriter
	decider   *decider
}

func newUserTable(sc *scope, deps userDeps) *userTable {
	return &userTable{
		scope: sc, userDeps: deps,
		people: map[string]*person{}, named: map[mesh.NodeID]int{}, watchers: index[*person]{},
		settling: map[*person]time.Time{}, signedIn: map[*inboxState]struct{}{},
	}
}

// person is a user whose shard node this node is, or whom it follows.
type person struct {
	id       string
	key      denylist.Key
	reload   bool        // settings outdated, and to be read again
	from     mesh.NodeID // node that first named the user
	user     *user.User  // immutable; nil until the database has answered
	sessions []session   // this node's, and those reported to it as a shard node; copy on write
	lastSeen time.Time   // when the last device disconnected
	forgetAt time.Time   // expiry, deferred by sessions and followers; for the settings, by activity

	receipts   []receipt // latest acknowledgements of the user's devices
	receiptsAt time.Time

	placed    []mesh.NodeID             // the user's shard nodes at the latest check
	followers map[mesh.NodeID]following // nodes that follow the user at this shard node
	reported  activity                  // as last sent to the followers that watch

	shard []mesh.NodeID // where this node follows the user; nil if it does not
	told  *userState    // latest report of the primary, or nil

	inboxes  []*inboxState
	watching []string // contacts under which userTable.watchers has the user
	shown    *shown   // nil until this node has watchers of the user, and knows the user's state
}

// session says which devices of a user are connected to a node.
type session struct {
	Node      mesh.NodeID `json:"node,omitempty"`
	User      string      `json:"user"`
	Devices   []string    `json:"devices,omitempty"` // empty once the session has ended
	Attentive bool        `json:"attentive,omitempty"`
}

// admitLocked returns a person, whom it adds if necessary. It returns nil if another node has named too many.
func (ut *userTable) admitLocked(from mesh.NodeID, id string) *person {
	p := ut.people[id]
	if p == nil && (from == ut.self || ut.named[from] < maxPeoplePerNode) {
		p = &person{id: id, key: ut.keyOf(id), from: from, placed: ut.shardOf(id), forgetAt: ut.clock.Now().Add(keepPerson)}
		ut.people[id] = p
		ut.named[from]++
	}
	return p
}

func (ut *userTable) forgetPersonLocked(p *person) {
	delete(ut.people, p.id)
	delete(ut.settling, p)
	if ut.named[p.from]--; ut.named[p.from] == 0 {
		delete(ut.named, p.from)
	}
}

func (p *person) needed() bool { return len(p.sessions)+len(p.followers)+len(p.shard) > 0 }

func (ut *userTable) forgetPeopleLocked(now time.Time) {
	for _, p := range ut.people {
		if !p.needed() && now.After(p.forgetAt) {
			ut.forgetPersonLocked(p)
			continue
		}
		if p.receipts != nil && now.Sub(p.receiptsAt) > keepReceipts {
			p.receipts = nil
		}
		if p.user != nil && now.After(p.forgetAt) && !ut.activeLocked(p) {
			ut.expireSettingsLocked(p)
		}
	}
}

// activeLocked reports whether a user has a connected device or a call.
func (ut *userTable) activeLocked(p *person) bool {
	return len(p.sessions)+len(ut.board.liveOf[p.id]) > 0 || p.told != nil && (len(p.told.Sessions) > 0 || p.told.InCall)
}

// expireSettingsLocked drops the settings of a user who is kept only as somebody's contact, and tells no watcher. They would otherwise outlive
// a user whom the database has removed, or whose erasure this node has missed.
func (ut *userTable) expireSettingsLocked(p *person) {
	if p.user = nil; p.shown != nil {
		p.shown = new(shown)
	}
}

func (p *person) ownSession(self mesh.NodeID) session {
	x := session{Node: self, User: p.id}
	for _, in := range p.inboxes {
		x.Devices, x.Attentive = append(x.Devices, in.device), x.Attentive || !in.away
	}
	return x
}

// withOwn returns sessions that a shard node has reported, with this node's own as it is now.
func (p *person) withOwn(self mesh.NodeID, sessions []session) []session {
	return replaceSession(sessions, p.ownSession(self))
}

func replaceSession(sessions []session, x session) []session {
	sessions = slices.DeleteFunc(slices.Clone(sessions), func(o session) bool { return o.Node == x.Node })
	if len(x.Devices) > 0 {
		sessions = append(sessions, x)
	}
	return sessions
}

// setSessionLocked replaces what is known of a user's devices on one node.
func (ut *userTable) setSessionLocked(p *person, x session) {
	var was session
	if n := slices.IndexFunc(p.sessions, func(o session) bool { return o.Node == x.Node }); n >= 0 {
		was = p.sessions[n]
	}
	if p.forgetAt = ut.clock.Now().Add(keepPerson); slices.Equal(x.Devices, was.Devices) && x.Attentive == was.Attentive || len(x.Devices) > maxInboxes {
		return
	}
	p.sessions, p.lastSeen = replaceSession(p.sessions, x), ut.clock.Now()
	ut.showPresenceLocked(p)
	ut.reportLocked(p)
}

// takeUserLocked keeps a user's settings if this node needs them, unless a later version is known. u may be nil.
func (ut *userTable) takeUserLocked(from mesh.NodeID, u *user.User) {
	if ut.policy.current(u) == nil {
		return
	}
	for e := range ut.board.liveOf[u.ID] {
		if e.node() == ut.self {
			e.learnSettings(u)
			ut.reconsiderLocked(e, u.ID)
		}
	}
	p := ut.people[u.ID]
	if p == nil && slices.Contains(ut.shardOf(u.ID), ut.self) {
		p = ut.admitLocked(from, u.ID)
	}
	if p == nil || p.user != nil && u.Version < p.user.Version && ut.policy.current(p.user) != nil {
		return
	}
	old := p.user
	p.user = u
	ut.closeLostLocked(p)
	p.showSettingsLocked()
	ut.watchContactsLocked(p)
	ut.showPresenceLocked(p)
	if old != nil && old.Status != u.Status && len(p.inboxes) > 0 {
		p.tell(Message{Presence: new(ut.stateLocked(p.id).presence())})
	}
	if old == nil || u.Version != old.Version {
		p.forgetAt = ut.clock.Now().Add(keepPerson)
		ut.reportLocked(p)
	}
}

// Update changes a user in the database, and tells the nodes that decide by the user's settings. It returns nil for a user who does not exist.
func (s *Service) Update(ctx context.Context, up store.Update) (*user.User, error) {
	edits := errors.Join(up.Contacts.Check("contacts", user.MaxList), up.Blocked.Check("blocked", user.MaxList))
	if err := errors.Join(up.Change.Check(), edits); err != nil {
		return nil, Invalid(err)
	}
	if up.Push != nil {
		if err := s.push.pusher.Check(up.Push); err != nil {
			return nil, Invalid(err)
		}
		if err := s.notePushOn(ctx, &up); err != nil {
			return nil, err
		}
	}
	found, err := s.db.do(ctx, &store.Request{Update: &up})
	if err != nil {
		return nil, errNoDatabase
	}
	if found.Full != "" {
		return nil, errListFull(found.Full, user.MaxList)
	}
	u := s.users.announce(found.Users, up.User)
	if u != nil && up.Push != nil && up.Seen && u.KeepsOut(up.Device, up.Issued) {
		return nil, errSignedOut
	}
	if up.Push != nil && up.Push.Endpoint != "" { // This request may have created the database, which is to keep the key of the subscription.
		s.push.needWebPushKey(visitTimeout)
	}
	s.users.awaitChanges(ctx, found.Users)
	s.notePushOff(ctx, &up, found.Unaddressed)
	if err := s.policy.commitRestrictions(ctx, &up, found); err != nil {
		return nil, err
	}
	if u != nil && (!up.Contacts.HoldsIn(u.Contacts) || !up.Blocked.HoldsIn(u.Blocked)) {
		return nil, errOldLists
	}
	if up.Verify {
		return u, verifySignOut(u, &up)
	}
	return u, nil
}

// verifySignOut refuses names that are not known, so that nobody takes a mistyped sign-out for a success.
func verifySignOut(u *user.User, up *store.Update) error {
	if u == nil {
		return errNoUser(up.User)
	}
	if lost := u.LostDevice(up.Device); lost != nil && lost.Unknown {
		return &Refusal{
			http.StatusNotFound, "no_device", fmt.Sprintf("no device %q of user %q is known", up.Device, up.User),
			"GET /v1/users/{id} lists the devices; this ID is signed out all the same, in case it has yet to connect",
		}
	}
	return nil
}

var errOldLists = &Refusal{
	http.StatusServiceUnavailable, "database_away",
	"the node with the calls database is of a release that cannot add or remove single entries", "upgrade that node",
}

func errListFull(list string, most int) *Refusal {
	text := fmt.Sprintf("%s would have more than %d users", list, most)
	return &Refusal{http.StatusBadRequest, "invalid", text, "remove some first"}
}

// awaitChanges waits until the shard nodes of users have passed their settings on, so that the next ring need not read
// them.
func (ut *userTable) awaitChanges(ctx context.Context, users []user.User) {
	ctx, cancel := context.WithTimeout(ctx, 2*copyTimeout)
	defer cancel()
	var waiting []func()
	for n := range users {
		for _, node := range ut.shardOf(users[n].ID) {
			// A shard node that has failed is replaced.
			waiting = append(waiting, func() { _, _ = ut.messenger.ask(ctx, node, &request{Changed: &users[n]}) })
		}
	}
	together(waiting...)
}

// announce gives users from the database to their shard nodes, and returns one of them.
func (ut *userTable) announce(users []user.User, wanted string) (u *user.User) {
	ut.mu.Lock()
	defer ut.mu.Unlock()
	for i := range users {
		n := &notice{Users: []*user.User{&users[i]}}
		for _, node := range ut.shardOf(users[i].ID) {
			ut.messenger.sendLocked(node, n)
		}
		if ut.takeUserLocked(ut.self, &users[i]); users[i].ID == wanted {
			u = &users[i]
		}
	}
	return u
}

// visit returns the update that a request of a user implies: the user exists, and has the name in the token.
func (who Who) visit() *store.Update {
	up := &store.Update{User: who.User, Seen: !who.Backend, Issued: who.Issued, Token: who.Token}
	if who.Name != "" {
		up.Change.Name = &who.Name
	}
	return up
}

// Meet makes sure that who asks exists, if the database answers at once.
func (s *Service) Meet(ctx context.Context, who Who) { s.resolver.meet(ctx, who, nil) }

// User returns a user's name, settings and devices.
func (s *Service) User(ctx context.Context, id string) (*user.User, error) {
	switch st := s.resolver.lookUpOne(ctx, id, query{}); {
	case !s.resolver.load(ctx, st):
		return nil, errNoDatabase
	case st.User == nil:
		r := errNoUser(id)
		r.Text = fmt.Sprintf("user %q is not known", id)
		return nil, r
	default:
		return st.User, nil
	}
}

// WebPushKey returns the key with which browsers subscribe. It is empty until the database has answered once.
func (s *Service) WebPushKey() string {
	s.push.needWebPushKey(visitTimeout)
	return s.push.pusher.WebPushKey()
}
