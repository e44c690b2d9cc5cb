package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/call"
)

const (
	reopenRetry    = time.Second
	reopenAttempts = 60
	reopenedAtOnce = 16
)

// Room is an open room, without its participants.
type Room struct {
	Name             mesh.RoomName `json:"name"` // qualified by its project
	Owner            mesh.NodeID   `json:"owner"`
	Metadata         string        `json:"metadata,omitempty"`
	Regions          mesh.Pin      `json:"regions,omitempty"`
	MaxParticipants  uint32        `json:"max_participants,omitempty"`
	EmptyTimeout     time.Duration `json:"empty_timeout_ns,omitempty"`
	DepartureTimeout time.Duration `json:"departure_timeout_ns,omitempty"`
	MinPlayoutDelay  time.Duration `json:"min_playout_delay_ns,omitempty"`
	MaxPlayoutDelay  time.Duration `json:"max_playout_delay_ns,omitempty"`
	SyncStreams      bool          `json:"sync_streams,omitempty"`
	SubscriberKbit   uint32        `json:"subscriber_kbit,omitempty"`
	PublisherKbit    uint32        `json:"publisher_kbit,omitempty"`
	Agents           string        `json:"agents,omitempty"` // a list of package dispatch, without jobs
}

func roomOf(r mesh.Room) (Room, error) {
	kept := Room{
		Name: r.Name, Owner: r.Owner, Metadata: r.Metadata, Regions: r.Regions, MaxParticipants: r.MaxParticipants, EmptyTimeout: r.EmptyTimeout,
		DepartureTimeout: r.DepartureTimeout, MinPlayoutDelay: r.MinPlayoutDelay, MaxPlayoutDelay: r.MaxPlayoutDelay, SyncStreams: r.SyncStreams,
		SubscriberKbit: r.Ceilings.Subscriber, PublisherKbit: r.Ceilings.Publisher,
	}
	if r.Agents == "" {
		return kept, nil
	}
	agents := dispatch.Parse(r.Agents)
	agents.Forgotten = false
	for i := range agents.Dispatches {
		agents.Dispatches[i].Jobs = nil
	}
	var err error
	kept.Agents, err = agents.Text()
	return kept, err
}

func (r Room) record() mesh.Room {
	return mesh.Room{
		Name: r.Name, CreatedAt: time.Now(), Metadata: r.Metadata, Regions: r.Regions, MaxParticipants: r.MaxParticipants, EmptyTimeout: r.EmptyTimeout,
		DepartureTimeout: r.DepartureTimeout, MinPlayoutDelay: r.MinPlayoutDelay, MaxPlayoutDelay: r.MaxPlayoutDelay, SyncStreams: r.SyncStreams, Agents: r.Agents,
		Ceilings: mesh.Ceilings{Subscriber: r.SubscriberKbit, Publisher: r.PublisherKbit},
	}
}

// writeRooms writes all rooms but those of calls, which end with their mesh.
func (s *Service) writeRooms(ctx context.Context, w *writer, m *Manifest, x extent) error {
	rooms, unanswered, err := s.deps.Rooms(ctx)
	if err != nil {
		return err
	}
	if m.Mesh == "" {
		m.fail("some rooms, perhaps", fmt.Errorf("node %s knows no leader", s.node.ID))
	}
	var bare []string // Only the nodes of a pinned room know its content.
	err = w.addStream(inRooms, func(out io.Writer) error {
		for _, r := range rooms {
			if _, ofCall := call.OfRoom(r.Name.Local()); ofCall {
				continue
			}
			if r.Regions != "" && x.Lean {
				r.Metadata, r.Agents = "", ""
			}
			kept, err := roomOf(r)
			if err == nil {
				err = json.NewEncoder(out).Encode(kept)
			}
			if err != nil {
				return err
			}
			if m.Rooms++; r.Regions != "" && unanswered[r.Name] && !x.Lean {
				bare = append(bare, r.Name.LogValue().String())
			}
		}
		return nil
	})
	if len(bare) > 0 {
		m.fail("the metadata and agents of the pinned rooms "+some(bare), errors.New("their owners do not answer"))
	}
	return err
}

// restoredRooms is the content of roomsFile.
type restoredRooms struct {
	Mesh    string    `json:"mesh"`    // of which the backup was made; empty if that had no leader
	Created time.Time `json:"created"` // identifies the backup; zero from release 0.3, which lists only the node's own rooms
	Rooms   []Room    `json:"rooms"`
	// Restored is when the data folder was restored. The mesh may have forgotten which operators were removed before.
	Restored time.Time `json:"restored,omitzero"`
}

// progressKey names the record in Raft that has the progress.
const progressKey = "restore"

// progress says which rooms a restored mesh has opened, so that a later restore of a node does not undo their deletion.
type progress struct {
	Backup  time.Time     `json:"backup"`  // its Created
	Regions []mesh.Region `json:"regions"` // All rooms that may be in one of these have been opened.
}

func parseProgress(data string) (p progress, err error) {
	if data != "" {
		err = json.Unmarshal([]byte(data), &p)
	}
	return p, err
}

// roomsFor returns the rooms that a node in a region may open, and the pins of the others. Owners do not count, because they may never return.
func roomsFor(region mesh.Region, lines io.Reader) (rooms []Room, otherPins []string, _ error) {
	for d := json.NewDecoder(lines); ; {
		var r Room
		if err := d.Decode(&r); errors.Is(err, io.EOF) {
			return rooms, otherPins, nil
		} else if err != nil {
			return nil, nil, fmt.Errorf("%w: its rooms: %w", ErrDamaged, err)
		}
		if r.Regions.Allows(region) {
			rooms = append(rooms, r)
		} else if !slices.Contains(otherPins, string(r.Regions)) {
			otherPins = append(otherPins, string(r.Regions))
		}
	}
}

// areFor reports whether a mesh takes its rooms from this backup. Any other has kept its rooms, and may have ended some since.
func (k restoredRooms) areFor(id string, founded time.Time, p progress) bool {
	switch {
	case !p.Backup.IsZero():
		return p.Backup.Equal(k.Created)
	case k.Mesh == "":
		return founded.After(k.Created)
	}
	return id != k.Mesh && !founded.IsZero()
}

// Run opens the rooms that a restore has left in the data folder, and then waits for the end of ctx.
func (s *Service) Run(ctx context.Context) error {
	if err := s.reopenRooms(ctx); err != nil && ctx.Err() == nil {
		s.log.Error("rooms of the backup not opened; the next start tries again", "err", err)
	}
	<-ctx.Done()
	return nil
}

// reopenRooms opens the rooms of roomsFile that the mesh has not had yet, and removes that file.
func (s *Service) reopenRooms(ctx context.Context) error {
	var kept restoredRooms
	text, err := os.ReadFile(s.node.path(roomsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err == nil {
		err = json.Unmarshal(text, &kept)
	}
	if err != nil {
		return err
	}
	endTokens := func() error {
		if kept.Restored.IsZero() {
			return nil
		}
		return s.deps.EndOperatorTokens(ctx, kept.Restored)
	}
	_ = endTokens() // It acts on this node at once, and is repeated with a quorum.
	id := s.deps.Mesh()
	for ; id == ""; id = s.deps.Mesh() {
		if !wait.For(ctx, reopenRetry/10) {
			return ctx.Err()
		}
	}
	if err := retry(ctx, endTokens); err != nil {
		return err
	}
	done, err := parseProgress(s.deps.Record(progressKey))
	if err != nil {
		return err
	}
	if kept.areFor(id, s.deps.Founded(id), done) {
		kept.Rooms = slices.DeleteFunc(kept.Rooms, func(r Room) bool { return slices.ContainsFunc(done.Regions, r.Regions.Allows) })
		var all errgroup.Group
		all.SetLimit(reopenedAtOnce)
		for _, r := range kept.Rooms {
			all.Go(func() error { return s.reopen(ctx, r) })
		}
		if err := all.Wait(); err != nil {
			return err
		}
		if err := retry(ctx, func() error { return s.noteProgress(ctx, kept.Created) }); err != nil {
			return err
		}
		s.log.Info("rooms of the backup opened", "rooms", len(kept.Rooms))
	} else {
		s.log.Info("rooms of the backup not opened: the mesh has kept its own")
	}
	return os.Remove(s.node.path(roomsFile))
}

func (s *Service) noteProgress(ctx context.Context, backup time.Time) error {
	return s.deps.UpdateRecord(ctx, progressKey, func(data string) (string, error) {
		p, err := parseProgress(data)
		if err != nil || backup.IsZero() || slices.Contains(p.Regions, s.node.Region) {
			return data, err
		}
		text, err := json.Marshal(progress{backup, append(p.Regions, s.node.Region)})
		return string(text), err
	})
}

func (s *Service) reopen(ctx context.Context, r Room) error {
	if err := retry(ctx, func() error { return s.deps.Reopen(ctx, r.record()) }); err != nil {
		return fmt.Errorf("room %q: %w", r.Name.LogValue(), err)
	}
	return nil
}

func retry(ctx context.Context, f func() error) error {
	for attempt := 1; ; attempt++ {
		if err := f(); err == nil || attempt == reopenAttempts || !wait.For(ctx, reopenRetry) {
			return err
		}
	}
}
