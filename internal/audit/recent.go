package audit

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file keeps the latest lines in memory, for the console.

const (
	maxRecentBytes = 4 << 20
	maxAnswerLine  = 4 << 10 // A longer line is returned without its values.

	// MaxLimit is the most lines that a Query returns.
	MaxLimit = 200
)

// Query selects lines.
type Query struct {
	Project *mesh.Project `json:"project,omitempty"` // nil for all
	Search  string        `json:"search,omitempty"`  // a part of the actor, identity, address, action, object, outcome or request, in any case
	Before  string        `json:"before,omitempty"`  // a Position
	Limit   int           `json:"limit"`
}

// Position orders the lines of all nodes by their time.
func (l *Line) Position() string { return l.Time + " " + string(l.Node) + " " + l.Request }

func (q *Query) selects(l *Line) bool {
	if q.Project != nil && l.Project != *q.Project || q.Before != "" && l.Position() >= q.Before {
		return false
	}
	fields := []string{l.Actor, l.Identity, l.Address, l.Action, l.Object, l.Outcome, l.Request}
	return strings.Contains(strings.ToLower(strings.Join(fields, "\n")), strings.ToLower(q.Search))
}

// source is who causes lines. The one with the most bytes loses its oldest, so that nobody displaces the lines of others.
type source struct {
	project mesh.Project
	actor   string // of an operator; otherwise only its kind
}

func sourceOf(l *Line) source {
	if kind, _, _ := strings.Cut(l.Actor, ":"); kind != "operator" {
		return source{l.Project, kind}
	}
	return source{l.Project, l.Actor}
}

// kept is the lines of a source, oldest first.
type kept struct {
	lines []keptLine
	bytes int
}

type keptLine struct {
	Line
	bytes int
}

// recent is safe for concurrent use.
type recent struct {
	mu      sync.Mutex
	sources map[source]*kept // guarded by mu
	bytes   int              // guarded by mu
}

func (r *recent) add(l Line, size int) {
	if size > maxAnswerLine {
		l.Values, size = nil, maxAnswerLine
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sources == nil {
		r.sources = map[source]*kept{}
	}
	k := r.sources[sourceOf(&l)]
	if k == nil {
		k = new(kept)
		r.sources[sourceOf(&l)] = k
	}
	k.lines, k.bytes = append(k.lines, keptLine{l, size}), k.bytes+size
	for r.bytes += size; r.bytes > maxRecentBytes; {
		r.dropOneLocked()
	}
}

func (r *recent) dropOneLocked() {
	largest := new(kept)
	for _, k := range r.sources {
		if k.bytes > largest.bytes {
			largest = k
		}
	}
	oldest := largest.lines[0]
	largest.lines[0] = keptLine{}
	largest.lines, largest.bytes, r.bytes = largest.lines[1:], largest.bytes-oldest.bytes, r.bytes-oldest.bytes
	if len(largest.lines) == 0 {
		delete(r.sources, sourceOf(&oldest.Line))
	}
}

// load takes the lines at the end of a file, which are those from before the node's start.
func (r *recent) load(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	size := min(info.Size(), maxRecentBytes)
	tail, err := io.ReadAll(io.NewSectionReader(f, info.Size()-size, size))
	for text := range bytes.Lines(tail) {
		var l Line
		if json.Unmarshal(text, &l) == nil && l.Msg == "audit" { // The first may be cut.
			r.add(l, len(text))
		}
	}
	return err
}

func (r *recent) erase(edit lineEdit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range r.sources {
		for i := range k.lines {
			edit(&k.lines[i].Line)
		}
	}
}

// Recent returns those of the latest lines that a query selects, newest first.
func (l *Log) Recent(q Query) []Line {
	r, limit := &l.recent, min(q.Limit, MaxLimit)
	var lines []Line
	r.mu.Lock()
	for _, k := range r.sources {
		for i, found := len(k.lines)-1, 0; i >= 0 && found < limit; i-- {
			if line := &k.lines[i].Line; q.selects(line) {
				lines = append(lines, *line)
				found++
			}
		}
	}
	r.mu.Unlock()
	slices.SortFunc(lines, func(a, b Line) int { return strings.Compare(b.Position(), a.Position()) })
	return lines[:max(0, min(len(lines), limit))]
}
