package revocation

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file has what a removal and a change of permissions do to a participant's tokens. A token that does not say when
// it was issued is ordered by its expiry, in records of its own.

// Cutoff separates the tokens from before an event from the later ones. Its times are the first that are not affected.
type Cutoff struct {
	Start  int64 // in Unix seconds
	Expiry int64 // for tokens without a start; 0 if the participant has come with one that has
}

// Remove revokes the tokens of a participant in the room. Unless the cutoff has an Expiry, that includes all tokens
// without a start, whenever they are made. Errors: as Revoke.
func (s *Store) Remove(ctx context.Context, room mesh.RoomName, who mesh.Identity, c Cutoff) error {
	if c.Expiry == 0 {
		return s.publish(ctx, record{keyOf(room, who), c.Start})
	}
	return s.publish(ctx, record{datedTokens.key(room, who), c.Start}, record{undatedTokens.key(room, who), c.Expiry})
}

// Refuses reports whether a participant's token is revoked.
func (s *Store) Refuses(room mesh.RoomName, who mesh.Identity, d mesh.TokenDate) bool {
	scoped, date := datedTokens.key(room, who), d.Start
	if d.Start <= 0 {
		scoped, date = undatedTokens.key(room, who), d.Expiry
	}
	all := keyOf(room, who)
	// Each key of the default project may look like another project's.
	floor := max(s.before(floorKey(all.project())), s.before(floorKey(scoped.project())))
	return d.Start < max(s.before(all), floor) || date < s.before(scoped)
}

// Deny takes permissions from a participant's tokens from before the cutoff, and from those of earlier calls. It
// replaces what those calls took, so with a zero Cutoff it gives permissions back. Errors: as Revoke.
func (s *Store) Deny(ctx context.Context, room mesh.RoomName, who mesh.Identity, c Cutoff, d mesh.Denial) error {
	var news []record
	for k, before := range map[key]int64{datedDenial.key(room, who): c.Start, undatedDenial.key(room, who): c.Expiry} {
		if old := s.before(k); old != 0 || before != 0 {
			news = append(news, denialRecord(k, old, before, d))
		}
	}
	if len(news) == 0 {
		return nil
	}
	return s.publish(ctx, news...)
}

// Denied returns the permissions that were taken from a participant's token.
func (s *Store) Denied(room mesh.RoomName, who mesh.Identity, d mesh.TokenDate) mesh.Denial {
	r, date := record{before: s.before(datedDenial.key(room, who))}, d.Start
	if d.Start == 0 {
		if before := s.before(undatedDenial.key(room, who)); before != 0 {
			r.before, date = before, d.Expiry
		}
	}
	if date >= r.time() {
		return 0
	}
	return r.denial()
}
