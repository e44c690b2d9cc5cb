package backup

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/storage"
)

const (
	namePrefix = "mesh-"
	nameLayout = namePrefix + "20060102T150405Z.tar"

	// An archive counts once its manifest lies beside it, which is written after the check.
	completeExt   = ".json"
	incompleteExt = ".incomplete.json"

	keepIncomplete = 3
)

// Repository is a directory or bucket with the scheduled backups of one mesh. It leaves other files alone.
type Repository struct {
	store  *storage.Store   // has the key for new backups
	stores []*storage.Store // one for each key, beginning with store
}

// Stored is a checked backup in a Repository.
type Stored struct {
	Name     string    `json:"name"`
	Created  time.Time `json:"created"`
	Complete bool      `json:"complete"`
}

// OpenRepository returns the problems of a configuration, or its Repository. secrets are those of Node.Secrets. It does
// no I/O.
func OpenRepository(c storage.Config, secrets ...string) (*Repository, error) {
	keys := keysOf(c.Key, secrets)
	if len(keys) == 0 {
		keys = []string{""} // for listing, and for backups that are not encrypted
	}
	var stores []*storage.Store
	for _, c.Key = range keys {
		store, err := storage.Open(c)
		if err != nil {
			return nil, err
		}
		stores = append(stores, store)
	}
	return &Repository{stores[0], stores}, nil
}

// List returns the checked backups, the latest first.
func (r *Repository) List(ctx context.Context) ([]Stored, error) {
	checked, _, err := r.list(ctx)
	return checked, err
}

func (r *Repository) list(ctx context.Context) (checked []Stored, unchecked []string, _ error) {
	names, err := r.store.BeginningWith(ctx, namePrefix)
	for _, name := range slices.Backward(names) {
		created, invalid := time.Parse(nameLayout, name)
		_, complete := slices.BinarySearch(names, name+completeExt)
		_, incomplete := slices.BinarySearch(names, name+incompleteExt)
		switch {
		case invalid != nil:
		case complete || incomplete:
			checked = append(checked, Stored{name, created, complete})
		default:
			unchecked = append(unchecked, name)
		}
	}
	return checked, unchecked, err
}

// Get writes an archive, decrypted, and checks it as Verify does.
func (r *Repository) Get(ctx context.Context, name string, to io.Writer, release string) (*Manifest, error) {
	f, err := r.open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return Verify(io.TeeReader(bufio.NewReaderSize(f, 8<<20), to), release)
}

// largeStream makes a bucket choose parts of 80 MiB, which hold 780 GiB. An archive's size is not known before its end.
type largeStream struct{ io.Reader }

func (largeStream) Size() int64 { return 128 << 30 }

// add stores an archive, reads it back, and only then lists it.
func (r *Repository) add(ctx context.Context, name string, write func(io.Writer) error) (*Manifest, error) {
	out, in := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		_ = in.CloseWithError(write(in))
	}()
	err := r.store.Put(ctx, name, largeStream{out})
	_ = out.Close()
	<-written
	if err != nil {
		return nil, err
	}
	m, err := r.Get(ctx, name, io.Discard, "") // no release, because other nodes run a later one during an upgrade
	if err != nil {
		return nil, errors.Join(fmt.Errorf("the stored backup fails its check: %w", err), r.store.Remove(ctx, name))
	}
	ext := completeExt
	if !m.Complete() {
		ext = incompleteExt
	}
	text, _ := json.Marshal(m) // plain data
	return m, r.store.Put(ctx, name+ext, bytes.NewReader(text))
}

// prune applies the retention to the backups up to the one just made. An incomplete backup never displaces a complete one.
func (r *Repository) prune(ctx context.Context, made string, keep int) error {
	checked, unchecked, err := r.list(ctx)
	if err != nil {
		return err
	}
	old := slices.DeleteFunc(unchecked, func(name string) bool { return name >= made })
	var complete, incomplete int
	for _, b := range checked {
		switch {
		case b.Name > made:
		case b.Complete:
			if complete++; complete > keep {
				old = append(old, b.Name+completeExt, b.Name)
			}
		default:
			if incomplete++; complete > 0 || incomplete > keepIncomplete {
				old = append(old, b.Name+incompleteExt, b.Name)
			}
		}
	}
	return r.store.Remove(ctx, old...)
}
