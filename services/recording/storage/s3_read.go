package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
)

const maxPage = 1000 // of a listing or a deletion

// object is one version of an object.
type object struct {
	exists bool
	size   int64
	etag   string
	first  []byte // as many of its first bytes as were asked for
}

// body is a range of an object that is being received.
type body struct {
	s3       *s3
	ctx      context.Context
	from     io.ReadCloser
	watchdog *watchdog
}

// get requests n bytes, or as many as there are. With an etag, another version is errChanged.
func (s *s3) get(ctx context.Context, name string, offset, n int64, etag string) (b *body, o object, err error) {
	err = s.call(ctx, name, func(w *watchdog) error {
		var options minio.GetObjectOptions
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+n-1))
		from, info, header, err := s.core.GetObject(w.ctx, s.config.Bucket, s.prefix+name, options)
		if minio.ToErrorResponse(err).Code == "InvalidRange" { // the object is empty, or shorter than the offset
			from, info, header, err = s.core.GetObject(w.ctx, s.config.Bucket, s.prefix+name, minio.GetObjectOptions{})
		}
		if err != nil {
			return err
		}
		o = object{exists: true, size: info.Size, etag: info.ETag}
		_, total, ranged := strings.Cut(header.Get("Content-Range"), "/")
		if ranged {
			o.size, err = strconv.ParseInt(total, 10, 64)
		}
		if err == nil && (etag != "" && etag != o.etag || !ranged && offset > 0) {
			err = minio.ErrorResponse{Code: "PreconditionFailed"}
		}
		if err == nil && o.size < 0 {
			err = errors.New("the answer has no length")
		}
		if err != nil {
			_ = from.Close()
			return err
		}
		w.timer.Stop()
		b, w.kept = &body{s3: s, ctx: ctx, from: from, watchdog: w}, true
		return nil
	})
	return b, o, err
}

// fill reads all of p. The watchdog runs only meanwhile, because a reader may pause for long.
func (b *body) fill(p []byte) error {
	defer b.watchdog.timer.Stop()
	_, err := io.ReadFull(b.watchdog.watch(b.from), p)
	return b.s3.explain(b.ctx, "", b.watchdog.blame(err))
}

func (b *body) close() {
	if b != nil {
		_ = b.from.Close()
		b.watchdog.stop()
	}
}

// peek returns an object with its first n bytes. A missing object is no error. It is no HEAD request, whose errors have no code.
func (s *s3) peek(ctx context.Context, name string, n int64) (o object, err error) {
	for range attempts {
		var b *body
		if b, o, err = s.get(ctx, name, 0, n, ""); err != nil {
			return object{}, ignoreMissing(err)
		}
		o.first = make([]byte, min(n, o.size))
		err = b.fill(o.first)
		b.close()
		if !errors.Is(err, ErrUnavailable) {
			break
		}
	}
	return o, err
}

// page lists the first n objects whose names begin with prefix and sort after a name. Fewer than n are all that there are.
func (s *s3) page(ctx context.Context, prefix, after string, n int) (entries []Entry, err error) {
	options := minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true, MaxKeys: n, FetchOwner: new(false)}
	if after != "" {
		options.StartAfter = s.prefix + after
	}
	err = s.call(ctx, prefix, func(w *watchdog) error {
		entries = entries[:0]
		for o := range s.core.ListObjectsIter(w.ctx, s.config.Bucket, options) {
			if o.Err != nil {
				return o.Err
			}
			if o.Key <= options.StartAfter || !strings.HasPrefix(o.Key, options.Prefix) { // or we might list for ever
				return errors.New("the service does not list in the order of the keys")
			}
			if entries = append(entries, Entry{Name: o.Key[len(s.prefix):], Size: o.Size}); len(entries) == n {
				break
			}
		}
		return w.ctx.Err() // the iterator ends silently with its context
	})
	if errors.Is(err, fs.ErrNotExist) { // some services answer so for a prefix without objects
		return nil, nil
	}
	return entries, err
}

// names lists all objects whose names begin with prefix and sort after a name.
func (s *s3) names(ctx context.Context, prefix, after string) (names []string, err error) {
	for {
		entries, err := s.page(ctx, prefix, after, maxPage)
		if err != nil {
			return nil, err
		}
		names = slices.Grow(names, len(entries))
		for _, e := range entries {
			names, after = append(names, e.Name), e.Name
		}
		if len(entries) < maxPage {
			return names, nil
		}
	}
}
