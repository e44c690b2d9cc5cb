package audit

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

const (
	maxWaiting         = 1024
	maxUnauthenticated = 10 // lines per second from unauthenticated callers, who must not be able to fill the disk
	maxValue           = 256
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
	erasure *erasure // in place of a line
}

// Log writes entries in order. A nil Log discards them.
type Log struct {
	node            mesh.NodeID
	to              io.Writer
	log             *slog.Logger
	metrics         *metrics
	queue           chan waiting
	unauthenticated *ratelimit.Limiter // limits the lines of unauthenticated callers

	recent  recent
	backlog backlog
	logged  logonce.Latest
	missing int // used by Run only: number of lost lines not reported yet

	mu   sync.Mutex
	lost int // guarded by mu; lost lines since the last one accepted
}

// New creates the log of a node. Each line is written by one call of to.Write, on a single goroutine. If Write returns an error
// although it wrote everything, the error is only logged.
func New(node mesh.NodeID, to io.Writer, log *slog.Logger, reg prometheus.Registerer) (*Log, error) {
	m, err := newMetrics(reg)
	if err != nil {
		return nil, fmt.Errorf("audit: metrics: %w", err)
	}
	return &Log{
		node: node, to: to, log: log, metrics: m, queue: make(chan waiting, maxWaiting),
		unauthenticated: ratelimit.New(ratelimit.Per(maxUnauthenticated, time.Second)),
	}, nil
}

// Add queues an entry for writing. It never blocks.
func (l *Log) Add(e Entry) {
	if l == nil {
		return
	}
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.Actor == "" && !l.unauthenticated.Allow(1, now) {
		l.loseLocked(lostStranger)
		return
	}
	select {
	case l.queue <- waiting{at: now, lost: l.lost, Entry: e}:
		l.lost = 0
	default: // drop the newest line, so that nobody can displace earlier ones by causing more
		l.loseLocked(lostQueue)
	}
}

func (l *Log) loseLocked(reason string) {
	l.metrics.lost.WithLabelValues(reason).Inc()
	l.lost++
}

// Run writes entries until ctx ends, and then the queued ones. It returns nil.
func (l *Log) Run(ctx context.Context) error {
	for _, name := range l.files() {
		if err := l.recent.load(name); err != nil {
			l.log.Warn("earlier lines of the audit log cannot be read, so the console lacks them", "err", err)
		}
	}
	for {
		select {
		case w := <-l.queue:
			l.next(w)
		case <-l.backlog.retry:
			l.flush()
			l.tellMissing()
		case <-ctx.Done():
			l.finish()
			return nil
		}
	}
}

// finish writes what is queued. What the destination still does not take goes to the node's own log.
func (l *Log) finish() {
	for len(l.queue) > 0 {
		l.next(<-l.queue)
	}
	l.mu.Lock()
	l.missing += l.lost
	l.lost = 0
	l.mu.Unlock()
	l.flush()
	l.tellMissing()
	l.abandonBacklog()
}

func (l *Log) next(w waiting) {
	if w.erasure != nil {
		l.backlog.erase(w.erasure)
		l.erase(w.erasure)
		return
	}
	l.missing += w.lost
	l.tellMissing()
	if !l.write(w.at, w.Entry) {
		l.metrics.lost.WithLabelValues(lostWrite).Inc()
		l.missing++
	}
}

// tellMissing writes a line with the number of lost lines.
func (l *Log) tellMissing() {
	if l.missing > 0 && l.write(time.Now(), Entry{Actor: "node:" + string(l.node), Action: Lost, Change: fmt.Sprintf("lines=%d", l.missing), Outcome: OK}) {
		l.missing = 0
	}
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

// write reports false if the line is lost, because too many wait for the destination.
func (l *Log) write(at time.Time, e Entry) bool {
	line := Line{
		Time: at.UTC().Format("2006-01-02T15:04:05.000000Z07:00"), Msg: "audit", Node: l.node, Project: e.Project,
		Actor: short(e.Actor), Identity: short(e.Identity), Address: short(e.Address), Action: short(e.Action),
		Object: short(e.Object), Change: short(e.Change), Outcome: short(e.Outcome), Request: short(e.Request), Values: e.Values,
	}
	if l.backlog.full(e.Actor == "") {
		if e.Action != Lost { // That one is tried again.
			l.copyToNodeLog(&line)
		}
		return false
	}
	l.copyToNodeLog(&line)
	text := line.encode()
	l.recent.add(line, len(text))
	if l.backlog.add(text); l.backlog.retry == nil {
		l.flush()
	}
	return true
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
