package calls

import (
	"cmp"
	"context"
	"time"

	"github.com/meridian-sfu/meridian/services/calls/call"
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
	return s.decider.decideKey(ctx, id, command{Verb: putKey, User: who.User, Key: key})
}

// AskForKey asks the caller for an early key for a device that rings, and returns the call.
func (s *Service) AskForKey(ctx context.Context, who Who, id, publicKey string) (*call.Call, error) {
	if err := call.CheckPublicKey(publicKey); err != nil {
		return nil, Invalid(err)
	}
	return s.decider.decideKey(ctx, id, command{Verb: askKey, User: who.User, Asker: publicKey})
}

func (dc *decider) decideKey(ctx context.Context, id string, c command) (*call.Call, error) {
	id, err := parseID(id)
	if err != nil {
		return nil, err
	}
	c.Call = id
	if invited, sure := dc.awaitInvitation(ctx, id, c.User); !invited {
		return dc.actOnStored(ctx, c, sure)
	}
	record, err := dc.decide(ctx, c)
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
		s.decider.catchUp(ctx, id, false, func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			has = s.board.calls[id] != nil && s.board.calls[id].record.HasPublicKeys()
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
		s.rooms.passRoomNewsLocked(&roomNews{Call: id, Early: true})
	}
}
