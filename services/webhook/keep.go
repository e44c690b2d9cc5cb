package webhook

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file keeps the journal up to date. The goroutine of Run writes it, so neither rooms nor receivers wait for the disk.

const (
	journalRetry = 5 * time.Second // between attempts to open it, and between log lines about failed writes
	syncInterval = time.Second     // a power failure loses what the second node does not have either
	rewriteBytes = 4 << 20         // a file with more useless than useful bytes is rewritten, once it has this size
)

// A failed write is repeated soon, because other nodes rely on copies that are in memory only until then.
const (
	minWriteRetry = 50 * time.Millisecond
	retryPerWrite = 20 // pause per duration of the failed write, which bounds the CPU that a long backlog takes
)

// waiting is an event that was read from the journal, without its body.
type waiting struct {
	*storedEvent
	size int
	at   place
}

// load reads the events that waited when the node stopped. Without a usable file, journal stays nil, and events wait in memory.
func (w *Webhooks) load() {
	found := map[string]*waiting{}
	var order []*waiting
	j, damaged, err := openJournal(w.cfg.Dir, func(r record, at place) {
		if e := r.Event; e != nil && found[e.Key] == nil {
			found[e.Key] = &waiting{e, len(e.Body), at}
			order = append(order, found[e.Key])
			e.Body = nil
		}
		if r.Home != nil {
			for _, key := range r.Home.Keys {
				if e := found[key]; e != nil {
					e.Home = r.Home.Node
				}
			}
		}
		for _, key := range r.Gone {
			delete(found, key)
		}
	})
	if err != nil {
		w.metrics.diskErrs.Inc()
		w.log.Error("waiting webhook events are kept in memory only", "err", err)
		return
	}
	if damaged > 0 {
		w.metrics.dropped.WithLabelValues(dropUnreadable).Add(float64(damaged))
		w.log.Warn("webhook events on disk are damaged", "file", j.name, "lines", damaged)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.journal = j
	unknown := 0
	for _, s := range order {
		if found[s.Key] != s || w.events[s.Key] != nil {
			continue
		}
		r := w.presumeReceiver(s.Room.Project(), s.URL)
		if r == nil {
			unknown++
			w.changes.add(record{Gone: []string{s.Key}})
			continue
		}
		w.number = max(w.number, s.Number)
		e := s.event(r.room(s.Room, &w.cfg))
		e.size, e.place, e.loaded = s.size, s.at, true
		w.insert(e)
	}
	if unknown > 0 {
		w.metrics.dropped.WithLabelValues(dropUnknown).Add(float64(unknown))
		w.log.Warn("webhook events dropped: their URL is no longer in the configuration", "events", unknown)
	}
}

func (s *storedEvent) event(q *room) *event {
	return &event{
		key: s.Key, id: s.ID, room: q, at: position{s.Epoch, s.Number}, name: s.Name, created: time.Unix(0, s.Created),
		size: len(s.Body), body: s.Body, home: s.Home, to: s.To, regions: s.Regions, subject: s.Subject,
	}
}

// stored returns the event for the journal. The caller holds mu.
func (e *event) stored() *storedEvent {
	return &storedEvent{
		Key: e.key, ID: e.id, URL: e.room.receiver.URL, Room: e.room.name, Epoch: e.at.epoch, Number: e.at.number, Name: e.name,
		Created: e.created.UnixNano(), Home: e.home, To: e.to, Regions: e.regions, Subject: e.subject, Body: json.RawMessage(e.body),
	}
}

// keepJournal writes changes until ctx ends.
func (w *Webhooks) keepJournal(ctx context.Context) {
	for w.journal == nil {
		if !wait.For(ctx, journalRetry) {
			return
		}
		w.mu.Lock()
		w.changes.events = slices.DeleteFunc(w.changes.events, func(e *event) bool { return e.removed })
		w.mu.Unlock()
		w.load()
	}
	clock := time.NewTicker(syncInterval)
	defer clock.Stop()
	dirty := false
	var spared []*event // by the latest erasure, because they still wait
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.changes.wake:
			if began := time.Now(); !w.write() {
				wait.For(ctx, min(max(retryPerWrite*time.Since(began), minWriteRetry), journalRetry))
				wakeUp(w.changes.wake)
				continue
			}
			dirty = true
		case done := <-w.rewrites:
			w.mu.Lock()
			spared = slices.Collect(maps.Values(w.events))
			w.mu.Unlock()
			done <- w.write() && w.rewrite(0)
		case <-clock.C:
			if dirty {
				_ = w.journal.file.Sync() // its error would come with the next write, too
				w.shrink()
				if len(spared) > 0 && w.areRemoved(spared) && w.rewrite(0) {
					spared = nil
				}
			}
			dirty = false
		}
	}
}

// write appends all changes. It reports false if that failed; then they stay in memory, for the next attempt.
func (w *Webhooks) write() bool {
	w.mu.Lock()
	events, other := w.changes.events, w.changes.other
	w.changes.events, w.changes.other = nil, nil
	written := make([]*event, 0, len(events))
	records := make([]record, 0, len(events)+len(other))
	for _, e := range events {
		if !e.removed {
			written = append(written, e)
			records = append(records, record{Event: e.stored()})
		}
	}
	w.mu.Unlock()
	records = append(records, other...)
	if len(records) == 0 {
		return true
	}
	places, err := w.journal.append(records)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.metrics.diskErrs.Inc()
		if time.Since(w.changes.loggedAt) >= journalRetry {
			w.changes.loggedAt = time.Now()
			w.log.Error("waiting webhook events not saved, they are in memory only", "events", len(written), "err", err)
		}
		w.changes.events, w.changes.other = append(written, w.changes.events...), append(other, w.changes.other...)
		return false
	}
	for i, e := range written {
		e.place = places[i]
		if e.removed { // meanwhile
			w.changes.add(record{Gone: []string{e.key}})
		}
		if home := records[i].Event.Home; home != e.home {
			w.changes.add(record{Home: &rehoming{e.home, []string{e.key}}})
		}
		if bytes.Equal(e.body, records[i].Event.Body) { // otherwise it was redacted meanwhile, and is written again
			e.body = nil
		}
	}
	return true
}

// shrink rewrites the journal if most of it is useless.
func (w *Webhooks) shrink() {
	if w.journal.size > rewriteBytes {
		w.rewrite(2)
	}
}

// rewrite leaves only the waiting events in the journal, if it is more than ratio times as large as they are. It reports false if that failed.
func (w *Webhooks) rewrite(ratio int64) bool {
	var keep []*event
	var places []place
	var useful int64
	w.mu.Lock()
	for _, e := range w.events {
		if e.place.size > 0 {
			keep, places = append(keep, e), append(places, e.place)
			useful += int64(e.place.size)
		}
	}
	w.mu.Unlock()
	if w.journal.size <= ratio*useful {
		return true
	}
	err := w.journal.rewrite(places, func(places []place) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for i, e := range keep {
			e.place = places[i]
			if e.rehomed {
				w.changes.add(record{Home: &rehoming{e.home, []string{e.key}}})
			}
		}
	})
	if err != nil {
		w.metrics.diskErrs.Inc()
		w.log.Error("the file of waiting webhook events is not shortened", "err", err)
	}
	return err == nil
}

// body returns the JSON of an event.
func (w *Webhooks) body(e *event) ([]byte, error) {
	w.mu.Lock()
	body := e.body
	w.mu.Unlock()
	if body != nil {
		return body, nil
	}
	s, err := w.journal.read(func() place {
		w.mu.Lock()
		defer w.mu.Unlock()
		return e.place
	})
	if err != nil {
		return nil, err
	}
	return s.Body, nil
}
