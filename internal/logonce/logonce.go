// Package logonce keeps a problem that repeats itself from filling the log.
package logonce

import (
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	forgetAfter = time.Hour // without a repetition
	maxProblems = 1024
)

// Problems remembers problems by their keys. The zero value is empty, and it is safe for concurrent use.
type Problems struct {
	mu     sync.Mutex
	latest map[string]time.Time // guarded by mu
}

// IsNew notes a problem, and reports whether it has not happened for an hour. While it remembers 1024 problems, no other is new.
func (p *Problems) IsNew(key ...string) bool {
	now, name := time.Now(), strings.Join(key, " ")
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.latest == nil {
		p.latest = map[string]time.Time{}
	}
	at, known := p.latest[name]
	if !known && len(p.latest) >= maxProblems {
		maps.DeleteFunc(p.latest, func(_ string, at time.Time) bool { return now.Sub(at) >= forgetAfter })
		if len(p.latest) >= maxProblems {
			return false
		}
	}
	p.latest[name] = now
	return !known || now.Sub(at) >= forgetAfter
}

// Latest remembers the latest error of something that is tried again and again. The zero value has none, and it is safe for concurrent use.
type Latest struct{ text atomic.Value }

// IsNew notes the outcome of an attempt, and reports whether it is an error that the attempt before did not have.
func (l *Latest) IsNew(err error) bool {
	if err == nil {
		l.text.Store("")
		return false
	}
	return l.text.Swap(err.Error()) != err.Error()
}
