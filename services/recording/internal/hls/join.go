package hls

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"path"

	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// Join stores the largest rendition of an ended broadcast as MP4, which is its initialization section followed by its
// segments. That is one file, and another whenever a run has other encoder settings. name returns their paths, from 1.
// Then Join deletes the directory. It may be repeated after a failure.
func Join(ctx context.Context, store *storage.Store, directory string, name func(part int) string) error {
	p := Publisher{place: Place{Store: store, Directory: directory}}
	if err := p.load(ctx); err != nil {
		return err
	}
	var largest string
	for rendition, m := range p.state.Stats {
		if largest == "" || m.Bytes > p.state.Stats[largest].Bytes {
			largest = rendition
		}
	}
	var parts []*segmentReader
	var section []byte
	for _, r := range p.state.Runs {
		next, err := readFile(ctx, store, path.Join(directory, initName(largest, r.ID)))
		if err != nil {
			return err
		}
		if len(parts) == 0 || !bytes.Equal(next, section) {
			section, parts = next, append(parts, &segmentReader{rest: next})
		}
		part := parts[len(parts)-1]
		for index := r.First; index < r.First+r.Count; index++ {
			part.names = append(part.names, path.Join(directory, segmentName(largest, r.ID, index)))
		}
	}
	for i, part := range parts {
		part.open = func(name string) ([]byte, error) { return readFile(ctx, store, name) }
		if err := store.Put(ctx, name(i+1), part); err != nil {
			return err
		}
	}
	// The state goes first, so that a repetition does not join what is left of the segments.
	if err := store.Remove(ctx, path.Join(directory, stateFile)); err != nil {
		return err
	}
	return store.Delete(ctx, directory)
}

// segmentReader reads files one after the other, and passes over those that are gone.
type segmentReader struct {
	open  func(name string) ([]byte, error)
	names []string
	rest  []byte
}

func (r *segmentReader) Read(p []byte) (n int, err error) {
	for ; len(r.rest) == 0; r.names = r.names[1:] {
		if len(r.names) == 0 {
			return 0, io.EOF
		}
		if r.rest, err = r.open(r.names[0]); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return 0, err
		}
	}
	n = copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func readFile(ctx context.Context, store *storage.Store, name string) ([]byte, error) {
	f, err := store.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(f)
}
