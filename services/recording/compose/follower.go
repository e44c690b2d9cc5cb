package compose

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

const (
	followPoll       = 250 * time.Millisecond
	listPoll         = 2 * time.Second // for new legs
	maxLength        = 30 * 24 * time.Hour
	maxTimelineBytes = 512 << 20
)

// follower reads the timelines of a recording as they grow, and publishes a new plan whenever they have.
type follower struct {
	*run
	legs    map[string]*legReader // by folder
	listed  time.Time
	planned int64 // the bytes of the timelines in the latest plan
	key     keyCheck
}

type legReader struct {
	file   storage.File // nil after an error
	offset int64        // of the first line that has not been read
	events []timeline.Event
}

// first publishes the first plan. A live job waits for the recording to begin.
func (f *follower) first(ctx context.Context) error {
	for {
		if err := patiently(ctx, func() error { return f.update(ctx) }); err != nil {
			return err
		}
		switch plan := f.plan.Load(); {
		case plan != nil && plan.Ended && len(plan.Files) == 0 && !plan.Attended:
			return fmt.Errorf("%w: nobody was in the room", ErrEmpty)
		case plan != nil && !plan.Ended && f.awaitsOwnLeg():
			f.listed = time.Time{}
		case plan != nil:
			return nil
		case !f.job.Live || f.finishing():
			return fmt.Errorf("%w: %s has no folder with a %s", ErrEmpty, f.store.Location(f.job.ID), timeline.FileName)
		}
		if err := wait.Sleep(ctx, followPoll); err != nil {
			return err
		}
	}
}

// awaitsOwnLeg reports whether FragmentedHLS is to go on at the call's present, which only the job's own leg can tell.
func (f *follower) awaitsOwnLeg() bool {
	own := f.legs[timeline.Leg(f.job.Leg, f.job.Node)]
	return f.job.Leg > 1 && f.job.Fragmented() && (own == nil || len(own.events) == 0)
}

// follow publishes plans until the last. A storage that is away delays them.
func (f *follower) follow(ctx context.Context) error {
	for !f.plan.Load().Ended {
		if err := wait.Sleep(ctx, f.poll()); err != nil {
			return err
		}
		if err := patiently(ctx, func() error { return f.update(ctx) }); err != nil {
			return err
		}
	}
	return nil
}

func (f *follower) finishing() bool {
	select {
	case <-f.job.Finish:
		return true
	default:
		return false
	}
}

func (f *follower) update(ctx context.Context) error {
	last := !f.job.Live || f.finishing()
	if len(f.legs) == 0 || time.Since(f.listed) >= listPoll {
		if err := f.findLegs(ctx); err != nil {
			return err
		}
	}
	var legs [][]timeline.Event
	var events, read int64
	for _, name := range slices.Sorted(maps.Keys(f.legs)) {
		if err := f.read(ctx, name, f.legs[name]); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		l := f.legs[name]
		legs, events, read = append(legs, l.events), events+int64(len(l.events)), read+l.offset
	}
	if events == 0 || read == f.planned && !last {
		return nil
	}
	plan := scene.Direct(legs, scene.Options{
		Canvas: image.Pt(f.job.Width, f.job.Height), Layout: f.job.Layout, FixedLayout: f.job.FixedLayout, From: f.position() - 2*stretch, Live: f.job.Live,
	})
	if last {
		plan.Horizon, plan.Ended = plan.End(), true
	}
	if plan.Horizon > maxLength {
		return fmt.Errorf("the timeline lasts %v, and at most %v can be composed", plan.Horizon, maxLength)
	}
	if err := f.key.check(ctx, f.run, plan); err != nil {
		return err
	}
	f.planned = read
	f.noteMutes(legs)
	f.plannedAt.Store(int64(time.Since(f.began)))
	f.plan.Store(plan)
	return nil
}

func (f *follower) findLegs(ctx context.Context) error {
	entries, err := f.store.List(ctx, f.job.ID)
	for _, e := range entries {
		leg, name := path.Split(strings.TrimPrefix(e.Name, f.job.ID+"/"))
		if leg = path.Clean(leg); name == timeline.FileName && leg != "." && !strings.Contains(leg, "/") && f.legs[leg] == nil {
			f.legs[leg] = &legReader{}
		}
	}
	if err == nil {
		f.listed = time.Now()
	}
	return err
}

// read adds the new whole lines of a timeline. A damaged line costs its own event.
func (f *follower) read(ctx context.Context, leg string, l *legReader) (err error) {
	defer func() {
		if err != nil {
			l.close()
		}
	}()
	name := path.Join(f.job.ID, leg, timeline.FileName)
	if l.file == nil {
		var file storage.File
		if file, err = f.store.Open(ctx, name); err == nil {
			l.file = file
		}
	} else {
		err = l.file.Refresh()
	}
	if err != nil || l.file.Size() <= l.offset {
		return err
	}
	if l.file.Size() > maxTimelineBytes {
		return fmt.Errorf("%s has more than %d MB", f.store.Location(name), maxTimelineBytes>>20)
	}
	if _, err := l.file.Seek(l.offset, io.SeekStart); err != nil {
		return err
	}
	data, err := io.ReadAll(l.file)
	if err != nil {
		return err
	}
	for line := range bytes.Lines(data[:bytes.LastIndexByte(data, '\n')+1]) {
		l.offset += int64(len(line))
		switch e, err := timeline.Parse(leg, line); {
		case e.Format > timeline.Format:
			return err
		case err == nil:
			l.add(e)
		case len(bytes.TrimSpace(line)) > 0:
			f.warn(path.Join(leg, timeline.FileName), fmt.Errorf("a line is left out: %w", err))
		}
	}
	return nil
}

// add keeps only the first and the latest of a row of Alive events, so that a quiet hour does not make each plan dearer. The first ones may
// still change the speaker.
func (l *legReader) add(e timeline.Event) {
	const kept = 8 // twice a second at most
	n := len(l.events)
	if e.Type == timeline.Alive && n >= kept && !slices.ContainsFunc(l.events[n-kept:], func(o timeline.Event) bool { return o.Type != timeline.Alive || o.At > e.At }) {
		l.events = l.events[:n-1]
	}
	l.events = append(l.events, e)
}

func (l *legReader) close() {
	if l.file != nil {
		_ = l.file.Close()
		l.file = nil
	}
}

func (f *follower) close() {
	for _, l := range f.legs {
		l.close()
	}
}
