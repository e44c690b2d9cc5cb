package session

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	maxTextBytes    = 64
	maxRefusalBytes = 256
	maxBlockEvents  = 60
)

// Log is a leg while it is written. It keeps the blocks that are not stored yet. No method blocks, and a nil Log ignores what it is given.
type Log struct {
	// Ended, unless it is nil, is called by End without the lock. It is set before the Log is shared, and must not block.
	Ended func()

	mu     sync.Mutex
	leg    Leg         // guarded by mu
	full   []Block     // guarded by mu; the blocks before open that are not stored
	open   blockWriter // guarded by mu
	stored int64       // guarded by mu; the latest revision that is stored
}

// NewLog begins a leg, of which Who, Node, Region and Began are set.
func NewLog(leg Leg) *Log {
	for _, text := range []*string{&leg.Name, &leg.Kind, &leg.Client.SDK, &leg.Client.Version, &leg.Client.OS, &leg.Client.Browser, &leg.Client.Network} {
		*text = cut(*text, maxTextBytes)
	}
	leg.Began = exact(leg.Began)
	leg.Until, leg.Revision = leg.Began, 1
	return &Log{leg: leg, open: blockWriter{Block: Block{From: leg.Began}}}
}

// Sample adds a sample.
func (l *Log) Sample(s Sample) {
	l.write(s.At, func() {
		l.open.sample(&s)
		span := int64(s.SpanMs)
		l.leg.Totals.Add(Totals{MeasuredMs: span, Score: s.MOS * float64(span)})
		if s.MOS < BadBelow {
			l.leg.Totals.BadMs += span
		}
	})
}

// Totals returns the totals so far.
func (l *Log) Totals() Totals {
	if l == nil {
		return Totals{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leg.Totals
}

// BadSince makes all that was measured since an earlier result of Totals count as bad, with the score 1. The samples stay as they are.
func (l *Log) BadSince(earlier Totals, now time.Time) {
	l.write(now, func() {
		t := &l.leg.Totals
		span := t.MeasuredMs - earlier.MeasuredMs
		t.BadMs, t.Score = max(t.BadMs, earlier.BadMs+span), min(t.Score, earlier.Score+float64(span))
	})
}

// Event adds an event.
func (l *Log) Event(e Event) {
	e.At, e.Detail, e.LastedMs = exact(e.At), cut(e.Detail, maxTextBytes), min(max(e.LastedMs, 0), maxValue)
	l.write(e.End(), func() {
		l.leg.Limited = l.leg.Limited || e.Kind == Paused && e.Detail == ProjectLimit
		switch {
		case e.Kind == Outage:
			l.leg.Totals.OutageMs += int64(e.LastedMs)
			l.open.event(e)
		case l.open.events < maxBlockEvents:
			l.open.event(e)
		case !l.open.dropping:
			l.open.dropping = true
			l.open.event(Event{At: e.At, Kind: Dropped})
		}
	})
}

// End ends the leg. What is added later is ignored.
func (l *Log) End(at time.Time, why Reason) {
	var ended func()
	l.write(at, func() {
		l.open.event(Event{At: exact(at), Kind: Ended, Detail: string(why)})
		l.leg.Reason, ended = cmp.Or(why, Failed), l.Ended
	})
	if ended != nil {
		ended()
	}
}

// Refuse ends the leg at its beginning, with the text that the client got.
func (l *Log) Refuse(at time.Time, text string) {
	l.write(at, func() { l.open.event(Event{At: exact(at), Kind: Refusal, Detail: cut(text, maxRefusalBytes)}) })
	l.End(at, Refused)
}

// write calls add with the lock held, unless the leg has ended.
func (l *Log) write(now time.Time, add func()) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leg.Reason != "" {
		return
	}
	now = exact(now)
	if now.Sub(l.open.From) >= BlockSpan {
		if len(l.open.Data) > 0 && l.stored < l.leg.Revision {
			l.full = append(l.full, l.open.Block)
		}
		l.open = blockWriter{Block: Block{From: now}}
	}
	if now.After(l.leg.Until) {
		l.leg.Until = now
	}
	l.leg.Revision++
	add()
}

// Pending returns the leg with the blocks that have changed since they were stored. It reports false if nothing has.
func (l *Log) Pending() (Part, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := Part{Leg: l.leg}
	if l.stored == l.leg.Revision {
		return p, false
	}
	p.Blocks = slices.Clone(l.full)
	if len(l.open.Data) > 0 {
		p.Blocks = append(p.Blocks, Block{l.open.From, slices.Clip(l.open.Data)}) // Bytes that are written never change.
	}
	return p, true
}

// Stored notes that a result of Pending is stored. It reports whether the leg has ended and nothing is left to store.
func (l *Log) Stored(p Part) (done bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stored = max(l.stored, p.Revision)
	l.full = slices.DeleteFunc(l.full, func(b Block) bool {
		return slices.ContainsFunc(p.Blocks, func(s Block) bool { return s.From.Equal(b.From) && len(s.Data) == len(b.Data) })
	})
	return l.leg.Reason != "" && l.stored == l.leg.Revision
}

// exact returns a time as it comes back from a database.
func exact(t time.Time) time.Time { return time.UnixMilli(t.UnixMilli()).UTC() }

// cut returns the beginning of a text as valid UTF-8 without NUL, which PostgreSQL refuses.
func cut(text string, most int) string {
	return strings.ReplaceAll(strings.ToValidUTF8(text[:min(len(text), most)], ""), "\x00", "")
}
