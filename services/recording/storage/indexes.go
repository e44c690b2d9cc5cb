package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	usualIndexBytes = 8 << 10
	maxCacheBytes   = 16 << 20
	cacheOverhead   = 256                    // what an entry counts besides its index
	newestMaxAge    = 200 * time.Millisecond // a reader that polls less often always finds it too old
)

// indexes reads the indexes of slices. Readers of different files want the same ones at the same time, so it shares requests and
// keeps the answers.
type indexes struct {
	s3 *s3

	mu      sync.Mutex
	entries map[string]*lookup // guarded by mu; by the name of a slice, or by the prefix of a journal for its newest
	bytes   int                // guarded by mu
}

// lookup is a request for an index, which may still be under way.
type lookup struct {
	began time.Time
	done  chan struct{}
	index *index // after done
	err   error  // after done
}

// of returns the index of a slice, or nil if there is no such slice.
func (c *indexes) of(ctx context.Context, j journal, number int64) (*index, error) {
	name := j.slice(number)
	return c.share(ctx, name, 0, func() (*index, error) {
		o, err := c.s3.peek(ctx, name, usualIndexBytes)
		if err == nil && o.size > usualIndexBytes && !bytes.Contains(o.first, []byte("\n")) {
			o, err = c.s3.peek(ctx, name, maxIndexBytes)
		}
		if err != nil || !o.exists {
			return nil, err
		}
		x, err := parseIndex(o.first, o.size)
		if err != nil {
			return nil, fmt.Errorf("%s: %w: delete it", c.s3.location(name), err)
		}
		x.number = number
		return x, nil
	})
}

// newest returns the index of a journal's newest slice as of a moment ago, or nil if the journal is empty or is being deleted.
func (c *indexes) newest(ctx context.Context, j journal) (*index, error) {
	return c.share(ctx, j.prefix(), newestMaxAge, func() (*index, error) {
		first, err := c.s3.page(ctx, j.prefix(), "", 1)
		if err != nil || len(first) == 0 {
			return nil, err
		}
		if _, number, ok := parseSliceName(first[0].Name); ok {
			return c.of(ctx, j, number)
		}
		return nil, nil
	})
}

// share calls fetch unless somebody else has done so within maxAge; 0 means ever. Errors and missing slices are not kept.
func (c *indexes) share(ctx context.Context, key string, maxAge time.Duration, fetch func() (*index, error)) (*index, error) {
	for {
		l, mine := c.join(key, maxAge)
		if mine {
			l.index, l.err = fetch()
			c.settle(key, l)
			return l.index, l.err
		}
		select {
		case <-l.done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if !errors.Is(l.err, context.Canceled) && !errors.Is(l.err, context.DeadlineExceeded) { // the other's context is not ours
			return l.index, l.err
		}
	}
}

func (c *indexes) join(key string, maxAge time.Duration) (l *lookup, mine bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l = c.entries[key]; l != nil && (maxAge == 0 || time.Since(l.began) < maxAge) {
		return l, false
	}
	if c.entries == nil || c.bytes > maxCacheBytes {
		c.entries, c.bytes = map[string]*lookup{}, 0
	}
	if l == nil {
		c.bytes += cacheOverhead
	}
	l = &lookup{began: time.Now(), done: make(chan struct{})}
	c.entries[key] = l
	return l, true
}

func (c *indexes) settle(key string, l *lookup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.entries[key] != l:
	case l.index == nil:
		delete(c.entries, key)
		c.bytes -= cacheOverhead
	case key[len(key)-1] != '/':
		c.bytes += l.index.length
	}
	close(l.done)
}
