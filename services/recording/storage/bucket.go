package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
)

const (
	smallPage    = 32 // of a listing that may run into a journal
	maxRaces     = 5  // attempts at what a writer or a Salvage may disturb
	salvagedOnce = 8  // files at a time, each with a part in memory
)

// bucket is the backend for S3. A file is an object, or pieces in the slices of a journal, or both: if Salvage has made an object of
// its beginning and its writer has returned, or if it has just become whole.
type bucket struct {
	*s3
	keys    keys
	indexes indexes
}

var _ backend = (*bucket)(nil)

// head is a journal with its newest index.
type head struct {
	journal
	*index
}

func newBucket(c S3Config, k keys) (*bucket, error) {
	s, err := newS3(c)
	if err != nil {
		return nil, err
	}
	return &bucket{s3: s, keys: k, indexes: indexes{s3: s}}, nil
}

func (b *bucket) list(ctx context.Context, prefix string) ([]Entry, error) {
	objects, heads, err := b.scan(ctx, below(prefix))
	if err != nil {
		return nil, err
	}
	entries := make(map[string]Entry, len(objects))
	for _, o := range objects {
		entries[o.Name] = o
	}
	for _, h := range heads {
		for _, p := range h.Files {
			name := below(h.folder) + p.Name
			if o, exists := entries[name]; !exists || o.Size < p.total() {
				entries[name] = Entry{Name: name, Size: p.Size, Growing: true}
			}
		}
	}
	if len(entries) > 0 || prefix == "" {
		return slices.Collect(maps.Values(entries)), nil
	}
	file := &bucketSource{ctx: ctx, bucket: b, name: prefix}
	if err := file.resolve(1); err != nil {
		return nil, ignoreMissing(err)
	}
	size, growing := file.state()
	return []Entry{{Name: prefix, Size: size, Growing: growing}}, nil
}

func (b *bucket) put(ctx context.Context, name string, r io.Reader, size int64, cacheControl string) error {
	return (&destination{s3: b.s3, name: name, sealed: b.keys.master != nil, cacheControl: cacheControl}).stream(ctx, r, size)
}

func (b *bucket) create(ctx context.Context, name string, content []byte) error {
	err := (&destination{s3: b.s3, name: name, sealed: b.keys.master != nil, replaces: &object{}}).stream(ctx, bytes.NewReader(content), 0)
	if errors.Is(err, errChanged) {
		return fmt.Errorf("%s: %w", b.location(name), fs.ErrExist)
	}
	return err
}

func (b *bucket) beginningWith(ctx context.Context, prefix string) ([]string, error) {
	names, err := b.names(ctx, prefix, "")
	return slices.DeleteFunc(names, func(name string) bool { return strings.Contains(name[len(prefix):], "/") }), err
}

func (b *bucket) delete(ctx context.Context, prefix string) error {
	// The pieces of one file cannot be cut out of the slices, so the other files must become whole first.
	if h, err := b.headOf(ctx, prefix); err != nil {
		return err
	} else if h.index != nil {
		if err := b.salvageJournal(ctx, h); err != nil {
			return err
		}
	}
	_, heads, err := b.scan(ctx, below(prefix))
	if err != nil && !errors.Is(err, ErrDamaged) {
		return err
	}
	b.abortUploads(ctx, below(prefix))
	for _, h := range heads { // MinIO lists multipart uploads only by their whole name
		for _, p := range h.Files {
			b.abortUploads(ctx, below(h.folder)+p.Name)
		}
	}
	names, err := b.names(ctx, below(prefix), "")
	if err != nil {
		return err
	}
	return b.remove(ctx, append(names, prefix))
}

func (b *bucket) salvage(ctx context.Context, prefix string) error {
	_, heads, err := b.scan(ctx, below(prefix))
	for _, h := range heads {
		err = errors.Join(err, b.salvageJournal(ctx, h))
	}
	return err
}

// salvageJournal deletes only the slices that it has used: a writer that lives goes on with the next.
func (b *bucket) salvageJournal(ctx context.Context, h head) error {
	var files errgroup.Group
	files.SetLimit(salvagedOnce)
	for i := range h.Files {
		files.Go(func() error { return b.salvageFile(ctx, h, &h.Files[i]) })
	}
	if err := files.Wait(); err != nil {
		return err
	}
	for _, p := range h.Files {
		b.abortUploads(ctx, below(h.folder)+p.Name)
	}
	return b.removeSlices(ctx, h.journal, h.number)
}

// salvageFile makes an object of a file's pieces. It never replaces an object that has as much, which the writer or another Salvage
// may make at any moment.
func (b *bucket) salvageFile(ctx context.Context, h head, p *piece) (err error) {
	name := below(h.folder) + p.Name
	for range maxRaces {
		var whole object
		if whole, err = b.peek(ctx, name, 1); err != nil || whole.exists && whole.size >= p.total() {
			return err
		}
		var trailer []byte
		if trailer, err = b.keys.cutTrailer(p.Head, p.Size); err != nil {
			return fmt.Errorf("%s: %w", b.location(name), err)
		}
		file := &bucketSource{ctx: ctx, bucket: b, name: name, whole: whole, head: h, piece: p, grew: true}
		to := &destination{s3: b.s3, name: name, sealed: trailer != nil, replaces: &whole}
		err = to.stream(ctx, io.MultiReader(&sourceReader{source: file, until: p.Size}, bytes.NewReader(trailer)), p.Size)
		_ = file.Close()
		if !errors.Is(err, errChanged) && !errors.Is(err, errUploadGone) {
			break
		}
	}
	return err
}

// removeSlices deletes the slices up to a number, the oldest first, so that the newest index stays until the end.
func (b *bucket) removeSlices(ctx context.Context, j journal, last int64) error {
	names, err := b.names(ctx, j.prefix(), "")
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name < j.slice(last) })
	slices.Reverse(names)
	return b.remove(ctx, names)
}

// headOf returns the journal that has a file, or the zero value.
func (b *bucket) headOf(ctx context.Context, name string) (head, error) {
	_, heads, err := b.scan(ctx, journalsOf(path.Dir(name)))
	for _, h := range heads {
		if h.find(path.Base(name)) != nil {
			return h, nil
		}
	}
	return head{}, err
}

// scan lists the objects and the journals whose names begin with prefix. If a journal vanishes meanwhile, its files have become
// objects that the listing may have missed, so it begins again.
func (b *bucket) scan(ctx context.Context, prefix string) (objects []Entry, heads []head, err error) {
	for range maxRaces {
		if objects, heads, err = b.scanOnce(ctx, prefix); !errors.Is(err, fs.ErrNotExist) {
			return objects, heads, err
		}
	}
	return nil, nil, fmt.Errorf("%w: %s lists objects that it does not have", ErrUnavailable, b.location(prefix))
}

// scanOnce looks only at the first slice of each journal, and leaps over the others.
func (b *bucket) scanOnce(ctx context.Context, prefix string) (objects []Entry, heads []head, err error) {
	var last journal
	for after, n := "", smallPage; ; {
		page, err := b.page(ctx, prefix, after, n)
		if err != nil {
			return nil, nil, err
		}
		for _, e := range page {
			if j, number, ok := parseSliceName(e.Name); ok && j != last {
				x, err := b.indexes.of(ctx, j, number)
				if err == nil && x == nil {
					err = fs.ErrNotExist
				}
				if err != nil {
					return nil, nil, err
				}
				heads, last = append(heads, head{j, x}), j
			} else if !ok && CheckName(e.Name) == nil {
				objects = append(objects, e)
			}
		}
		if len(page) < n {
			return objects, heads, nil
		}
		after, n = page[n-1].Name, maxPage
		if _, _, ok := parseSliceName(after); ok {
			after, n = last.slice(0), smallPage
		}
	}
}
