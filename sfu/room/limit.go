package room

import "github.com/meridian-sfu/meridian/internal/mesh"

// LimitSubscriptions sets to how many sources each local participant is subscribed at most; 0 is no limit. Further subscriptions start when
// others end, the oldest first. It is called before the first participant is attached.
func (r *Room) LimitSubscriptions(most int) { r.maxSubscriptions = most }

func (r *Room) atLimit(sub *member) bool {
	return r.maxSubscriptions > 0 && len(sub.subscriptions) >= r.maxSubscriptions
}

// postpone reports whether a subscription that would start now has to wait.
func (r *Room) postpone(c *changes, sub *member, id mesh.SourceID) bool {
	if !r.atLimit(sub) {
		delete(sub.postponed, id)
		return false
	}
	if sub.postponed == nil {
		sub.postponed = map[mesh.SourceID]uint64{}
	}
	if _, known := sub.postponed[id]; !known {
		r.postponements++
		sub.postponed[id] = r.postponements
		c.notices = append(c.notices, SubscriptionPostponed{To: sub.record.ID, Source: id})
	}
	return true
}

// startPostponed starts as many of a participant's postponed subscriptions as the limit allows.
func (r *Room) startPostponed(c *changes, sub *member) {
	for len(sub.postponed) > 0 && !r.atLimit(sub) {
		var oldest mesh.SourceID
		place := r.postponements
		for id, at := range sub.postponed {
			if at <= place {
				oldest, place = id, at
			}
		}
		delete(sub.postponed, oldest)
		r.reconcileSource(c, sub, r.publishers[oldest], oldest)
	}
}
