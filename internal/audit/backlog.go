package audit

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/logonce"
)

// This file keeps the lines that a destination does not take, until it does.

const (
	maxBacklogBytes = 8 << 20
	retryInterval   = time.Second
)

// destination is a writer with the encoded lines that wait for it. It belongs to Run, except for the atomics.
type destination struct {
	to      io.Writer
	lines   [][]byte // oldest first
	bytes   int
	gone    int // lines that have waited before these
	missing int // lost lines that it has not been told of
	logged  logonce.Latest
	failure atomic.Pointer[error] // nil unless the latest write has failed

	halfFull atomic.Bool // The other half is for what Log.Admit never refuses.
}

// full reports whether a line has no room. Those without an effect get only an eighth of the space.
func (d *destination) full(line *Line) bool {
	return d.bytes >= maxBacklogBytes || !line.mayHaveEffect() && d.bytes >= maxBacklogBytes/8
}

func (l *Line) mayHaveEffect() bool { return l.Actor != "" && !wasRefused(l.Outcome) }

func (d *destination) erase(edit lineEdit) {
	for i, line := range d.lines {
		if changed := edited(line, edit); changed != nil {
			d.lines[i], d.bytes = changed, d.bytes-len(line)+len(changed)
		}
	}
}

// write reports false if too many lines wait for the destination.
func (l *Log) write(d *destination, line *Line) bool {
	if d.full(line) {
		return false
	}
	if _, hides := d.to.(nodeLog); hides {
		line = line.anonymous()
	}
	text := line.encode()
	if d.lines, d.bytes = append(d.lines, text), d.bytes+len(text); d.failure.Load() == nil {
		l.flush(d)
	}
	d.halfFull.Store(d.bytes >= maxBacklogBytes/2)
	return true
}

// flush writes the backlog up to the first line that fails, and then plans the next attempt.
func (l *Log) flush(d *destination) {
	for len(d.lines) > 0 {
		line := d.lines[0]
		n, err := d.to.Write(line)
		if d.logged.IsNew(err) {
			l.log.Error("the audit log could not be written", "err", err)
		}
		if n < len(line) {
			l.retry = time.After(retryInterval)
			d.failure.Store(&err)
			return
		}
		if d == l.destinations[0] {
			l.metrics.lines.Inc()
		}
		d.removeOldest()
	}
	d.failure.Store(nil)
}

func (d *destination) removeOldest() {
	d.lines[0], d.lines, d.bytes, d.gone = nil, d.lines[1:], d.bytes-len(d.lines[0]), d.gone+1
	d.halfFull.Store(d.bytes >= maxBacklogBytes/2)
}

// bypassOutbox gives the lines that the outbox does not take to send, and removes them if that succeeds.
func (l *Log) bypassOutbox(ctx context.Context, send func(lines []byte) error) error {
	d := l.destinations[0]
	if d.failure.Load() == nil {
		return nil
	}
	var lines []byte
	var until int
	err := l.inTurn(ctx, func() { lines, until = bytes.Join(d.lines, nil), d.gone+len(d.lines) })
	if err == nil {
		err = send(lines)
	}
	if err != nil {
		return err
	}
	return l.inTurn(ctx, func() {
		for d.gone < until && len(d.lines) > 0 {
			l.metrics.lines.Inc()
			d.removeOldest()
		}
	})
}

// spill writes a line that has no room to the node's own log, without its people: no erasure reaches that.
func (l *Log) spill(line *Line) {
	l.log.Error("a line is missing in the audit log", "line", string(bytes.TrimSpace(line.anonymous().encode())))
}

// abandon spills the backlog.
func (l *Log) abandon(d *destination) {
	for _, text := range d.lines {
		l.metrics.lost.WithLabelValues(lostWrite).Inc()
		if line, ok := Decode(text); ok {
			l.spill(&line)
		}
	}
	if len(d.lines) > 0 && d.missing > 0 {
		l.log.Error("further lines are missing in the audit log", "lines", d.missing)
	}
	d.lines, d.bytes = nil, 0
	d.failure.Store(nil)
}
