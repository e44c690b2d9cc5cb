package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

const (
	maxWaiting = 4096
	maxValue   = 256
	// Unauthenticated callers must not be able to fill the disk or the database.
	maxUnauthenticated      = 10 // lines per second
	maxUnauthenticatedDaily = 10_000
	// While the database is short of space, nobody may take what is left from the others.
	rationDaily = 10_000 // lines of an actor in a project
	maxRationed = 1 << 16

	timeLayout = "2006-01-02T15:04:05.000000Z"
)

// Entry is one line of the audit log without the time and node, which Log adds.
type Entry struct {
	Project mesh.Project // whose names the entry has, or which it changes; the default one for what concerns the whole mesh

	Actor    string // "key:" and an API key's ID, "operator:" and an operator's ID, "admin", "project-admin", "node:" and an ID, "token:" and a join token's ID, "ca", "acme", "files", "user"; empty for an unauthenticated caller
	Identity string // of the participant an API key's token was made for, if any
	Address  string // the caller's address; empty for local actions
	Action   string // one of the constants
	Object   string // the target, such as "room/standup/participant/bob"
	Change   string // names of the changed fields, or a short description; never their contents
	Outcome  string // OK, or the reason for the failure, such as "not_found"
	Request  string // request ID as returned to the caller (X-Request-Id)

	Values *Values // of the changed settings that are not secret; may be nil
}

// Values holds what a change has replaced, by the path of each field.
type Values map[string]Value

// Value is the content of a field before and after a change, as encoding/json decodes it. Nil is an absent field.
type Value struct {
	Old any `json:"old"`
	New any `json:"new"`
}

// OK is the outcome of a successful action.
const OK = "ok"

// Line is an Entry in the format in which it is written.
type Line struct {
	Time     string       `json:"time"`
	Msg      string       `json:"msg"` // distinguishes these lines from others in a node's log
	Node     mesh.NodeID  `json:"node"`
	Project  mesh.Project `json:"project"`
	Actor    string       `json:"actor"`
	Identity string       `json:"identity"`
	Address  string       `json:"address"`
	Action   string       `json:"action"`
	Object   string       `json:"object"`
	Change   string       `json:"change"`
	Outcome  string       `json:"outcome"`
	Request  string       `json:"request"`
	Values   *Values      `json:"values,omitempty"`
}

type waiting struct {
	at   time.Time
	lost int // number of lost lines before this one
	Entry
	task func() // in place of a line
}

// Config says where a node's lines go.
type Config struct {
	Node   mesh.NodeID
	Outbox string // directory of the lines that wait for a Store; created when needed
	// Copy gets each line by one call of Write, on a single goroutine. If Write returns an error although it wrote
	// everything, the error is only logged. It may be nil.
	Copy io.Writer
}

// Log writes entries in order. A nil Log discards them.
type Log struct {
	cfg          Config
	log          *slog.Logger
	metrics      *metrics
	queue        chan waiting
	outbox       *outbox
	destinations []*destination // the outbox first

	unauthenticated, unauthenticatedDaily *ratelimit.Limiter

	rations  *ratelimit.Keyed[ration]
	rationed atomic.Bool // set by the Store

	clock clock            // used by Run only
	retry <-chan time.Time // used by Run only; set by a write that fails

	mu   sync.Mutex
	lost int // guarded by mu; lost lines since the last one accepted
}

// New creates the log of a node.
func New(cfg Config, log *slog.Logger, reg prometheus.Registerer) (*Log, error) {
	m, err := newMetrics(reg)
	if err != nil {
		return nil, fmt.Errorf("audit: metrics: %w", err)
	}
	l := &Log{
		cfg: cfg, log: log, metrics: m, queue: make(chan waiting, maxWaiting), outbox: newOutbox(cfg.Outbox),
		unauthenticated:      ratelimit.New(ratelimit.Per(maxUnauthenticated, time.Second)),
		unauthenticatedDaily: ratelimit.New(ratelimit.Per(maxUnauthenticatedDaily, 24*time.Hour)),
		rations:              ratelimit.NewKeyed[ration](ratelimit.Per(rationDaily, 24*time.Hour), maxRationed),
	}
	if l.destinations = []*destination{{to: l.outbox}}; cfg.Copy != nil {
		l.destinations = append(l.destinations, &destination{to: cfg.Copy})
	}
	return l, nil
}

// Add queues an entry for writing. Where room is short, it drops the lines of refused requests. Only for another line
// without room does it wait, for the node's own log.
func (l *Log) Add(e Entry) {
	if now := time.Now(); l != nil && l.enqueue(e, now) {
		if line := l.lineOf(TimeText(now), &e); line.mayHaveEffect() {
			l.spill(line)
		}
	}
}

func (l *Log) enqueue(e Entry, now time.Time) (overflows bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.Actor == "" && (!l.unauthenticated.Allow(1, now) || !l.unauthenticatedDaily.Allow(1, now)) {
		l.loseLocked(lostStranger)
		return false
	}
	refused := wasRefused(e.Outcome)
	if usedUp := l.rationed.Load() && !l.rations.Allow(rationOf(&e), 1, now); usedUp && refused {
		l.loseLocked(lostSpace)
		return false
	}
	if refused && len(l.queue) >= maxWaiting/4 {
		l.loseLocked(lostQueue)
		return false
	}
	select {
	case l.queue <- waiting{at: now, lost: l.lost, Entry: e}:
		l.lost = 0
		return false
	default: // The newest line has no room, so that nobody can displace earlier ones by causing more.
		l.loseLocked(lostQueue)
		return true
	}
}

func (l *Log) loseLocked(reason string) {
	l.metrics.lost.WithLabelValues(reason).Inc()
	l.lost++
}

// Run writes entries until ctx ends, and then the queued ones. It returns nil.
func (l *Log) Run(ctx context.Context) error {
	for {
		select {
		case w := <-l.queue:
			l.next(w)
		case <-l.retry:
			l.flushAll()
		case <-ctx.Done():
			l.finish()
			return nil
		}
	}
}

// finish writes what is queued. What a destination still does not take goes to the node's own log.
func (l *Log) finish() {
	for len(l.queue) > 0 {
		l.next(<-l.queue)
	}
	l.mu.Lock()
	lost := l.lost
	l.lost = 0
	l.mu.Unlock()
	l.tellMissing(time.Now(), lost)
	l.flushAll()
	for _, d := range l.destinations {
		l.abandon(d)
	}
	_, _ = l.outbox.segments() // It closes the file.
}

func (l *Log) flushAll() {
	for _, d := range l.destinations {
		l.flush(d)
	}
	l.tellMissing(time.Now(), 0)
}

func (l *Log) next(w waiting) {
	if w.task != nil {
		w.task()
		return
	}
	l.tellMissing(w.at, w.lost)
	line, lost := l.lineOf(l.clock.stamp(w.at), &w.Entry), false
	for _, d := range l.destinations {
		if !l.write(d, line) {
			d.missing, lost = d.missing+1, true
		}
	}
	if lost {
		l.metrics.lost.WithLabelValues(lostWrite).Inc()
	}
	if lost && line.mayHaveEffect() {
		l.spill(line)
	}
}

// tellMissing writes a line with the number of lines that each destination lacks, after all have lost some more.
func (l *Log) tellMissing(at time.Time, more int) {
	var stamp string
	for _, d := range l.destinations {
		if d.missing += more; d.missing == 0 {
			continue
		}
		if stamp == "" {
			stamp = l.clock.stamp(at)
		}
		change := fmt.Sprintf("lines=%d", d.missing)
		e := Entry{Actor: "node:" + string(l.cfg.Node), Action: Lost, Change: change, Outcome: OK}
		if l.write(d, l.lineOf(stamp, &e)) {
			d.missing = 0
		}
	}
}

// inTurn has Run call a function, behind the lines that wait. That may happen after an error too.
func (l *Log) inTurn(ctx context.Context, f func()) error {
	done := make(chan struct{})
	select {
	case l.queue <- waiting{task: func() { f(); close(done) }}:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Problem says why lines wait in memory. It is empty if none does.
func (l *Log) Problem() string {
	for _, d := range l.destinations {
		if err := d.failure.Load(); err != nil {
			return fmt.Sprintf("the audit log cannot be written, and at most %d MiB of lines can wait in memory: %v",
				maxBacklogBytes>>20, *err)
		}
	}
	return ""
}

// Visible escapes characters in JSON lines that a terminal would interpret or hide. JSON itself escapes only the control characters
// of ASCII.
func Visible(b []byte) []byte {
	out := make([]byte, 0, len(b))
	for _, r := range string(b) {
		if unicode.IsGraphic(r) || r == '\n' { // the end of a line; within strings JSON escapes it
			out = utf8.AppendRune(out, r)
			continue
		}
		for _, unit := range utf16.Encode([]rune{r}) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return out
}

// clock gives each line of a node a time of its own, so that no two have the same Position.
type clock struct{ last time.Time }

func (c *clock) stamp(at time.Time) string {
	at = at.Truncate(time.Microsecond)
	if !at.After(c.last) && c.last.Sub(at) < time.Second { // Beyond that the machine's clock was set back.
		at = c.last.Add(time.Microsecond)
	}
	c.last = at
	return TimeText(at)
}

// TimeText returns a time as lines have it. The texts sort as the times do.
func TimeText(t time.Time) string { return t.UTC().Format(timeLayout) }

// At returns the time of a line, or the zero time.
func (l *Line) At() time.Time {
	at, _ := time.Parse(time.RFC3339Nano, l.Time)
	return at
}

func (l *Log) lineOf(stamp string, e *Entry) *Line {
	return &Line{
		Time: stamp, Msg: "audit", Node: l.cfg.Node, Project: e.Project,
		Actor: short(e.Actor), Identity: short(e.Identity), Address: short(e.Address), Action: short(e.Action),
		Object: short(e.Object), Change: short(e.Change), Outcome: short(e.Outcome), Request: short(e.Request), Values: e.Values,
	}
}

// Decode reports false for a text that is no whole line of an audit log.
func Decode(text []byte) (l Line, ok bool) {
	ok = bytes.Contains(text, []byte(`"audit"`)) && json.Unmarshal(text, &l) == nil
	return l, ok && l.Msg == "audit" && !l.At().IsZero()
}

func (l *Line) encode() []byte {
	b, err := json.Marshal(l)
	if err != nil {
		panic("audit: " + err.Error()) // cannot happen: strings, and values that came from JSON, can always be encoded
	}
	return append(Visible(b), '\n')
}

// short truncates a value at the start of a character.
func short(s string) string {
	if len(s) <= maxValue {
		return s
	}
	return strings.ToValidUTF8(s[:maxValue], "")
}
