package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"syscall"
)

// folderSource reads a file in a folder.
type folderSource struct {
	ctx    context.Context
	folder *folder
	name   string

	opened   opened
	buffer   []byte // read ahead
	bufferAt int64
}

// opened is a file as it was when it was opened.
type opened struct {
	fd      *os.File
	size    int64
	growing bool
}

var _ source = (*folderSource)(nil)

func (d *folder) open(ctx context.Context, name string) (source, error) {
	s := &folderSource{ctx: ctx, folder: d, name: name}
	if err := s.refresh(); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *folderSource) state() (size int64, growing bool) { return s.opened.size, s.opened.growing }

// refresh opens the file anew: Salvage may have replaced it, and NFS shows the writes of other machines only to a later open (nfs(5),
// "Close-to-open cache consistency").
func (s *folderSource) refresh() error {
	var (
		mu   sync.Mutex
		next opened // guarded by mu
		left bool   // guarded by mu: nobody waits for next any more
	)
	err := s.folder.inRoot(s.ctx, false, func(root *os.Root) error {
		o, err := openIn(root, s.name)
		mu.Lock()
		late := left
		if !late {
			next = o
		}
		mu.Unlock()
		if late {
			o.close()
		}
		return err
	})
	mu.Lock()
	left = true
	mu.Unlock()
	if err != nil {
		next.close()
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s: %w", s.folder.location(s.name), fs.ErrNotExist)
		}
		return err
	}
	s.opened.close()
	s.opened, s.buffer = next, s.buffer[:0]
	return nil
}

// openIn looks for the marker before and after it opens the file, because the file may just be beginning or just be replaced.
func openIn(root *os.Root, name string) (o opened, err error) {
	before, _ := isMarked(root, name)
	fd, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a named pipe must not block
	if errors.Is(err, syscall.ENOTDIR) {
		err = fs.ErrNotExist
	}
	if err != nil {
		return o, err
	}
	after, markerErr := isMarked(root, name)
	info, err := fd.Stat()
	if err = errors.Join(err, markerErr); err == nil && !info.Mode().IsRegular() {
		err = fs.ErrNotExist
	}
	if err != nil {
		_ = fd.Close()
		return o, err
	}
	return opened{fd: fd, size: info.Size(), growing: before || after}, nil
}

func (s *folderSource) read(p []byte, offset int64) error {
	for len(p) > 0 {
		if offset < s.bufferAt || offset >= s.bufferAt+int64(len(s.buffer)) {
			if err := s.fill(offset, len(p)); err != nil {
				return err
			}
		}
		n := copy(p, s.buffer[offset-s.bufferAt:])
		p, offset = p[n:], offset+int64(n)
	}
	return nil
}

// fill reads into a buffer of its own, which it gives up if the read is left behind.
func (s *folderSource) fill(offset int64, wanted int) error {
	n := min(copyBytes, s.opened.size-offset)
	if n <= 0 {
		return errChanged
	}
	if len(s.buffer) == 0 || offset != s.bufferAt+int64(len(s.buffer)) { // read ahead only for a reader that goes straight on
		n = min(n, int64(wanted))
	}
	fd, buffer := s.opened.fd, slices.Grow(s.buffer[:0], int(n))[:n]
	s.buffer = nil
	err := s.folder.detached(s.ctx, func() error {
		_, err := fd.ReadAt(buffer, offset)
		return err
	})
	switch {
	case errors.Is(err, io.EOF): // must not look like the end of the file
		return errChanged
	case err != nil:
		return err
	}
	s.buffer, s.bufferAt = buffer, offset
	return nil
}

func (s *folderSource) Close() error {
	s.opened.close()
	return nil
}

func (o opened) close() {
	if o.fd != nil {
		_ = o.fd.Close()
	}
}
