package directory

import (
	"cmp"
	"context"
	"hash/fnv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// This file saves a room's settings: its limit, metadata, timeouts and delays. The owner stores them in the ownership table, because an empty room
// has no edge that could send them to a new owner.

const (
	saveInterval = time.Second      // time between two changes of the table, unless the second is urgent
	saveRetry    = 30 * time.Second // replaces saveInterval after a failed change

	// Urgent changes of one room are limited too, because the voters write each to disk and send it to all nodes.
	maxSavesPerSecond      = 20
	maxSavedBytesPerSecond = mesh.MaxMetadataBytes
)

// savedSettings contains the room's settings in the ownership table.
type savedSettings struct {
	kept    mesh.Room       // only the settings are set
	seen    string          // the settings of the entry, as compareSaved last saw them
	visited bool            // as in the table
	saving  bool            // a call is in progress, or the pause after it
	saveAt  time.Time       // earliest time of the next call that is not urgent
	writes  []*pendingWrite // wait for the next call; oldest first
}

// withSettings returns m with the settings from another record.
func withSettings(m, from mesh.Room) mesh.Room {
	m.Metadata, m.AskedMetadata = from.Metadata, from.AskedMetadata
	m.MaxParticipants, m.LimitedAt = from.MaxParticipants, from.LimitedAt
	m.EmptyTimeout, m.DepartureTimeout = from.EmptyTimeout, from.DepartureTimeout
	m.MinPlayoutDelay, m.MaxPlayoutDelay, m.SyncStreams = from.MinPlayoutDelay, from.MaxPlayoutDelay, from.SyncStreams
	m.Ceilings = from.Ceilings
	if !m.Regions.Within(from.Regions) { // A pin is never widened.
		m.Regions = from.Regions
	}
	if from.Agents != "" { // the ownership table may have had no space for them, so a list is never replaced by none
		m.Agents = from.Agents
	}
	return m
}

// settingsOf returns the settings for the ownership table. All nodes have that, so it gets no content of a pinned room.
func settingsOf(m mesh.Room) mesh.Room {
	if m = withSettings(mesh.Room{}, m); m.Regions != "" {
		m.Metadata, m.AskedMetadata, m.Agents = "", 0, ""
	}
	return m
}

// encodeSettings returns the string for the ownership table: the settings, the revision of the record they belong to, and whether
// people have been in the room.
func encodeSettings(m mesh.Room, visited bool) string {
	if len(m.Metadata)+len(m.Agents) > mesh.MaxMetadataBytes {
		m.Agents = "" // the table has no space for both; the room's edges still have the list
	}
	kept := settingsOf(m)
	if m.Regions == "" { // The settings of a pinned room are incomplete, so the record of any edge counts as later.
		kept.Epoch, kept.Version = m.Epoch, max(1, m.Version)
	}
	w := wire.EncodeRoom(kept)
	w.Visited = visited
	b, err := proto.Marshal(w)
	if err != nil {
		return "" // the metadata is not valid UTF-8
	}
	return string(b)
}

func decodeSettings(s string) (mesh.Room, bool) {
	w := new(pb.Room)
	if s == "" || proto.Unmarshal([]byte(s), w) != nil || wire.CheckRoom(w) != nil {
		return mesh.Room{}, false
	}
	return wire.DecodeRoom(w), true
}

// wasVisited reports whether people have been in the room of an entry.
func wasVisited(o Ownership) bool {
	w := new(pb.Room)
	return proto.Unmarshal([]byte(o.Settings), w) == nil && w.GetVisited()
}

// withEntry returns the record of a room that opens on this node, completed from its entry in the ownership table.
func withEntry(m mesh.Room, o Ownership) mesh.Room {
	m = withOwnership(m, o)
	if kept, ok := decodeSettings(o.Settings); ok {
		if kept.Regions != "" {
			m.Agents = ""
		}
		m = withSettings(m, kept)
		m.Version, m.Regions = kept.Version, kept.Regions
	}
	return m
}

// saveIsUrgent reports whether the table lacks what a join needs. Nodes that do not take part in the room learn from it that they have to ask for a
// seat, and with which metadata a join begins.
func (r *room) saveIsUrgent() bool {
	return r.meta.MaxParticipants > 0 && r.saved.kept.MaxParticipants == 0 || settingsOf(r.meta).Metadata != r.saved.kept.Metadata
}

// saveSettings stores the settings in the ownership table if they have changed. Changes that come during a call, or the pause after it, are stored
// together by the next.
func (r *room) saveSettings(now time.Time) {
	if r.currentRole() != RoleOwner || r.sequencer.releasing || r.sequencer.behind || r.saved.saving {
		return
	}
	writes := r.takeWrites()
	if len(writes) == 0 && now.Before(r.saved.saveAt) && (!r.saveIsUrgent() || !r.d.cluster.Quorum()) {
		return
	}
	visited := !r.sequencer.occupiedAt.IsZero()
	if now := settingsOf(r.meta); len(writes) == 0 && r.saved.visited == visited && r.saved.kept == now {
		r.saved.kept = now // now shares its strings with meta, which makes the next comparison cheap
		return
	}
	r.saved.saveAt = now.Add(saveInterval)
	o, settings, asked := r.claim.owner, encodeSettings(r.meta, visited), settingsOf(r.meta)
	r.saved.saving = r.d.spawn(func(ctx context.Context) {
		bounded, cancel := context.WithTimeout(ctx, r.d.cfg.CallTimeout)
		defer cancel()
		err := r.d.settingsStore.Describe(bounded, r.name, o.Epoch, settings)
		pause := max(time.Second/maxSavesPerSecond, time.Duration(len(settings))*time.Second/maxSavedBytesPerSecond)
		if err != nil {
			pause = saveInterval
			refuse(writes)
		} else {
			acknowledge(writes, o)
		}
		wait.For(ctx, time.Until(now.Add(pause)))
		r.post(ctx, func() {
			r.saved.saving = false
			switch {
			case err != nil:
				r.saved.saveAt = time.Now().Add(jitter(saveRetry))
				r.d.log.Debug("settings of the room not saved", "room", r.name, "err", err)
			case r.claim.owner.Epoch == o.Epoch:
				r.saved.kept, r.saved.visited = asked, visited
			}
		})
	})
}

// catchUp reads the entry again once the table has caught up. A node that has restarted may get its first table from a voter that lags,
// without what its former process committed. Until then the owner applies no write, saves nothing, and lets no timeout end the room.
func (r *room) catchUp() {
	s := &r.sequencer
	if !s.behind || !r.d.arbiter.CaughtUp() {
		return
	}
	s.behind = false
	o, _ := r.d.deps.Owners.Lookup(r.name)
	kept, ok := decodeSettings(o.Settings)
	if !ok || o.Epoch != r.claim.owner.Epoch || o.Settings == r.claim.owner.Settings {
		return
	}
	r.saved.kept, r.saved.visited, s.restarted = settingsOf(kept), wasVisited(o), true
	if r.saved.visited && s.occupiedAt.IsZero() {
		s.occupiedAt = s.since
	}
	if !s.restored.after(revisionOf(kept)) {
		s.takeSettings(kept)
	}
}

// compareSaved notices a save that was committed after its call had failed: an earlier one of this owner, or one of its former process.
func (r *room) compareSaved(o Ownership) {
	if r.currentRole() != RoleOwner || o.Epoch != r.claim.owner.Epoch || r.sequencer.behind || r.saved.saving || o.Settings == r.saved.seen {
		return
	}
	r.saved.seen = o.Settings
	if kept, ok := decodeSettings(o.Settings); ok {
		r.saved.kept, kept.ID = settingsOf(kept), o.ID
		r.sequencer.restore(wire.EncodeRoom(kept))
	}
}

// configure applies a CreateRoom request to an open room. Only the settings in the request change. A repeated request changes nothing,
// even if the metadata was updated in between.
func (r *room) configure(asked mesh.Room) {
	if meta := r.configured(asked); meta != r.meta {
		r.setMeta(meta)
	}
}

// configured returns the record that configure would set.
func (r *room) configured(asked mesh.Room) mesh.Room {
	if !r.meta.Regions.Within(asked.Regions) { // Create refuses the request.
		return r.meta
	}
	meta := r.meta
	take := func(to *time.Duration, d time.Duration) {
		if d > 0 {
			*to = d
		}
	}
	take(&meta.EmptyTimeout, asked.EmptyTimeout)
	take(&meta.DepartureTimeout, asked.DepartureTimeout)
	if asked.MinPlayoutDelay > 0 || asked.MaxPlayoutDelay > 0 {
		meta.MinPlayoutDelay, meta.MaxPlayoutDelay = asked.MinPlayoutDelay, asked.MaxPlayoutDelay
	}
	meta.SyncStreams = meta.SyncStreams || asked.SyncStreams
	meta.Ceilings.Subscriber = cmp.Or(asked.Ceilings.Subscriber, meta.Ceilings.Subscriber)
	meta.Ceilings.Publisher = cmp.Or(asked.Ceilings.Publisher, meta.Ceilings.Publisher)
	if hash := hashOf(asked.Metadata); hash != 0 && hash != meta.AskedMetadata {
		meta.Metadata, meta.AskedMetadata = asked.Metadata, hash
	}
	if asked.MaxParticipants > 0 && asked.MaxParticipants != meta.MaxParticipants {
		meta.MaxParticipants = asked.MaxParticipants
		if len(r.roster.Records) > 0 {
			meta.LimitedAt = time.Unix(0, time.Now().UnixNano()).UTC() // only the part that the wire format contains
		}
	}
	if meta != r.meta {
		meta.Version++
	}
	return meta
}

func hashOf(s string) uint64 {
	if s == "" {
		return 0
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(s)) // never fails
	return h.Sum64()
}

// ownersWithoutSettings turns an Owners into a SettingsStore that drops the settings.
type ownersWithoutSettings struct{ Owners }

func (f ownersWithoutSettings) ClaimWith(ctx context.Context, room mesh.RoomName, id mesh.RoomID, created time.Time, _ string) (Ownership, error) {
	return f.Claim(ctx, room, id, created)
}

func (ownersWithoutSettings) Describe(context.Context, mesh.RoomName, uint64, string) error {
	return nil
}
