package calls

import (
	"cmp"
	"context"
	"time"

	"github.com/meridian-sfu/meridian/calls/call"
)

// This file is the nodes' part in the end-to-end encryption of calls: they pass sealed keys on, and say what is in a room that gets none.

const (
	putKey Verb = "key"
	askKey Verb = "prepare"
)

const (
	keyWait     = time.Second     // from an answer until its device is let in without a key
	reportTakes = 2 * time.Second // from a change in a room until its owner has it, at most
)

// PutKey gives a call the key that the device of a user has made, and returns the call.
func (s *Service) PutKey(ctx context.Context, who Who, id string, key *call.NewKey) (*call.Call, error) {
	if err := key.Check(); err != nil {
		return nil, Invalid(err)
	}
	return s.decideKey(ctx, id, command{Verb: putKey, User: who.User, Key: key})
}

// AskForKey asks the caller for an early key for a device that rings, and returns the call.
func (s *Service) AskForKey(ctx context.Context, who Who, id, publicKey string) (*call.Call, error) {
	if err := call.CheckPublicKey(publicKey); err != nil {
		return nil, Invalid(err)
	}
	return s.decideKey(ctx, id, command{Verb: askKey, User: who.User, Asker: publicKey})
}

func (s *Service) decideKey(ctx context.Context, id string, c command) (*call.Call, error) {
	id, err := parseID(id)
	if err != nil {
		return nil, err
	}
	c.Call = id
	if invited, sure := s.awaitInvitation(ctx, id, c.User); !invited {
		return s.actOnStored(ctx, c, sure)
	}
	record, err := s.decide(ctx, c)
	if err != nil {
		return nil, err
	}
	return &record.Call, nil
}

// newKey returns the key of a command, or one that every call refuses.
func (c *command) newKey() *call.NewKey { return cmp.Or(c.Key, new(call.NewKey)) }

// HasKeys reports whether a room is that of a call whose devices have keys. They publish their sources anew without encryption once it is recorded.
func (s *Service) HasKeys(ctx context.Context, room string) (has bool) {
	if id, ok := callOf(room); ok {
		s.catchUp(ctx, id, false, func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			has = s.calls[id] != nil && s.calls[id].record.HasPublicKeys()
			return has
		})
	}
	return has
}

// RecorderChanged takes the news that a recorder of this node has joined a room, or has left it. It does not block.
func (s *Service) RecorderChanged(room string) {
	if id, ok := callOf(room); ok {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.passRoomNewsLocked(&roomNews{Call: id, Early: true})
	}
}

// noteOutsidersLocked tells the devices of a call what is in its room without an invitation.
func (s *Service) noteOutsidersLocked(e *entry, present []Participant) {
	var kinds []call.Outsider
	for _, p := range present {
		own := e.record.Of(p.Identity)
		if p.Outsider == call.OutsideRecording || p.Outsider != "" && p.User == "" && (own == nil || !own.In()) {
			kinds = append(kinds, p.Outsider)
		}
	}
	s.changeLocked(e, func(c *changing) { c.SetOutsiders(kinds, s.clock.Now()) })
	if s.clock.Now().Before(e.room.unsureUntil) {
		e.room.next = time.Time{}
	}
}

// admitDeviceLocked lets in a device that has connected while it rang, and has answered. In an encrypted call it waits for the device's key: a keyframe
// that comes before the key is lost, and the picture then takes much longer. early says that the device has an early key.
func (s *Service) admitDeviceLocked(e *entry, i *call.Invitation, early bool) {
	room, identity := e.record.Room, i.Identity
	if until := i.DecidedAt.Add(keyWait); !early && e.record.AwaitsKey() && s.clock.Now().Before(until) {
		if w := e.watch(); until.Before(w.next) {
			w.next = until
		}
		return
	}
	s.inRoomLocked(func(ctx context.Context) { s.deps.Rooms.Admit(ctx, room, identity) })
}
