package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// table is a Database in memory.
type table struct {
	mu      sync.Mutex
	problem error
	mute    bool // It executes requests, but its answers are lost.
	lines   map[string]Line
	written int
	space   Space
}

func (d *table) Do(_ context.Context, r *Request) (*Response, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.problem != nil {
		return nil, d.problem
	}
	if d.space == SpaceNone {
		return &Response{Space: d.space}, nil
	}
	for _, l := range r.Write {
		if _, taken := d.lines[l.Position()]; !taken {
			d.lines[l.Position()] = l
		}
	}
	if d.written += len(r.Write); d.mute {
		return nil, context.DeadlineExceeded
	}
	return &Response{Space: d.space}, nil
}

// set changes how the table answers, and lets the store try again.
func (d *table) set(problem error, mute bool) {
	d.mu.Lock()
	d.problem, d.mute = problem, mute
	d.mu.Unlock()
	time.Sleep(2 * sendRetry)
}

func (d *table) objects() (all []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, position := range slices.Sorted(maps.Keys(d.lines)) {
		all = append(all, d.lines[position].Object)
	}
	return all
}

type machine struct {
	*Store
	t    *testing.T
	dir  string
	db   *table
	stop func()
}

func newMachine(t *testing.T, problem error) *machine {
	return &machine{t: t, dir: t.TempDir(), db: &table{problem: problem, lines: map[string]Line{}}}
}

func (m *machine) start(file string, nodeLog io.Writer) {
	to, err := Destination(file, nodeLog)
	require.NoError(m.t, err)
	l, err := New(Config{Node: "a", Outbox: m.dir, Copy: to}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(m.t, err)
	m.Store = NewStore(l, m.db, 0)
	var stops []func()
	for _, run := range []func(context.Context) error{m.Run, l.Run} {
		ctx, cancel := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		wg.Go(func() { _ = run(ctx) })
		stops = append(stops, cancel, wg.Wait)
	}
	m.stop = func() {
		for _, stop := range stops {
			stop()
		}
	}
	m.t.Cleanup(m.stop)
	time.Sleep(time.Second)
}

func (m *machine) add(entries ...Entry) {
	for _, e := range entries {
		e.Project, e.Actor = "shop", "user"
		m.log.Add(e)
		synctest.Wait()
	}
}

func (m *machine) waiting() (all string) {
	names, err := filepath.Glob(filepath.Join(m.dir, "*"+segmentExt))
	require.NoError(m.t, err)
	for _, name := range names {
		text, err := os.ReadFile(name)
		require.NoError(m.t, err)
		all += string(text)
	}
	return all
}

func TestLinesOutlastAnOutageAndARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t, errors.New("away"))
		var want []string
		large := &Values{"name": {New: strings.Repeat("x", segmentBytes/10)}}
		for range 2 {
			m.start("", io.Discard)
			for range 15 { // They differ only in their objects.
				want = append(want, strconv.Itoa(len(want)))
				m.add(Entry{Object: want[len(want)-1], Values: large})
			}
			m.stop()
		}
		m.start("", io.Discard)
		time.Sleep(warnAfter)
		text, urgent := m.Problem()
		require.Contains(t, text, "away")
		require.False(t, urgent)

		m.db.set(nil, true)
		m.db.set(nil, false)
		require.Equal(t, want, m.db.objects())
		require.Empty(t, m.waiting())
		text, _ = m.Problem()
		require.Empty(t, text)

		m.add(Entry{Object: "soon"}, Entry{Object: "soon"})
		time.Sleep(sendPause + time.Millisecond)
		require.Len(t, m.db.objects(), len(want)+2)
		m.add(Entry{Object: "last"})
		m.stop()
		require.Len(t, m.db.objects(), len(want)+3, "an ephemeral node has no next start")
	})
}

func TestFileOfRelease04IsTakenOverOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, file := newMachine(t, ErrNoTable), filepath.Join(t.TempDir(), "audit.log")
		var want []string
		write04 := func(at time.Time, n int) {
			f, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
			require.NoError(t, err)
			for range n { // in the same microsecond
				want = append(want, strconv.Itoa(len(want)))
				_, _ = fmt.Fprintf(f, `{"time":%q,"msg":"audit","node":"a","project":"default","object":%q}`+"\n",
					TimeText(at), want[len(want)-1])
			}
			_, _ = f.WriteString(`{"time":"1999-01-01T00:00:00.000000Z","msg":"audit","no` + "\n")
			require.NoError(t, f.Close())
		}
		write04(time.Now().Add(-time.Hour), 2*linesPerRequest+1)
		m.start(file, nil)
		_, err := m.Erase(t.Context(), Person{ID: "nobody"})
		require.NoError(t, err, "a database of release 0.4 has nothing to erase")
		require.NoError(t, os.Rename(file, file+".1"))
		want = append(want, "new")
		m.add(Entry{Object: "new"})
		m.db.set(nil, false)
		require.Equal(t, want, m.db.objects())
		m.stop()

		time.Sleep(time.Hour)
		write04(time.Now(), 2) // during a rollback
		time.Sleep(time.Hour)
		m.start(file, nil)
		require.Equal(t, want, m.db.objects())
		require.Equal(t, len(want), m.db.written)
	})
}

func TestNoPlaceKeepsAnErasedName(t *testing.T) {
	const maria = "maria/1@example.org"
	for name, erase := range map[string]func(*testing.T, *Log){
		"by name": func(t *testing.T, l *Log) {
			_, err := l.Erase(t.Context(), Person{"shop", maria})
			require.NoError(t, err)
		},
		"by tombstone": func(t *testing.T, l *Log) {
			require.NoError(t, l.EraseEarlier(t.Context(), func(p mesh.Project, user string) time.Time {
				return map[string]time.Time{"shop " + maria: time.Now()}[string(p)+" "+user]
			}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, nodeLog := newMachine(t, errors.New("away")), new(bytes.Buffer)
				m.start("", nodeLog)
				m.add(
					Entry{Action: SignIn, Identity: maria, Address: "203.0.113.9", Object: User(maria)},
					Entry{Action: SourceMute, Object: Source("r", maria+"#phone", "TR_1")},
					Entry{Action: ParticipantRemove, Object: Participant("r", "bob")},
				)
				m.stop()
				require.Len(t, lines(t, bytes.NewBuffer(nodeLog.Bytes())), 3)
				require.NotRegexp(t, "maria|bob|203", nodeLog.String())

				m.start("", nodeLog)
				m.add(
					Entry{Action: ParticipantMove, Object: Participant(maria, "bob"), Change: movedTo + Room(maria)},
					Entry{Action: SessionRead, Object: Room(strings.ToUpper(maria))},
					Entry{Action: SessionRead, Object: Call(maria)},
				)
				time.Sleep(time.Second)
				erase(t, m.log)
				require.NotRegexp(t, `(?i)maria|203\.0`, m.waiting())
				require.Equal(t, 2, strings.Count(m.waiting(), "participant/bob"))
				m.db.set(nil, false)
				require.Len(t, m.db.objects(), 6)
			})
		})
	}
}

func TestAFloodLeavesTheLastSpaceToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t, nil)
		m.start("", io.Discard)
		// flood returns how many requests were admitted, and how many of these have their line.
		flood := func(space Space, action, outcome string) []int {
			m.db.mu.Lock()
			m.db.space = space
			m.db.mu.Unlock()
			m.add(Entry{Identity: "other", Outcome: OK}) // Its answer tells the space.
			time.Sleep(2 * sendRetry)
			e := Entry{Project: "shop", Actor: "user", Action: action, Object: time.Now().String(), Outcome: outcome}
			admitted := 0
			for range rationDaily + 500 {
				if err := m.log.Admit(e); err != nil {
					require.ErrorContains(t, err, "enlarge")
					continue
				}
				m.add(e)
				admitted++
			}
			time.Sleep(2 * sendRetry)
			return []int{admitted, len(slices.DeleteFunc(m.db.objects(), func(o string) bool { return o != e.Object }))}
		}
		const all = rationDaily + 500
		require.Equal(t, []int{all, rationDaily}, flood(SpaceScarce, RoomDelete, "not_found"))
		require.Equal(t, []int{rationDaily, rationDaily}, flood(SpaceScarce, RoomCreate, OK),
			"refused requests have a ration of their own")
		require.NoError(t, m.log.Admit(Entry{Project: "clinic", Actor: "user", Action: RoomCreate}))
		require.NoError(t, m.log.Admit(Entry{Project: "shop", Actor: "user", Identity: "ada", Action: RoomCreate}))
		require.Equal(t, []int{all, all}, flood(SpaceScarce, ParticipantRemove, OK))
		text, _ := m.Problem()
		require.Contains(t, text, "short of space")
		require.Zero(t, flood(SpaceNone, RoomCreate, OK)[1])
		require.Equal(t, []int{all, all}, flood("", RoomCreate, OK))
	})
}

func TestLinesReachTheDatabaseWithoutTheOutbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t, nil)
		m.dir = filepath.Join(m.dir, "outbox")
		m.start("", io.Discard)
		require.NoError(t, os.RemoveAll(m.dir))
		require.NoError(t, os.WriteFile(m.dir, nil, 0o600))
		large := &Values{"name": {New: strings.Repeat("x", maxBacklogBytes/100)}}
		var want []string
		for i := range 300 {
			e := Entry{Action: RoomCreate, Object: strconv.Itoa(i), Outcome: OK, Values: large}
			require.NoError(t, m.log.Admit(e))
			m.add(e)
			if want = append(want, e.Object); i%10 == 0 {
				time.Sleep(sendRetry)
			}
		}
		time.Sleep(2 * sendRetry)
		require.Equal(t, want, m.db.objects())
	})
}
