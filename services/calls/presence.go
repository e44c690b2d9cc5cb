package calls

import (
	"context"
	"slices"

	"github.com/meridian-sfu/meridian/services/calls/user"
)

// shown is what the watchers of a user on this node were last told.
type shown struct {
	user     *user.User // decides who may see the presence; may be nil
	presence user.Presence
}

// Presence returns the presence of who asks, and that of other users as far as they show it. Without ids they are the contacts of who asks.
func (s *Service) Presence(ctx context.Context, who Who, ids []string) (own user.Presence, others []user.Presence, err error) {
	if err := user.CheckList("users", ids, user.MaxList); err != nil {
		return own, nil, Invalid(err)
	}
	known := s.resolver.meet(ctx, who, ids)
	self := known[who.User]
	if self.User == nil {
		return own, nil, errNoDatabase
	}
	if ids == nil {
		ids = self.User.Contacts
		known = s.resolver.lookUp(ctx, query{Users: ids})
		s.resolver.load(ctx, listOf(known, "")...)
	}
	others = make([]user.Presence, len(ids))
	for i, id := range ids {
		others[i] = user.Presence{User: id, Status: user.Unknown}
		if st := known[id]; st.User != nil && st.User.ShowsTo(who.User) {
			others[i] = st.presence()
		}
	}
	return self.presence(), others, nil
}

// showPresenceLocked tells the users on this node who have p as a contact what has changed for them. It waits while p
// moves to another shard node, which would otherwise show p as offline for a moment.
func (ut *userTable) showPresenceLocked(p *person) {
	if len(ut.watchers[p.id]) == 0 {
		p.shown = nil
		return
	}
	if _, settles := ut.settling[p]; settles || len(p.shard) == 0 || p.told == nil && p.shard[0] != ut.self {
		return
	}
	before, now := p.shown, &shown{user: p.user}
	if p.shown = now; p.user != nil {
		now.presence = ut.stateLocked(p.id).presence()
	}
	if before == nil || *before == *now {
		return
	}
	for w := range ut.watchers[p.id] {
		sees, saw := now.user != nil && now.user.ShowsTo(w.id), before.user != nil && before.user.ShowsTo(w.id)
		switch {
		case sees && (now.presence != before.presence || !saw):
			w.tell(Message{Presence: &now.presence})
		case saw && !sees:
			w.tell(Message{Presence: &user.Presence{User: p.id, Status: user.Unknown}})
		}
	}
}

// watchContactsLocked makes a user with an inbox on this node watch the user's contacts, and any other user nobody.
func (ut *userTable) watchContactsLocked(p *person) {
	var contacts []string
	if len(p.inboxes) > 0 && p.user != nil {
		contacts = p.user.Contacts
	}
	if slices.Equal(contacts, p.watching) {
		return
	}
	before := p.watching
	p.watching = contacts
	for _, id := range contacts {
		watched := len(ut.watchers[id]) > 0
		if ut.watchers.add(id, p); !watched {
			ut.declareWatchLocked(id)
		}
	}
	for _, id := range before {
		if _, stays := slices.BinarySearch(contacts, id); !stays {
			if ut.watchers.remove(id, p); len(ut.watchers[id]) == 0 {
				ut.declareWatchLocked(id)
			}
		}
	}
}

func (ut *userTable) declareWatchLocked(id string) {
	p := ut.admitLocked(ut.self, id)
	ut.declareLocked(p, false)
	ut.showPresenceLocked(p)
}
