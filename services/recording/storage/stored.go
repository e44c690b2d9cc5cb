package storage

import (
	"context"
	"errors"
	"io"
	"os"
)

// This file copies files without decrypting them.

// OpenStored opens what has arrived of a file as it is stored, encrypted or not, and returns its size. It needs no key.
func (s *Store) OpenStored(ctx context.Context, name string) (_ io.ReadCloser, size int64, _ error) {
	if err := CheckName(name); err != nil {
		return nil, 0, err
	}
	src, err := s.backend.open(ctx, name)
	if err != nil {
		return nil, 0, err
	}
	size, _ = src.state()
	return struct {
		io.Reader
		io.Closer
	}{&sourceReader{source: src, until: size}, src}, size, nil
}

// PutStored is Put for the bytes that OpenStored has returned, of which there are size.
func (s *Store) PutStored(ctx context.Context, name string, r io.Reader, size int64) error {
	if err := CheckName(name); err != nil {
		return err
	}
	return s.backend.put(ctx, name, r, size, "")
}

// ExtendStored adds bytes that ReadStored has returned to the copy of a file, which has all before the offset.
// The copy is growing until a call says otherwise. Only a folder can do this.
func (s *Store) ExtendStored(ctx context.Context, name string, offset int64, data []byte, growing bool) error {
	d, ok := s.backend.(*folder)
	if !ok {
		return errors.ErrUnsupported
	} else if err := CheckName(name); err != nil {
		return err
	}
	return d.inRoot(ctx, true, func(root *os.Root) error {
		if err := root.MkdirAll(marker(name), folderMode); err != nil {
			return err
		}
		fd, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE, fileMode)
		if err != nil {
			return err
		}
		if _, err = (reservedWriter{io.NewOffsetWriter(fd, offset), d.reserve}).Write(data); err == nil && !growing {
			err = fd.Sync()
		}
		if err = errors.Join(err, fd.Close()); err != nil || growing {
			return err
		}
		return root.RemoveAll(marker(name))
	})
}

// ReadStored returns at most so many of the bytes that OpenStored would give from an offset on, and the size of all.
func (s *Store) ReadStored(ctx context.Context, name string, offset, most int64) (_ []byte, size int64, _ error) {
	if err := CheckName(name); err != nil {
		return nil, 0, err
	}
	src, err := s.backend.open(ctx, name)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = src.Close() }()
	size, _ = src.state()
	offset = min(max(offset, 0), size)
	data := make([]byte, min(most, size-offset))
	_, err = io.ReadFull(&sourceReader{source: src, at: offset, until: size}, data)
	return data, size, err
}
