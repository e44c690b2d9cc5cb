package calls

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

// This file keeps the inboxes of the users in the table. inbox.go opens and reads them.

// inboxState is an Inbox as its person has it. All its fields but the first two are guarded by scope.mu.
type inboxState struct {
	who    Who
	device string

	person    *person
	notify    func() // may be nil
	queue     []Message
	unacked   map[string]time.Time // time of each event, by its ID
	forgotten time.Time            // of the oldest event that did not fit into unacked; zero if none
	caughtUp  bool                 // the events from the database are queued
	version   int64                // of the user when the inbox was opened, or as last queued; 0 if unknown
	away      bool
	openedAt  time.Time
	heardAt   time.Time
	visitAt   time.Time // when the database is told of the device next
	err       error     // why it is closed
}

// tell queues a message in all inboxes of a user on this node.
func (p *person) tell(m Message) {
	for _, in := range p.inboxes {
		in.tell(m)
	}
}

// showSettingsLocked queues the user's settings for the devices that have another version, in place of any that wait.
func (p *person) showSettingsLocked() {
	for _, in := range p.inboxes {
		if in.version != p.user.Version {
			in.version = p.user.Version
			in.queue = slices.DeleteFunc(in.queue, func(m Message) bool { return m.Settings != nil })
			in.tell(Message{Settings: p.user})
		}
	}
}

// tell queues a message. An inbox that is full gets no more, and its reader closes it.
func (in *inboxState) tell(m Message) {
	if len(in.queue) >= maxMessages && in.err == nil {
		in.err = ErrBehind
	}
	in.addLocked(m)
}

func (in *inboxState) addLocked(m Message) {
	if in.err == nil {
		in.queue = append(in.queue, m)
	}
	switch {
	case m.Call == nil:
	case len(in.unacked) < maxMessages:
		if in.unacked == nil {
			in.unacked = map[string]time.Time{}
		}
		in.unacked[m.Event.ID] = m.Event.At
	case in.forgotten.IsZero():
		in.forgotten = m.Event.At
	}
	in.signal()
}

func (in *inboxState) signal() {
	if in.notify != nil {
		in.notify()
	}
}

func (ut *userTable) addInboxLocked(in *inboxState) {
	p := in.person
	if p.inboxes = append(p.inboxes, in); p.user != nil {
		in.version = p.user.Version
	}
	if in.who.SignIn != "" {
		ut.signedIn[in] = struct{}{}
	}
	ut.metrics.inboxes.Inc()
}

func (ut *userTable) closeInboxLocked(in *inboxState, why error) {
	p := in.person
	i := slices.Index(p.inboxes, in)
	if i < 0 {
		return
	}
	p.inboxes, in.err, in.queue = slices.Delete(p.inboxes, i, i+1), why, nil
	in.signal()
	ut.visitLocked(in)
	delete(ut.signedIn, in)
	ut.metrics.inboxes.Dec()
	ut.announceSessionLocked(p, false)
}

func (ut *userTable) closeInboxesLocked(p *person, why error) {
	for len(p.inboxes) > 0 {
		ut.closeInboxLocked(p.inboxes[0], why)
	}
}

func (p *person) keepsOut(who Who, device string) bool {
	return !who.Backend && p.user != nil && p.user.KeepsOut(device, who.Issued)
}

// closeLostLocked closes the inboxes of the devices that were signed out.
func (ut *userTable) closeLostLocked(p *person) {
	for _, in := range slices.Clone(p.inboxes) {
		if p.keepsOut(in.who, in.device) {
			ut.closeInboxLocked(in, ErrSignedOut)
		}
	}
}

// visitLocked queues for the database when the device was seen, and how far it has read.
func (ut *userTable) visitLocked(in *inboxState) {
	v := store.Visit{User: in.person.id, Device: in.device, Seen: ut.clock.Now()}
	if in.caughtUp {
		v.ReadUntil = in.heardAt.Add(-lateEvents)
		unread := func(at time.Time) {
			if !at.IsZero() && !at.After(v.ReadUntil) {
				v.ReadUntil = at.Add(-time.Millisecond)
			}
		}
		unread(in.forgotten)
		for _, at := range in.unacked {
			unread(at)
		}
	}
	in.visitAt = v.Seen.Add(visitInterval)
	if !call.IsGuest(v.User) {
		ut.history.visit(v)
	}
}

// announceSessionLocked tells the shard nodes of a user which devices are connected here, and with withSettings what
// the user has chosen.
func (ut *userTable) announceSessionLocked(p *person, withSettings bool) {
	ut.setSessionLocked(p, p.ownSession(ut.self))
	ut.watchContactsLocked(p)
	ut.declareLocked(p, withSettings)
}
