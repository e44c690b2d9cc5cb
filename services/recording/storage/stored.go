package storage

import (
	"context"
	"io"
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
