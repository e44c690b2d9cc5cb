package webhook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Redact replaces the body of each waiting event, copy and will with what redact returns, unless that is nil. The
// events stay, because receivers rely on the end of what has begun. The former bodies are on disk until EraseIn.
func (w *Webhooks) Redact(redact func(p mesh.Project, happened time.Time, body []byte) []byte) {
	w.mu.Lock()
	events := slices.Collect(maps.Values(w.events))
	w.mu.Unlock()
	for _, e := range events {
		body, err := w.body(e)
		if err != nil { // It was delivered meanwhile.
			continue
		}
		if body = redact(e.room.name.Project(), e.created, body); body == nil {
			continue
		}
		w.mu.Lock()
		if !e.removed {
			e.room.receiver.bytes += int64(len(body) - e.size)
			e.body, e.size = body, len(body)
			w.changes.events = append(w.changes.events, e)
			wakeUp(w.changes.wake)
		}
		w.mu.Unlock()
	}
}

// EraseIn removes all events that wait no longer from this node's disk, and returns the number of a project's waiting
// events that still name a user. Copies of other nodes' events are counted there.
func (w *Webhooks) EraseIn(ctx context.Context, p mesh.Project, user string) (waiting int, err error) {
	w.mu.Lock()
	events := slices.DeleteFunc(slices.Collect(maps.Values(w.events)), func(e *event) bool {
		return e.room.receiver.project != p || e.home != w.self && w.cluster.Alive(e.home)
	})
	onDisk := w.ctx != nil && w.journal != nil
	w.mu.Unlock()
	for _, e := range events {
		if body, err := w.body(e); err == nil && names(body, user) { // otherwise it was delivered meanwhile
			waiting++
		}
	}
	if !onDisk {
		return waiting, nil
	}
	done := make(chan bool, 1)
	select {
	case w.rewrites <- done:
	case <-ctx.Done():
		return waiting, ctx.Err()
	}
	if !<-done {
		err = errors.New("webhook: the file of waiting events cannot be rewritten: see the node's log")
	}
	return waiting, err
}

// areRemoved reports whether none of some events waits any longer.
func (w *Webhooks) areRemoved(events []*event) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !slices.ContainsFunc(events, func(e *event) bool { return !e.removed })
}

// names reports whether a string in a JSON value has a user's ID as a word of its own, as a file's name may.
func names(body []byte, user string) bool {
	var value any
	if user == "" || !bytes.Contains(body, []byte(user)) && !bytes.ContainsRune(body, '\\') || json.Unmarshal(body, &value) != nil {
		return false
	}
	var in func(any) bool
	in = func(value any) bool {
		switch value := value.(type) {
		case string:
			return hasWord(value, user)
		case []any:
			return slices.ContainsFunc(value, in)
		case map[string]any:
			return slices.ContainsFunc(slices.Collect(maps.Values(value)), in)
		}
		return false
	}
	return in(value)
}

func hasWord(text, word string) bool {
	joins := func(r rune, _ int) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	for from := 0; ; from++ {
		i := strings.Index(text[from:], word)
		if i < 0 {
			return false
		}
		if from += i; !joins(utf8.DecodeLastRuneInString(text[:from])) && !joins(utf8.DecodeRuneInString(text[from+len(word):])) {
			return true
		}
	}
}
