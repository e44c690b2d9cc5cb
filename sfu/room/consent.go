package room

import "github.com/meridian-sfu/meridian/internal/mesh"

// This file keeps the media of those who have not agreed from agents and other programs, while a recording requires
// consent.

// withholds reports whether a subscriber is a program that has to wait for a publisher's consent.
func (r *Room) withholds(sub, pub *member) bool {
	return r.consentRequired && sub.record.Helper() && !pub.record.Helper() &&
		pub.record.Attributes[mesh.ConsentAttribute] != mesh.ConsentYes
}

// followConsentPolicy updates the subscriptions of programs if such a recording has begun or ended.
func (r *Room) followConsentPolicy(c *changes) {
	required := false
	for _, m := range r.recorders {
		required = required || m.record.Attributes[mesh.RecordingAttribute] == string(mesh.ConsentRequired)
	}
	if required == r.consentRequired {
		return
	}
	r.consentRequired = required
	for _, sub := range r.locals {
		if sub.record.Helper() {
			r.reconcileSubscriptions(c, sub)
		}
	}
}
