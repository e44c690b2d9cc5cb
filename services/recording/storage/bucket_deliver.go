package storage

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/internal/wait"
)

const finishedOnce = 4 // files of an Upload that send parts at a time

// deliver runs two activities, so that a large part never delays a slice: this goroutine sends slices, and another one makes objects.
// Only this one deletes local files, between two slices.
func (b *bucket) deliver(ctx context.Context, u *Upload) bool {
	j := journal{folder: u.folder, id: u.id}
	if u.resumed && !u.insist(ctx, laneGrowing, func() error { return b.resume(ctx, u, j) }) {
		return false
	}
	finisher := &finisher{bucket: b, upload: u, objects: map[*spooled]*destination{}, progress: make(chan struct{}, 1)}
	finishing, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() { finisher.run(finishing) })

	slicer := &slicer{s3: b.s3, upload: u, journal: j, marks: map[*spooled]*[len(strides)]int64{}}
	tick := time.NewTicker(u.interval)
	defer tick.Stop()
	for !u.reap() {
		select {
		case <-tick.C:
			if !slicer.catchUp(ctx) {
				return false
			}
		case <-finisher.progress:
		case <-ctx.Done():
			return false
		}
	}
	return u.insist(ctx, laneGrowing, func() error { return b.removeSlices(ctx, j, maxSlice) })
}

// resume takes over from an earlier process. It drops that process's parts, whose IDs were in its memory. After a power failure the
// slices may have more than the local disk, and then they become the object.
func (b *bucket) resume(ctx context.Context, u *Upload, j journal) error {
	x, err := b.indexes.newest(ctx, j)
	if err != nil {
		return err
	}
	files := u.pending()
	sizes := map[string]int64{}
	for _, f := range files {
		sizes[f.name] = f.snapshot().size
		if p := x.find(f.name); p != nil {
			f.sent.Store(p.Size)
		}
		b.abortUploads(ctx, f.storedName())
	}
	for i := 0; x != nil && i < len(x.Files); i++ {
		if p := &x.Files[i]; p.Size > sizes[p.Name] {
			// With a gap in the slices, the local file is the best there is.
			if err := b.salvageFile(ctx, head{j, x}, p); err != nil && !errors.Is(err, ErrDamaged) {
				return err
			}
		}
	}
	return nil
}

// finisher makes objects of the files of an Upload: it sends a part whenever a file has one, and the rest when the file is closed.
type finisher struct {
	bucket   *bucket
	upload   *Upload
	objects  map[*spooled]*destination
	progress chan struct{} // a file has become whole, or the Upload was closed
}

func (f *finisher) run(ctx context.Context) {
	tick := time.NewTicker(f.upload.interval)
	defer tick.Stop()
	for f.upload.insist(ctx, laneWhole, func() error { return f.round(ctx) }) {
		select {
		case <-tick.C:
		case <-f.upload.wake:
			wait.Wake(f.progress)
		case <-ctx.Done():
			return
		}
	}
}

func (f *finisher) round(ctx context.Context) error {
	var group errgroup.Group
	group.SetLimit(finishedOnce)
	files := f.upload.pending()
	for _, file := range files {
		if file.whole.Load() {
			continue
		}
		to := f.objects[file]
		if to == nil {
			to = &destination{s3: f.bucket.s3, name: file.storedName(), sealed: f.bucket.keys.cut != nil}
			f.objects[file] = to
		}
		if s := file.snapshot(); s.closed || s.size-to.offset >= to.partBytes() {
			group.Go(func() error { return f.advance(ctx, file, s, to) })
		}
	}
	err := group.Wait()
	for file := range f.objects {
		if file.whole.Load() {
			delete(f.objects, file)
		}
	}
	return err
}

func (f *finisher) advance(ctx context.Context, file *spooled, s snapshot, to *destination) error {
	arrived, err := false, error(nil)
	if f.upload.resumed {
		arrived, err = f.has(ctx, to.name, s)
	}
	if err == nil && !arrived {
		err = f.send(ctx, file, s, to)
	}
	if errors.Is(err, errUploadGone) { // Salvage has aborted it, or it was completed and the answer was lost
		if arrived, err = f.has(ctx, to.name, s); err == nil && !arrived {
			to.abort(ctx)
			err = f.send(ctx, file, s, to)
		}
	}
	if err == nil && s.closed {
		file.whole.Store(true)
		wait.Wake(f.progress)
	}
	return err
}

// has reports whether an object has all of a closed file.
func (f *finisher) has(ctx context.Context, name string, s snapshot) (bool, error) {
	o, err := f.bucket.peek(ctx, name, 1)
	return s.closed && o.exists && o.size >= s.total(), err
}

func (f *finisher) send(ctx context.Context, file *spooled, s snapshot, to *destination) error {
	to.fit(ctx, s.total())
	for {
		from := to.offset
		n := min(to.partBytes(), s.total()-from)
		c := func() io.Reader { return file.reader(s, from, from+n) }
		switch {
		case n == to.partBytes():
			if err := to.addPart(ctx, c, n); err != nil {
				return err
			}
		case s.closed:
			return to.finish(ctx, c, n)
		default:
			return nil
		}
	}
}
