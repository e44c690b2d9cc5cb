package kv

import (
	"iter"
	"strings"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// Watcher reports the changes of the records with a prefix. Changes of one key are merged until they are taken, so a
// slow reader costs at most a record for each key.
type Watcher struct {
	store   *Store
	prefix  string
	changed chan struct{}

	// What the reader knows, where that may be outdated. Both are guarded by store.mu.
	told map[string]Record
	base *state // of all other keys; nil unless the table was replaced
}

// Watch returns a watcher that lasts as long as the store. Its first changes are the existing records.
func (s *Store) Watch(prefix string) *Watcher {
	w := &Watcher{store: s, prefix: prefix, changed: make(chan struct{}, 1), base: new(state)}
	wait.Wake(w.changed)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watchers = append(s.watchers, w)
	return w
}

// Changed is signalled when there may be changes to take, and when the store catches up.
func (w *Watcher) Changed() <-chan struct{} { return w.changed }

// Take returns the changes since its last call in no order, each as the record before and after. A zero Record stands
// for one that does not exist. The caller has to read all of them, before any later ones.
func (w *Watcher) Take() iter.Seq2[Record, Record] {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	told, base := w.told, w.base
	w.told, w.base = nil, nil
	if base != nil {
		return w.compare(told, base, s.clone())
	}
	changes := make([][2]Record, 0, len(told))
	for key, before := range told {
		changes = append(changes, [2]Record{before, s.get(key)})
	}
	return func(yield func(before, after Record) bool) {
		for _, c := range changes {
			if c[0] != c[1] && !yield(c[0], c[1]) {
				return
			}
		}
	}
}

// compare returns how a state differs from an earlier one, in which the records of told replace those of base.
func (w *Watcher) compare(told map[string]Record, base, now *state) iter.Seq2[Record, Record] {
	return func(yield func(before, after Record) bool) {
		for key, before := range told {
			if after := now.get(key); after != before && !yield(before, after) {
				return
			}
		}
		for after := range now.all(w.prefix) {
			if _, done := told[after.Key]; done {
				continue
			}
			if before := base.get(after.Key); after != before && !yield(before, after) {
				return
			}
		}
		for before := range base.all(w.prefix) {
			if _, done := told[before.Key]; !done && now.get(before.Key).Version == 0 && !yield(before, Record{}) {
				return
			}
		}
	}
}

// noteLocked notes that a record has changed.
func (w *Watcher) noteLocked(key string, before Record) {
	if !strings.HasPrefix(key, w.prefix) {
		return
	}
	if _, noted := w.told[key]; !noted && w.base == nil {
		if w.told == nil {
			w.told = map[string]Record{}
		}
		w.told[key] = before
	}
	wait.Wake(w.changed)
}

// resetLocked notes that the table is about to be replaced.
func (w *Watcher) resetLocked() {
	if w.base == nil {
		w.base = w.store.clone()
	}
	wait.Wake(w.changed)
}

func (s *Store) wakeWatchersLocked() {
	for _, w := range s.watchers {
		wait.Wake(w.changed)
	}
}
