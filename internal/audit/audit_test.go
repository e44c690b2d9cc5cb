package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"
)

func newLog(t *testing.T, to io.Writer) (*Log, *bytes.Buffer) {
	t.Helper()
	var complaints bytes.Buffer
	l, err := New(Config{Node: "us-east-1", Outbox: t.TempDir(), Copy: to},
		slog.New(slog.NewTextHandler(&complaints, nil)), prometheus.NewRegistry())
	require.NoError(t, err)
	return l, &complaints
}

// flush writes all queued entries.
func flush(l *Log) {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_ = l.Run(ended)
}

func lines(t *testing.T, b *bytes.Buffer) (out []map[string]string) {
	t.Helper()
	for text := range strings.Lines(b.String()) {
		m := map[string]string{}
		require.NoError(t, json.Unmarshal([]byte(text), &m), "%q", text)
		out = append(out, m)
	}
	return out
}

// Names chosen by users cannot stand for other objects or contain terminal control sequences.
func TestNamesStayNames(t *testing.T) {
	require.Equal(t, "room/standup/participant/bob", Participant("standup", "bob"))
	require.NotEqual(t, Participant("a", "b"), Room("a/participant/b"))
	require.NotEqual(t, Room("a%2Fb"), Room("a/b"))
	require.NotEqual(t, Source("a", "b", "c"), Participant("a", "b/source/c"))

	var b bytes.Buffer
	l, _ := newLog(t, &b)
	name := "\u009b31m\u202e\x7f\x1b[2J 🎈\U000e0041"
	l.Add(Entry{Actor: "key:app", Action: RoomDelete, Object: Room(name), Outcome: OK})
	flush(l)
	require.Equal(t, Room(name), lines(t, &b)[0]["object"])
	for _, r := range strings.TrimSuffix(b.String(), "\n") {
		require.True(t, unicode.IsGraphic(r), "%q is written unescaped", r)
	}
}

func TestLine(t *testing.T) {
	var b bytes.Buffer
	l, _ := newLog(t, &b)
	l.Add(Entry{Actor: "key:app", Action: RoomDelete, Object: Room("a\nb\"" + strings.Repeat("é", 300)), Outcome: OK})
	l.Add(Entry{Actor: "admin", Action: NodeDrain, Outcome: OK})
	flush(l)
	got := lines(t, &b)
	require.Len(t, got, 2)
	for _, field := range []string{"time", "msg", "node", "project", "actor", "identity", "address", "action", "object", "change", "outcome", "request"} {
		require.Contains(t, got[1], field, "every line has every field")
		delete(got[1], field)
	}
	require.Empty(t, got[1])
	require.Equal(t, "audit", got[0]["msg"])
	require.Equal(t, "us-east-1", got[0]["node"])
	require.LessOrEqual(t, len(got[0]["object"]), maxValue)
	require.True(t, strings.HasPrefix(got[0]["object"], "room/a\nb\"é"), "a name cannot forge a line")
	_, err := time.Parse(time.RFC3339Nano, got[0]["time"])
	require.NoError(t, err)
	(*Log)(nil).Add(Entry{})
}

// Callers do not wait for a log that cannot be written, and lost lines are reported.
func TestLostLinesAreTold(t *testing.T) {
	var b bytes.Buffer
	l, _ := newLog(t, &b)
	for range maxWaiting + 7 {
		l.Add(Entry{Actor: "admin", Action: NodeDrain})
	}
	flush(l)
	got := lines(t, &b)
	require.Len(t, got, maxWaiting+1)
	require.Equal(t, Lost, got[maxWaiting]["action"], "after the lines queued before")
	require.Equal(t, "lines=7", got[maxWaiting]["change"])
	var m dto.Metric
	require.NoError(t, l.metrics.lost.WithLabelValues(lostQueue).Write(&m))
	require.InDelta(t, 7, m.GetCounter().GetValue(), 0)
}

// Whether the disk is slow or takes nothing, there is room left for the lines of requests that are never refused.
func TestRequestsAreRefusedBeforeLinesAreLost(t *testing.T) {
	for _, slow := range []bool{true, false} {
		l, _ := newLog(t, nil)
		l.destinations[0].to = &full{err: errors.New("no space left")}
		add := func(e Entry) {
			if l.Add(e); !slow && len(l.queue) > 0 {
				l.next(<-l.queue)
			}
		}
		lost := func() (sum float64) {
			for _, reason := range []string{lostQueue, lostWrite} {
				var m dto.Metric
				require.NoError(t, l.metrics.lost.WithLabelValues(reason).Write(&m))
				sum += m.GetCounter().GetValue()
			}
			return sum
		}
		create := Entry{Actor: "key:app", Action: RoomCreate, Object: strings.Repeat("x", maxValue), Outcome: OK}
		for l.Admit(create) == nil {
			add(create)
			require.Zero(t, lost())
		}
		for create.Outcome = "resource_exhausted"; lost() < maxWaiting; {
			add(create)
		}
		remove := Entry{Actor: "key:app", Action: ParticipantRemove, Outcome: OK}
		for range 1000 {
			require.NoError(t, l.Admit(remove))
			add(remove)
		}
		require.InDelta(t, maxWaiting, lost(), 0)
	}
}

func TestLinesWithoutRoomGoToTheNodesLog(t *testing.T) {
	for _, slow := range []bool{true, false} {
		l, _ := newLog(t, nil)
		var own bytes.Buffer
		l.log, l.destinations[0].to = slog.New(slog.NewTextHandler(&own, nil)), &full{err: errors.New("no space left")}
		large := &Values{"name": {New: strings.Repeat("x", maxBacklogBytes/maxWaiting)}}
		const all = maxWaiting + 100
		for range all {
			l.Add(Entry{Actor: "admin", Action: ParticipantRemove, Object: Participant("r", "bob"), Values: large})
			if !slow {
				l.next(<-l.queue)
			}
		}
		waiting := len(l.queue) + strings.Count(string(bytes.Join(l.destinations[0].lines, nil)), ParticipantRemove)
		require.Less(t, waiting, all)
		require.Equal(t, all-waiting, strings.Count(own.String(), ParticipantRemove))
		require.NotContains(t, own.String(), "bob")
	}
}

func TestUnauthenticatedLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b bytes.Buffer
		l, _ := newLog(t, &b)
		for range 3 {
			for range 50 {
				l.Add(Entry{Action: RoomDelete, Outcome: "unauthenticated"})
			}
			l.Add(Entry{Actor: "key:app", Action: RoomDelete, Outcome: OK})
			time.Sleep(time.Second)
		}
		flush(l)
		require.Equal(t, 3*(maxUnauthenticated+1+1), len(lines(t, &b)), "each second ends with a line about the missing ones") //nolint:testifylint // Len prints them all
	})
}

type full struct {
	bytes.Buffer
	err   error
	whole bool
}

func (f *full) Write(b []byte) (int, error) {
	if f.err != nil && !f.whole {
		return 0, f.err
	}
	n, _ := f.Buffer.Write(b)
	return n, f.err
}

// Lines that still wait when the node stops are in its own log.
func TestFullDisk(t *testing.T) {
	disk := &full{err: errors.New("no space left")}
	l, complaints := newLog(t, disk)
	for range 3 {
		l.Add(Entry{Actor: "admin", Action: NodeDrain})
	}
	flush(l)
	require.Equal(t, 1, strings.Count(complaints.String(), "no space left"), "logged once")
	require.Equal(t, 3, strings.Count(complaints.String(), NodeDrain))

	disk.err, disk.whole = errors.New("still the old file"), true
	l.Add(Entry{Actor: "admin", Action: NodeDrain})
	flush(l)
	require.Len(t, lines(t, &disk.Buffer), 1, "written, with a logged error")
	require.Contains(t, complaints.String(), "still the old file")
}

// docs/operations/audit.md explains every action.
func TestDocsNameEveryAction(t *testing.T) {
	page, err := os.ReadFile("../../docs/operations/audit.md")
	require.NoError(t, err)
	file, err := parser.ParseFile(token.NewFileSet(), "actions.go", nil, 0)
	require.NoError(t, err)
	actions := 0
	ast.Inspect(file, func(n ast.Node) bool {
		if spec, ok := n.(*ast.ValueSpec); ok {
			actions++
			text := strings.Trim(spec.Values[0].(*ast.BasicLit).Value, `"`)
			require.Contains(t, string(page), "`"+text+"`")
		}
		return true
	})
	require.Positive(t, actions)
}

func TestUnauthenticatedLimitOfADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newLog(t, nil)
		accepted := 0
		for range 2 * maxUnauthenticatedDaily {
			if l.Add(Entry{Action: RoomDelete}); len(l.queue) > 0 {
				<-l.queue
				accepted++
			}
			time.Sleep(time.Second / maxUnauthenticated)
		}
		require.InEpsilon(t, maxUnauthenticatedDaily, accepted, 0.03)
	})
}
