package raft

import (
	"context"
	"fmt"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// The group stores settings for each room beside its owner, so that an empty room keeps them when its owner restarts or dies. The
// group does not interpret them.

// MaxSettingsBytes is the maximum length of Entry.Settings: a room's metadata (mesh.MaxMetadataBytes) and some numbers.
const MaxSettingsBytes = 516 << 10

const (
	maxAllSettings = 256 << 20 // bytes of all rooms' long settings; see usage.go
	maxOfProject   = 32 << 20  // the same for each project but the default one
	shortSettings  = 2 << 10   // A snapshot stores longer settings outside of its entries.
)

// ClaimFor is like Claim, with all fields of a new entry. e.Owner is the candidate; e.Epoch is ignored.
func (o *Ownership) ClaimFor(ctx context.Context, e Entry) (Entry, bool, error) {
	return o.claim(ctx, command{
		kind: opClaim, room: e.Room, id: e.ID, node: e.Owner, created: e.Created, digest: e.ConfigDigest, settings: e.Settings,
	})
}

// Describe replaces the settings of the room with the given epoch. It returns a *StaleEpochError (ErrStaleEpoch) if the room has
// another epoch or is not open, otherwise errors like Claim.
func (o *Ownership) Describe(ctx context.Context, room mesh.RoomName, epoch uint64, settings string) error {
	_, err := o.call(ctx, command{kind: opDescribe, room: room, epoch: epoch, settings: settings})
	return err
}

// describe changes the settings of an open room.
func (t *table) describe(c command, current Entry) result {
	if current.Epoch != c.epoch {
		return result{outcome: outcomeStale, entry: current}
	}
	if current.Settings == c.settings {
		return result{outcome: outcomeOK, entry: current}
	}
	current.Settings = t.reserveSettings(c.room, c.settings, current.Settings)
	t.entries[c.room] = current
	return result{outcome: outcomeOK, entry: current, changed: true}
}

// reserveSettings replaces a room's settings in the total size and returns them, or "" if the total or the project's part would be exceeded.
// A leader refuses such commands, but one of release 0.4 does not.
func (t *table) reserveSettings(room mesh.RoomName, settings, before string) string {
	in, size := room.Project(), counted(settings)
	t.countSettings(in, -counted(before))
	if t.settings+size > maxAllSettings || t.settingsOf[in]+size > maxOfProject {
		return ""
	}
	t.countSettings(in, size)
	return settings
}

func (t *table) countSettings(in mesh.Project, change int) {
	t.settings += change
	if in == mesh.DefaultProject {
		return
	}
	if t.settingsOf[in] += change; t.settingsOf[in] == 0 {
		delete(t.settingsOf, in)
	}
}

// counted returns the bytes of some settings that count for the total. Short ones are always kept, because a room's pin must not get lost.
func counted(settings string) int {
	if len(settings) <= shortSettings {
		return 0
	}
	return len(settings)
}

// longSettings returns the settings that a snapshot stores outside of its entries.
func longSettings(entries []Entry) []*ownershippb.Settings {
	var out []*ownershippb.Settings
	for _, e := range entries {
		if len(e.Settings) > shortSettings {
			out = append(out, &ownershippb.Settings{Room: string(e.Room), Settings: []byte(e.Settings)})
		}
	}
	return out
}

// restoreSettings adds settings from a snapshot.
func (t *table) restoreSettings(m *ownershippb.Settings) error {
	e, open := t.entries[mesh.RoomName(m.GetRoom())]
	if !open || e.Settings != "" || len(m.GetSettings()) > MaxSettingsBytes {
		return fmt.Errorf("%w: settings of room %q contradict the other entries", ErrInvalid, m.GetRoom())
	}
	e.Settings = t.reserveSettings(e.Room, string(m.GetSettings()), "")
	t.entries[e.Room] = e
	return nil
}
