package call

import "slices"

// ForBackend returns the call as a backend sees it: without what only nodes need.
func (c *Call) ForBackend() *Call {
	v := *c
	v.SealedKeys, v.Askers, v.HungUp = nil, nil, false
	v.Requests, v.RegionShown, v.Links, v.Quiet = nil, false, nil, 0
	if i := c.Of(c.From); i != nil && !i.Host { // The caller is a host without the flag.
		v.Invitations = slices.Clone(c.Invitations)
		v.Of(c.From).Host = true
	}
	return &v
}

// ForUser returns the call as one of its users sees it. Its region says where the caller is, so it is part of the caller's presence.
func (c *Call) ForUser(user string) *Call {
	v := c.ForBackend()
	v.Key.Sealed, v.Askers = c.sealedFor(user), c.askersFor(user)
	if i := c.Of(user); user != c.From && (!c.RegionShown || i == nil || !i.RangAt.Equal(c.StartedAt)) {
		v.Region = ""
	}
	hidden := func(i Invitation) bool { return !i.Visible() }
	switch own := c.Of(user); {
	case own != nil && (!own.Visible() || own.Guest && !own.In() || c.Meeting && own.Removed):
		return c.fromOutside(own)
	case c.Meeting && !c.IsHost(user) && slices.ContainsFunc(v.Invitations, hidden):
		v.Invitations = slices.DeleteFunc(slices.Clone(v.Invitations), hidden)
	}
	return v
}

// fromOutside returns the call for somebody who has not been admitted or was removed, or for a guest who has left: it says nothing of the others.
func (c *Call) fromOutside(own *Invitation) *Call {
	return &Call{
		ID: c.ID, State: c.State, Room: c.Room, Video: c.Video, Invitations: []Invitation{*own}, Version: c.Version,
		StartedAt: c.StartedAt, AnsweredAt: c.AnsweredAt, EndedAt: c.EndedAt, ChangedAt: c.ChangedAt, Outcome: c.Outcome,
		Meeting: true, Title: c.Title, Link: c.Link, Locked: c.Locked,
	}
}

// QualityForUser returns what a user sees of the call's qualities. Who took part sees the figures of the others, but not where and how these were
// connected. Who did not take part sees nothing of the others.
func (c *Call) QualityForUser(user string, all []Quality) (seen []Quality) {
	own := c.Of(user)
	for _, q := range all {
		if q.User != user {
			if own == nil || own.State != Accepted || own.Guest || own.Removed {
				continue
			}
			q.Region, q.Network = "", "unknown"
		}
		seen = append(seen, q)
	}
	return seen
}
