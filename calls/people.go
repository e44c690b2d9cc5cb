package calls

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/calls/internal/denylist"
	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/calls/user"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	keepPerson       = 2 * time.Minute // A user without connected devices stays at the homes for this long.
	keepReceipts     = 5 * time.Minute // No call rings longer.
	maxUserReceipts  = 512
	maxPeoplePerNode = 1 << 20 // It limits the users that this node keeps because of any one other node.
)

// person is a user whose home this node is, or whom it follows.
type person struct {
	id       string
	key      denylist.Key
	reload   bool        // The settings were outdated, and are to be read again.
	from     mesh.NodeID // This node has first named the user.
	user     *user.User  // It is nil until the database has answered. It is replaced, never changed.
	sessions []session   // They are this node's own, and those that it was told as a home. The list is replaced, never changed.
	lastSeen time.Time   // It is when the last device disconnected.
	forgetAt time.Time   // The user is kept beyond it while there are sessions or followers, and the settings while the user is active.

	receipts   []receipt // They are the latest acknowledgements of the user's devices.
	receiptsAt time.Time

	placed    []mesh.NodeID             // They were the user's homes when this node last looked.
	followers map[mesh.NodeID]following // They follow the user at this home.
	reported  activity                  // The followers that watch have it.

	homes []mesh.NodeID // They know that this node follows the user. It is nil if it does not.
	told  *standing     // It is the latest report of the first home, or nil.

	inboxes  []*Inbox
	watching []string // The user is in Service.watchers under these contacts.
	shown    *shown   // It is nil until this node has watchers of the user, and knows the user's standing.
}

// session says which devices of a user are connected to a node.
type session struct {
	Node      mesh.NodeID `json:"node,omitempty"`
	User      string      `json:"user"`
	Devices   []string    `json:"devices,omitempty"` // Without any, the session has ended.
	Attentive bool        `json:"attentive,omitempty"`
}

// admitLocked returns a person, whom it adds if necessary. It returns nil if another node has named too many.
func (s *Service) admitLocked(from mesh.NodeID, id string) *person {
	p := s.people[id]
	if p == nil && (from == s.self || s.named[from] < maxPeoplePerNode) {
		p = &person{id: id, key: s.keyOf(id), from: from, placed: s.homes(id), forgetAt: s.clock.Now().Add(keepPerson)}
		s.people[id] = p
		s.named[from]++
	}
	return p
}

func (s *Service) forgetPersonLocked(p *person) {
	delete(s.people, p.id)
	delete(s.settling, p)
	if s.named[p.from]--; s.named[p.from] == 0 {
		delete(s.named, p.from)
	}
}

func (p *person) needed() bool { return len(p.sessions)+len(p.followers)+len(p.homes) > 0 }

func (s *Service) forgetPeopleLocked(now time.Time) {
	for _, p := range s.people {
		if !p.needed() && now.After(p.forgetAt) {
			s.forgetPersonLocked(p)
			continue
		}
		if p.receipts != nil && now.Sub(p.receiptsAt) > keepReceipts {
			p.receipts = nil
		}
		if p.user != nil && now.After(p.forgetAt) && !s.activeLocked(p) {
			s.expireSettingsLocked(p)
		}
	}
}

// activeLocked reports whether a user has a connected device or a call.
func (s *Service) activeLocked(p *person) bool {
	return len(p.sessions)+len(s.liveOf[p.id]) > 0 || p.told != nil && (len(p.told.Sessions) > 0 || p.told.InCall)
}

// expireSettingsLocked drops the settings of a user who is kept only as somebody's contact, and tells no watcher. They would otherwise outlive
// a user whom the database has removed, or whose erasure this node has missed.
func (s *Service) expireSettingsLocked(p *person) {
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

// withOwn returns sessions that a home has reported, with this node's own as it is now.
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
func (s *Service) setSessionLocked(p *person, x session) {
	var was session
	if n := slices.IndexFunc(p.sessions, func(o session) bool { return o.Node == x.Node }); n >= 0 {
		was = p.sessions[n]
	}
	if p.forgetAt = s.clock.Now().Add(keepPerson); slices.Equal(x.Devices, was.Devices) && x.Attentive == was.Attentive || len(x.Devices) > maxInboxes {
		return
	}
	p.sessions, p.lastSeen = replaceSession(p.sessions, x), s.clock.Now()
	s.showPresenceLocked(p)
	s.reportLocked(p)
}

// takeUserLocked keeps a user's settings if this node needs them, unless a later version is known. u may be nil.
func (s *Service) takeUserLocked(from mesh.NodeID, u *user.User) {
	if s.current(u) == nil {
		return
	}
	for e := range s.liveOf[u.ID] {
		if e.node() == s.self {
			e.learnSettings(u)
			s.reviseLocked(e)
		}
	}
	p := s.people[u.ID]
	if p == nil && slices.Contains(s.homes(u.ID), s.self) {
		p = s.admitLocked(from, u.ID)
	}
	if p == nil || p.user != nil && u.Version < p.user.Version && s.current(p.user) != nil {
		return
	}
	old := p.user
	p.user = u
	p.closeLostLocked()
	s.watchContactsLocked(p)
	s.showPresenceLocked(p)
	if old != nil && old.Status != u.Status && len(p.inboxes) > 0 {
		p.tell(Message{Presence: new(s.standingLocked(p.id).presence())})
	}
	if old == nil || u.Version != old.Version {
		p.forgetAt = s.clock.Now().Add(keepPerson)
		s.reportLocked(p)
	}
}

// Update changes a user in the database, and tells the nodes that decide by the user's settings. It returns nil for a user who does not exist.
func (s *Service) Update(ctx context.Context, up store.Update) (*user.User, error) {
	if err := up.Change.Check(); err != nil {
		return nil, Invalid(err)
	}
	if up.Push != nil {
		if err := s.pusher.Check(up.Push); err != nil {
			return nil, Invalid(err)
		}
	}
	found, err := s.db.do(ctx, &store.Request{Update: &up})
	if err != nil {
		return nil, errNoDatabase
	}
	u := s.announce(found.Users, up.User)
	if u != nil && up.Push != nil && up.Seen && u.KeepsOut(up.Device, up.Issued) {
		return nil, errSignedOut
	}
	if up.Push != nil && up.Push.Endpoint != "" { // This request may have created the database, which is to keep the key of the subscription.
		s.needWebPushKey(visitTimeout)
	}
	s.awaitChanges(ctx, found.Users)
	if err := s.commitRestrictions(ctx, &up, found); err != nil {
		return nil, err
	}
	return u, nil
}

// awaitChanges waits until the homes of users have passed their settings on, so that the next ring need not read them.
func (s *Service) awaitChanges(ctx context.Context, users []user.User) {
	ctx, cancel := context.WithTimeout(ctx, 2*copyTimeout)
	defer cancel()
	var waiting []func()
	for n := range users {
		for _, node := range s.homes(users[n].ID) {
			waiting = append(waiting, func() { _, _ = s.ask(ctx, node, &request{Changed: &users[n]}) }) // A home that has failed is replaced.
		}
	}
	together(waiting...)
}

// announce gives users from the database to their homes, and returns one of them.
func (s *Service) announce(users []user.User, wanted string) (u *user.User) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range users {
		n := &notice{Users: []*user.User{&users[i]}}
		for _, node := range s.homes(users[i].ID) {
			s.sendLocked(node, n)
		}
		if s.takeUserLocked(s.self, &users[i]); users[i].ID == wanted {
			u = &users[i]
		}
	}
	return u
}

// visit returns the update that a request of a user implies: the user exists, and has the name in the token.
func (who Who) visit() *store.Update {
	up := &store.Update{User: who.User, Seen: !who.Backend, Issued: who.Issued}
	if who.Name != "" {
		up.Change.Name = &who.Name
	}
	return up
}

// Meet makes sure that who asks exists, if the database answers at once.
func (s *Service) Meet(ctx context.Context, who Who) { s.meet(ctx, who, nil) }

// User returns a user's name, settings and devices.
func (s *Service) User(ctx context.Context, id string) (*user.User, error) {
	switch st := s.lookUpOne(ctx, id, query{}); {
	case !s.load(ctx, st):
		return nil, errNoDatabase
	case st.User == nil:
		r := errNoUser(id)
		r.Text = fmt.Sprintf("user %q is not known", id)
		return nil, r
	default:
		return st.User, nil
	}
}

// WebPushKey returns the key with which browsers subscribe.
func (s *Service) WebPushKey() string {
	s.needWebPushKey(visitTimeout)
	return s.pusher.WebPushKey()
}
