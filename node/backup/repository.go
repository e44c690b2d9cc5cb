package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/storage"
)

const (
	namePrefix = "mesh-"
	nameLayout = namePrefix + "20060102T150405Z.tar"

	// An archive counts once its manifest lies beside it, which is written after the check.
	completeExt   = ".json"
	incompleteExt = ".incomplete.json"
	// keyExt is that of the archive's key, encrypted with the one that the shared key gives.
	keyExt = ".key"

	keepIncomplete = 3
)

// Repository is a directory or bucket with the scheduled backups of one mesh. It leaves other files alone.
type Repository struct {
	store  *storage.Store   // has the key for new backups
	stores []*storage.Store // one for each key, beginning with store
	config storage.Config   // of store
	escrow *storage.Store   // if set, stores the key beside each backup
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
	c.Key = keys[0]
	return &Repository{store: stores[0], stores: stores, config: c}, nil
}

// openFor opens the repository to which a node adds. A key in the shared configuration is lost with the mesh, and only
// a backup has it then. So it is stored beside each, for those who have the key of that configuration.
func openFor(n *Node, c storage.Config) (*Repository, error) {
	r, err := OpenRepository(c, n.Secrets()...)
	if err == nil && n.SharesBackupKey {
		r.escrow = r.stores[1]
	}
	return r, err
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

// Latest returns the path of the latest complete backup in a directory, or else of the latest, and those of later ones.
func Latest(ctx context.Context, dir string) (path string, later []string, _ error) {
	r, err := OpenRepository(storage.Config{Folder: dir})
	if err != nil {
		return "", nil, err
	}
	list, err := r.List(ctx)
	if err != nil || len(list) == 0 {
		return "", nil, cmp.Or(err, errors.New("it has no scheduled backup with its .json file: name a file"))
	}
	i := max(0, slices.IndexFunc(list, func(b Stored) bool { return b.Complete }))
	for _, b := range list[:i] {
		later = append(later, b.Name)
	}
	return filepath.Join(dir, list[i].Name), later, nil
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
	if r.escrow != nil {
		if err := r.escrow.Put(ctx, name+keyExt, strings.NewReader(r.config.Key)); err != nil {
			return nil, err
		}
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
				old = append(old, b.Name+completeExt, b.Name+keyExt, b.Name)
			}
		default:
			if incomplete++; complete > 0 || incomplete > keepIncomplete {
				old = append(old, b.Name+incompleteExt, b.Name+keyExt, b.Name)
			}
		}
	}
	return r.store.Remove(ctx, old...)
}
