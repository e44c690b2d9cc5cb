package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// Files and folders in a storage may be read by the group. In the spool, the folder around them keeps others out.
const (
	fileMode   = 0o640
	folderMode = 0o750
)

var sealBuffers = sync.Pool{New: func() any { return new([]byte) }}

// spooled is a file of an Upload on the local disk, in the form in which it is stored, but without the trailer.
type spooled struct {
	upload *Upload
	name   string
	fd     *os.File
	users  atomic.Int32 // of fd: the writer and the Upload

	sent   atomic.Int64 // bytes that are in the storage
	linked atomic.Bool  // the file in the storage is this very file
	whole  atomic.Bool  // the storage has all of it, as an ordinary file

	mu     sync.Mutex
	now    snapshot // guarded by mu
	sealer *sealer  // guarded by mu; nil without a key
	err    error    // guarded by mu; a write has failed
}

// snapshot is the state of a spooled file at one moment.
type snapshot struct {
	size    int64
	head    []byte // the first headerBytes, or as many as there are
	closed  bool
	trailer []byte // once it is closed, if it is encrypted
}

// total is the size in the storage.
func (s snapshot) total() int64 { return s.size + int64(len(s.trailer)) }

func createSpooled(u *Upload, name string) (_ *spooled, err error) {
	f := &spooled{upload: u, name: name}
	if f.fd, err = os.OpenFile(f.path(), os.O_RDWR|os.O_CREATE|os.O_EXCL, fileMode); err != nil {
		return nil, err
	}
	f.users.Store(2)
	if u.store.keys.master != nil {
		f.sealer = newSealer(u.store.keys)
		if err := f.appendLocked(f.sealer.header); err != nil {
			return nil, errors.Join(err, f.fd.Close(), os.Remove(f.path()))
		}
	}
	return f, nil
}

// resumeSpooled opens a file that an earlier process left. It ends where it ends.
func resumeSpooled(u *Upload, name string) (_ *spooled, err error) {
	f := &spooled{upload: u, name: name}
	if f.fd, err = os.OpenFile(f.path(), os.O_RDWR, 0); err != nil {
		return nil, err
	}
	f.users.Store(1)
	if f.now, err = cutSnapshot(f.fd, u.store.keys); err != nil {
		return nil, errors.Join(err, f.fd.Close())
	}
	return f, nil
}

// cutSnapshot returns the state of a file whose writer has died.
func cutSnapshot(fd *os.File, k keys) (s snapshot, err error) {
	info, err := fd.Stat()
	if err != nil {
		return s, err
	}
	s = snapshot{size: info.Size(), head: make([]byte, min(info.Size(), headerBytes)), closed: true}
	if _, err := fd.ReadAt(s.head, 0); err != nil {
		return s, err
	}
	s.trailer, err = k.cutTrailer(s.head, s.size)
	return s, err
}

func (f *spooled) Write(p []byte) (int, error) {
	if err := f.upload.spool.reserve.take(len(p)); err != nil {
		return 0, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.now.closed || f.upload.discarded.Err() != nil:
		return 0, fmt.Errorf("write %s: %w", f.name, fs.ErrClosed)
	case f.err != nil:
		return 0, f.err
	}
	stored := p
	if f.sealer != nil {
		buffer := sealBuffers.Get().(*[]byte)
		defer sealBuffers.Put(buffer)
		*buffer = f.sealer.appendRecords((*buffer)[:0], p)
		stored = *buffer
	}
	if err := f.appendLocked(stored); err != nil {
		f.err = orFull(f.upload.spool.dir, err) // for good: writing other bytes at this position would repeat a nonce
		_ = f.fd.Truncate(f.now.size)
		return 0, f.err
	}
	return len(p), nil
}

func (f *spooled) Close() error {
	f.mu.Lock()
	again := f.now.closed
	if f.now.closed = true; !again && f.sealer != nil {
		f.now.trailer = f.sealer.keys.closedTrailer(f.now.head, f.now.size)
	}
	f.mu.Unlock()
	if !again {
		f.release()
		wait.Wake(f.upload.wake)
	}
	return nil
}

func (f *spooled) appendLocked(p []byte) error {
	if _, err := f.fd.WriteAt(p, f.now.size); err != nil {
		return err
	}
	f.now.size += int64(len(p))
	f.now.head = append(f.now.head, p[:min(len(p), headerBytes-len(f.now.head))]...)
	return nil
}

func (f *spooled) path() string { return filepath.Join(f.upload.dir, f.name) }

// storedName is the file's name in the storage.
func (f *spooled) storedName() string { return f.upload.folder + "/" + f.name }

func (f *spooled) snapshot() snapshot {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.now
}

func (f *spooled) waiting() int64 {
	if f.linked.Load() || f.whole.Load() {
		return 0
	}
	return max(0, f.snapshot().size-f.sent.Load())
}

// reader reads the bytes from one offset until another of the file and its trailer.
func (f *spooled) reader(s snapshot, from, until int64) io.Reader {
	return io.MultiReader(
		io.NewSectionReader(f.fd, from, max(0, min(until, s.size)-from)),
		bytes.NewReader(s.trailer[max(0, from-s.size):max(0, until-s.size)]),
	)
}

func (f *spooled) release() {
	if f.users.Add(-1) == 0 {
		_ = f.fd.Close()
	}
}
