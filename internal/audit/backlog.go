package audit

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"time"
)

// This file keeps the lines that the destination does not take, until it does.

const (
	maxBacklogBytes = 8 << 20
	retryInterval   = time.Second
)

// backlog holds encoded lines, oldest first. It belongs to Run, except for failure.
type backlog struct {
	lines   [][]byte
	bytes   int
	retry   <-chan time.Time      // nil unless the latest write has failed
	failure atomic.Pointer[error] // of that write
}

// full reports whether a further line is lost. Unauthenticated callers can take only an eighth of the space.
func (b *backlog) full(unauthenticated bool) bool {
	return b.bytes >= maxBacklogBytes || unauthenticated && b.bytes >= maxBacklogBytes/8
}

func (b *backlog) add(line []byte) {
	b.lines, b.bytes = append(b.lines, line), b.bytes+len(line)
}

func (b *backlog) erase(e *erasure) {
	for i, line := range b.lines {
		if changed := edited(line, e.edit); changed != nil {
			b.lines[i], b.bytes = changed, b.bytes-len(line)+len(changed)
		}
	}
}

// flush writes the backlog up to the first line that fails, and then plans the next attempt.
func (l *Log) flush() {
	b := &l.backlog
	for len(b.lines) > 0 {
		line := b.lines[0]
		n, err := l.to.Write(line)
		if l.logged.IsNew(err) {
			l.log.Error("the audit log could not be written", "err", err)
		}
		if n < len(line) {
			b.retry = time.After(retryInterval)
			b.failure.Store(&err)
			return
		}
		l.metrics.lines.Inc()
		b.lines[0], b.lines, b.bytes = nil, b.lines[1:], b.bytes-len(line)
	}
	b.retry = nil
	b.failure.Store(nil)
}

// abandonBacklog moves the backlog to the node's own log, without its people: no erasure reaches that.
func (l *Log) abandonBacklog() {
	b := &l.backlog
	for _, line := range b.lines {
		l.metrics.lost.WithLabelValues(lostWrite).Inc()
		line = edited(line, func(whole *Line) bool {
			*whole = *whole.anonymous()
			return true
		})
		l.log.Error("a line is missing in the audit log", "line", string(bytes.TrimSpace(line)))
	}
	if len(b.lines) > 0 && l.missing > 0 {
		l.log.Error("further lines are missing in the audit log", "lines", l.missing)
	}
	b.lines, b.bytes, b.retry = nil, 0, nil
}

// Problem says why lines wait for the destination. It is empty if none does.
func (l *Log) Problem() string {
	err := l.backlog.failure.Load()
	if err == nil {
		return ""
	}
	return fmt.Sprintf("the audit log cannot be written, and lines are lost once %d MiB wait in memory: %v",
		maxBacklogBytes>>20, *err)
}
