package hls

import (
	"context"
	"maps"
	"net/netip"
	"path"
	"strings"
	"sync"
	"time"
)

const (
	// warmWithin is how long a playlist waits for its first reader to fetch the newest segment.
	warmWithin = 500 * time.Millisecond
	// warmSettle lets a cache store a segment that it has been sent.
	warmSettle = 20 * time.Millisecond
	warmKeep   = 15 * time.Second // exceeds the longest segment
	maxWarmed  = 10_000           // pairs of an address and a rendition
)

// Warmer gets each segment into a cache before the cache's players learn of it. Without a lock, as in nginx by default, a cache passes on
// all requests for a new segment until the first answer is complete.
//
// So the first answer that names a new segment to an address is for one player alone. The cache asks again at once, and gives the others its
// former playlist meanwhile. That second request is answered when the one player has fetched the segment. The zero Warmer is ready, and safe
// for concurrent use.
type Warmer struct {
	mu      sync.Mutex
	warming map[warmKey]*warming // guarded by mu
}

type warmKey struct {
	from      netip.Addr
	rendition string // with its directory
}

type warming struct {
	playlist []byte
	newest   string
	since    time.Time
	warm     chan struct{} // closed when the segment has been sent
	sent     func()        // closes it
}

// Playlist returns the version of a sliding playlist that an address gets, and whether a cache may store it.
func (w *Warmer) Playlist(ctx context.Context, from netip.Addr, file string, playlist []byte) (_ []byte, store bool) {
	key, newest := warmKey{from, strings.TrimSuffix(file, playlistExt)}, strings.Join(Newest(playlist, 1), "")
	w.mu.Lock()
	last := w.warming[key]
	if last == nil || time.Since(last.since) >= warmWithin {
		defer w.mu.Unlock()
		if last != nil && last.newest == newest || last == nil && len(w.warming) >= maxWarmed {
			return playlist, true
		}
		if w.warming == nil {
			w.warming = map[warmKey]*warming{}
		}
		warm := make(chan struct{})
		w.warming[key] = &warming{playlist, newest, time.Now(), warm, sync.OnceFunc(func() { close(warm) })}
		return playlist, false
	}
	w.mu.Unlock()
	select {
	case <-last.warm:
	case <-time.After(warmWithin - time.Since(last.since)):
	case <-ctx.Done():
	}
	if last.newest == newest {
		return playlist, true // It may have got its end.
	}
	return last.playlist, true
}

// Sent notes that an address has got a segment.
func (w *Warmer) Sent(from netip.Addr, file string) {
	directory, name := path.Split(file)
	rendition, _, _ := strings.Cut(name, "_")
	w.mu.Lock()
	defer w.mu.Unlock()
	if last := w.warming[warmKey{from, directory + rendition}]; last != nil && last.newest == name {
		time.AfterFunc(warmSettle, last.sent)
	}
}

// Sweep forgets the addresses that no longer ask.
func (w *Warmer) Sweep() {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.warming, func(_ warmKey, last *warming) bool { return time.Since(last.since) > warmKeep })
}
