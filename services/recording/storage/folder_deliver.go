package storage

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"
)

// recheckInterval is how often a linked file is looked at, in case Salvage has taken it for abandoned.
const recheckInterval = 5 * time.Second

var copyBuffers = sync.Pool{New: func() any { return new([copyBytes]byte) }}

// folderDelivery brings the files of an Upload into a folder. On the file system of the spool, a file gets a second name by a hard
// link, so that it is written once and readable at once. Elsewhere its new bytes are copied and synced in each interval.
type folderDelivery struct {
	folder *folder
	upload *Upload
	placed map[*spooled]*placed
}

// placed is what is known about a file in the folder.
type placed struct {
	info    fs.FileInfo // identifies the copy that has the bytes which were sent
	checked time.Time
}

func (d *folder) deliver(ctx context.Context, u *Upload) bool {
	delivery := &folderDelivery{folder: d, upload: u, placed: map[*spooled]*placed{}}
	tick := time.NewTicker(u.interval)
	defer tick.Stop()
	for {
		if !u.insist(ctx, laneGrowing, func() error { return delivery.round(ctx) }) {
			return false
		}
		if u.reap() {
			return true
		}
		select {
		case <-tick.C:
		case <-u.wake:
		case <-ctx.Done():
			return false
		}
	}
}

// round sends what is new.
func (v *folderDelivery) round(ctx context.Context) error {
	began := time.Now()
	files := v.upload.pending()
	files = slices.DeleteFunc(files, func(f *spooled) bool { return !v.due(f) })
	if len(files) > 0 {
		err := v.folder.inRoot(ctx, true, func(root *os.Root) error {
			if err := root.MkdirAll(v.upload.folder, folderMode); err != nil {
				return err
			}
			dir, err := root.OpenRoot(v.upload.folder)
			if err != nil {
				return err
			}
			defer func() { _ = dir.Close() }()
			var first error
			for _, f := range files {
				if err := v.send(dir, f); first == nil {
					first = err
				}
			}
			return first
		})
		if err != nil {
			return err
		}
	}
	v.upload.arrivedUntil(began)
	return nil
}

func (v *folderDelivery) due(f *spooled) bool {
	p := v.placed[f]
	return !f.whole.Load() && (p == nil || f.snapshot().closed || f.waiting() > 0 || f.linked.Load() && time.Since(p.checked) >= recheckInterval)
}

func (v *folderDelivery) send(dir *os.Root, f *spooled) error {
	s := f.snapshot()
	if err := dir.Mkdir(marker(f.name), folderMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	info, err := v.place(dir, f)
	switch {
	case err != nil:
		return err
	case f.linked.Load() && !s.closed:
		return nil
	case f.linked.Load():
		if _, err = f.fd.WriteAt(s.trailer, s.size); err == nil {
			err = f.fd.Sync()
		}
	case v.upload.resumed && info != nil && info.Size() > s.total(): // a power failure took more from the spool than from the folder
		if err = v.folder.salvageFile(dir, f.name); err == nil {
			f.whole.Store(true)
		}
		return err
	default:
		info, err = v.copy(dir, f, s)
	}
	if err != nil || !s.closed {
		return err
	}
	if err := dir.RemoveAll(marker(f.name)); err != nil {
		return err
	}
	if now, err := dir.Lstat(f.name); err != nil || !os.SameFile(now, info) {
		return errChanged // by Salvage; the next round writes it again
	}
	if names, err := dir.Open("."); err == nil { // the name must be safe before the spool forgets the file; not all systems can
		_ = names.Sync()
		_ = names.Close()
	}
	f.whole.Store(true)
	delete(v.placed, f)
	return nil
}

// place links the file into the folder if it is missing there and can be linked. It returns what has its name now, or nil.
func (v *folderDelivery) place(dir *os.Root, f *spooled) (fs.FileInfo, error) {
	if v.placed[f] == nil {
		if !v.upload.resumed {
			if err := ignoreMissing(dir.Remove(f.name)); err != nil {
				return nil, err
			}
		}
		v.placed[f] = &placed{}
	}
	v.placed[f].checked = time.Now()
	info, err := dir.Lstat(f.name)
	if errors.Is(err, fs.ErrNotExist) && v.folder.link(f.path(), v.folder.location(f.storedName())) == nil {
		info, err = dir.Lstat(f.name)
	}
	if err != nil {
		f.linked.Store(false)
		return nil, ignoreMissing(err)
	}
	own, err := f.fd.Stat()
	if err != nil {
		return nil, err
	}
	f.linked.Store(os.SameFile(own, info))
	return info, nil
}

// copy writes the bytes that the folder lacks. A file that it does not know is overwritten from the start and never truncated: that is
// the work of Salvage or of an earlier process, which has the same bytes and may have readers.
func (v *folderDelivery) copy(dir *os.Root, f *spooled, s snapshot) (_ fs.FileInfo, err error) {
	fd, err := dir.OpenFile(f.name, os.O_WRONLY|os.O_CREATE, fileMode)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, fd.Close()) }()
	info, err := fd.Stat()
	if err != nil {
		return nil, err
	}
	if p := v.placed[f]; p.info == nil || !os.SameFile(p.info, info) || info.Size() < f.sent.Load() {
		p.info = info
		f.sent.Store(0)
	}
	buffer := copyBuffers.Get().(*[copyBytes]byte)
	defer copyBuffers.Put(buffer)
	from := f.sent.Load()
	to := reservedWriter{io.NewOffsetWriter(fd, from), v.folder.reserve}
	if _, err := io.CopyBuffer(to, struct{ io.Reader }{f.reader(s, from, s.total())}, buffer[:]); err != nil { // hides WriteTo, which allocates
		return nil, err
	}
	if err := fd.Sync(); err != nil {
		return nil, err
	}
	f.sent.Store(s.size)
	return info, nil
}
