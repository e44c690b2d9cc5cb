package room

import (
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Subscribe stores the explicit request of a local participant to subscribe to some sources, or to unsubscribe. It overrides automatic subscription.
// Requests for unknown sources are kept, because the source may be announced later.
func (r *Room) Subscribe(subscriber mesh.ParticipantID, sources []mesh.SourceID, want bool) []Effect {
	m := r.byID[subscriber]
	if m == nil || !m.local {
		return nil
	}
	known := func(id mesh.SourceID) bool { return r.publishers[id] != nil }
	c := changes{}
	for _, id := range sources {
		pub := r.publishers[id]
		switch {
		case pub == m:
			c.notices = append(c.notices, SubscriptionError{To: subscriber, Source: id})
		case !m.storeRequest(id, want, known):
			c.notices = append(c.notices, SubscriptionError{To: subscriber, Source: id, Unknown: pub == nil})
		case pub != nil:
			r.reconcileSource(&c, m, pub, id)
		}
	}
	return r.finish(&c)
}

// Receives records that a local participant can receive a source to which it is subscribed. A hidden participant does not count.
func (r *Room) Receives(subscriber mesh.ParticipantID, source mesh.SourceID) []Effect {
	if m := r.byID[subscriber]; m == nil || !m.subscriptions[source] || m.record.Permission.Hidden {
		return nil
	}
	return r.RemoteSubscriber(source)
}

// RemoteSubscriber records that a source has a subscriber on another node.
func (r *Room) RemoteSubscriber(source mesh.SourceID) []Effect {
	pub := r.publishers[source]
	if pub == nil || r.subscribed[source] {
		return nil
	}
	r.subscribed[source] = true
	return []Effect{FirstSubscriber{Publisher: pub.record.ID, Source: source}}
}

// reconcileSubscribers updates the subscriptions of all local participants to pub's sources.
func (r *Room) reconcileSubscribers(c *changes, pub *member) {
	if len(pub.record.Sources) == 0 {
		return
	}
	for _, sub := range r.locals {
		r.reconcile(c, sub, pub)
	}
}

// reconcileSubscriptions updates the subscriptions of a participant to all sources, if it is local.
func (r *Room) reconcileSubscriptions(c *changes, sub *member) {
	if !sub.local {
		return
	}
	for _, pub := range r.withSources {
		r.reconcile(c, sub, pub)
	}
}

func (r *Room) reconcile(c *changes, sub, pub *member) {
	if sub == pub {
		return
	}
	for i := range pub.record.Sources {
		r.reconcileSource(c, sub, pub, pub.record.Sources[i].ID)
	}
}

// reconcileSource starts or ends the subscription to a source if necessary.
func (r *Room) reconcileSource(c *changes, sub, pub *member, id mesh.SourceID) {
	sub.served = sub.served || sub.record.Permission.CanSubscribe
	wanted := sub.wants(id) && (sub.record.Permission.CanSubscribe || sub.record.Ringing() && !sub.served) && !pub.record.Permission.Hidden &&
		(!sub.record.Viewer() || pub.record.Broadcast())
	allowed := pub.allows(sub.record.Identity, id) && !r.withholds(sub, pub)
	if sub.subscriptions[id] && (!wanted || !allowed) {
		c.detach(sub, id)
	}
	if !wanted || !allowed {
		delete(sub.postponed, id)
	}
	permission := func(ok bool) {
		c.permissions = append(c.permissions, SubscriptionPermission{To: sub.record.ID, Publisher: pub.record.ID, Source: id, Allowed: ok})
	}
	switch {
	case !wanted:
		delete(sub.denied, id)
	case !allowed && !sub.denied[id]:
		sub.denied[id] = true
		permission(false)
	case allowed && !sub.subscriptions[id]:
		if sub.denied[id] {
			delete(sub.denied, id)
			permission(true)
		}
		if r.postpone(c, sub, id) {
			return
		}
		sub.subscriptions[id] = true
		src, _ := pub.record.Source(id)
		c.attaches = append(c.attaches, Attach{Subscriber: sub.record.ID, Publisher: pub.record, Source: *src})
	}
}

// changes collects the effects of one operation, in the order of the fields. For the reasons see the package comment.
type changes struct {
	detaches      []Effect
	announcements []Effect
	permissions   []Effect
	attaches      []Effect
	notices       []Effect

	freed []*member // participants with postponed subscriptions, one of whose subscriptions has ended
}

func (c *changes) detach(sub *member, id mesh.SourceID) {
	delete(sub.subscriptions, id)
	if len(sub.postponed) > 0 {
		c.freed = append(c.freed, sub)
	}
	c.detaches = append(c.detaches, Detach{Subscriber: sub.record.ID, Source: id})
}

func (c *changes) announce(to []mesh.ParticipantID, p *mesh.Participant) {
	if p != nil {
		c.announceAll(to, []mesh.Participant{*p})
	}
}

func (c *changes) announceAll(to []mesh.ParticipantID, ps []mesh.Participant) {
	if len(to) > 0 && len(ps) > 0 {
		c.announcements = append(c.announcements, ParticipantsChanged{To: to, Participants: ps})
	}
}

// finish ends an operation, and returns its effects.
func (r *Room) finish(c *changes) []Effect {
	r.followConsentPolicy(c)
	for _, sub := range c.freed {
		r.startPostponed(c, sub)
	}
	return slices.Concat(c.detaches, c.announcements, c.permissions, c.attaches, c.notices)
}

func (r *Room) others(m *member) []mesh.ParticipantID {
	ids := make([]mesh.ParticipantID, 0, len(r.locals))
	for _, o := range r.locals {
		if o != m {
			ids = append(ids, o.record.ID)
		}
	}
	return ids
}

func (r *Room) sortedSubscriptions(m *member) []mesh.SourceID {
	return slices.Sorted(maps.Keys(m.subscriptions))
}
