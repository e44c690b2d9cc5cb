package directory

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file commits the changes that the server API makes to a room's settings. The owner applies a change at once, and answers after the next save
// of its record (settings.go). The table refuses that if the owner has been replaced, so even a request that changes nothing waits for a save.

// restartVersions is what an owner that has restarted adds to the version of its record: more than its former process can have left unsaved.
const restartVersions = 1 << 20

// pendingWrite is a request that waits for its commit.
type pendingWrite struct {
	req       *pb.Request // nil once it is applied
	result    answer
	abandoned <-chan struct{}
	done      chan answer // capacity 1
}

func changesSettings(req *pb.Request) bool {
	return req.GetSetMetadata() != nil || req.GetCreate() != nil
}

// write is call for a request whose answer must last. It returns ErrNoRoom only if a quorum confirms that.
func (d *Directory) write(ctx context.Context, name mesh.RoomName, req *pb.Request) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, d.cfg.CallTimeout)
	defer cancel()
	for {
		switch a, err := d.call(ctx, name, req); {
		case err != nil && ctx.Err() != nil:
			return a, errNotCommitted
		case !errors.Is(err, ErrNoRoom):
			return a, err
		}
		if _, open, err := d.arbiter.Current(ctx, name); err == nil && !open {
			return answer{}, ErrNoRoom
		}
		wait.For(ctx, retryInterval)
	}
}

// checkKept returns an error if the table has committed a room without its settings, as a leader of release 0.4 does when it is full.
func (d *Directory) checkKept(ctx context.Context, m mesh.Room) error {
	if _, keeps := d.deps.Owners.(SettingsStore); !keeps || len(encodeSettings(m, true)) <= maxPinnedSettings {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, d.cfg.CallTimeout)
	defer cancel()
	switch o, _, err := d.arbiter.Current(ctx, m.Name); {
	case err != nil:
		return errNotCommitted
	case o.ID == m.ID && o.Settings == "":
		return unavailable{errors.New("directory: the metadata may not last, because the space for that of all rooms is used up: shorten it, or delete rooms")}
	}
	return nil
}

// commit executes a request that changes the settings, and waits until they are in the table. r may be nil.
func (r *room) commit(ctx context.Context, req *pb.Request) answer {
	if r == nil {
		return notOwner
	}
	ctx, cancel := context.WithTimeout(ctx, r.d.cfg.CallTimeout)
	defer cancel()
	w := &pendingWrite{req: req, abandoned: ctx.Done(), done: make(chan answer, 1)}
	r.post(ctx, func() { r.saved.writes = append(r.saved.writes, w) })
	select {
	case a := <-w.done:
		return a
	case <-r.done:
	case <-ctx.Done():
	}
	return notOwner
}

// applyWrites applies the new writes, and drops those for which nobody waits any more.
func (r *room) applyWrites() {
	ready := len(r.saved.writes) > 0 && r.undoUnsaved()
	r.saved.writes = slices.DeleteFunc(r.saved.writes, func(w *pendingWrite) bool {
		select {
		case <-w.abandoned:
			return true
		default:
		}
		if w.req == nil || r.sequencer.behind || !ready {
			return false
		}
		before := r.meta
		if w.result = r.performWrite(w.req); w.result.status != pb.Status_STATUS_OK {
			w.done <- w.result
			return true
		}
		if w.req = nil; r.meta != before {
			r.sequencer.supersede()
			w.result.room = r.meta
		}
		return false
	})
	if len(r.saved.writes) > 0 && !r.claim.known && r.wantsOwner() {
		r.claim.try(time.Now())
	}
}

// supersede makes the record later than any that an edge has from a former owner, so that restore does not undo a write.
func (s *sequencer) supersede() {
	meta := s.room.meta
	if s.restarted {
		meta.Version, s.restarted = meta.Version+restartVersions, false
		s.room.setMeta(meta)
	}
	s.restored = revisionOf(meta)
}

// carryWrites is called before a new entry is followed. Writes to a provisional room stay valid if its own claim has won, and that may have
// committed them.
func (r *room) carryWrites(o Ownership) {
	switch {
	case !r.claim.won(o) || r.over():
		r.repeatWrites()
	case r.saved.kept == settingsOf(r.meta):
		acknowledge(r.takeWrites(), o)
	}
}

// takeWrites removes the writes that have been applied, and returns them.
func (r *room) takeWrites() []*pendingWrite {
	all := r.saved.writes
	n := slices.IndexFunc(all, func(w *pendingWrite) bool { return w.req != nil })
	if n < 0 {
		n = len(all)
	}
	r.saved.writes = all[n:]
	return all[:n:n]
}

// repeatWrites has the senders of the applied writes repeat them, because the record that they have changed is replaced.
func (r *room) repeatWrites() { refuse(r.takeWrites()) }

func refuse(writes []*pendingWrite) {
	for _, w := range writes {
		w.done <- notOwner
	}
}

func acknowledge(writes []*pendingWrite, o Ownership) {
	for _, w := range writes {
		w.result.room = withOwnership(w.result.room, o)
		w.done <- w.result
	}
}
