package store

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	timeline "github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

// part returns a leg of a person that begins some time after t0, with a block for each five minutes.
func part(person string, after, lasts time.Duration) timeline.Part {
	p := timeline.Part{Leg: timeline.Leg{
		Who: timeline.Who{
			Session: mesh.ParticipantID(fmt.Sprint("PA_", person, after.Milliseconds())), Room: "standup", Identity: mesh.Identity(person), Name: "Name of " + person,
			Kind: "standard", Client: timeline.Client{SDK: "js", Version: "2.23.0", OS: "Linux", Browser: "Firefox", Network: "wifi"},
		},
		Node: "a", Region: "eu", Began: t0.Add(after), Until: t0.Add(after + lasts), Revision: 1,
		Totals: timeline.Totals{MeasuredMs: lasts.Milliseconds(), BadMs: 2, OutageMs: 3, Score: 4.5},
	}}
	for at := p.Began; !at.After(p.Until); at = at.Add(timeline.BlockSpan) {
		p.Blocks = append(p.Blocks, timeline.Block{From: at, Data: []byte("\x00\xff of " + person)})
	}
	return p
}

func (d db) timelines(r timeline.Request) *timeline.Response {
	d.t.Helper()
	r.Project = d.project
	out, err := d.scope().Timelines(d.t.Context(), &r)
	require.NoError(d.t, err)
	return out
}

func (d db) write(parts ...timeline.Part) {
	d.t.Helper()
	require.NotNil(d.t, d.timelines(timeline.Request{Write: parts}))
}

// find returns all pages of a query.
func (d db) find(q timeline.Query) (all []timeline.Part) {
	d.t.Helper()
	for q.Limit = cmp.Or(q.Limit, timeline.MaxLegs); ; {
		page := d.timelines(timeline.Request{Find: &q})
		require.LessOrEqual(d.t, len(page.Parts), q.Limit)
		require.True(d.t, len(page.Parts) > 0 || q.After == nil, "a page that More has announced is not empty")
		if all = append(all, page.Parts...); !page.More {
			return all
		}
		q.After = &timeline.Position{Began: all[len(all)-1].Began, Session: all[len(all)-1].Session}
	}
}

func TestTheLaterCopyOfALegStays(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		early, late := part("alice", 0, time.Minute), part("alice", 0, 3*time.Hour)
		late.Revision, late.Reason, late.Blocks[0].Data = 2, timeline.Left, append(late.Blocks[0].Data, 0, 1)
		d.write(early)
		require.Equal(t, []timeline.Part{early}, d.find(timeline.Query{Blocks: true}))
		both := late
		both.Blocks = slices.Concat(early.Blocks, late.Blocks)
		d.write(early, both, early)
		d.write(early)
		require.Equal(t, []timeline.Part{late}, d.find(timeline.Query{Blocks: true}))
		require.Len(t, d.find(timeline.Query{Period: timeline.Period{From: late.Until}}), 1, "it has become a long leg")
	})
}

func TestNoLegBlocksItsBatch(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		const name = "a\x00'é?$1\\x"
		odd, invalid := part(name, time.Second, 0), part("x", 0, 0)
		odd.Room, odd.User, odd.Call, odd.Client.SDK = name, name, name, name
		noise := make([]byte, 10_000)
		rand.NewChaCha8([32]byte{}).Read(noise)
		invalid.Session, invalid.Room, invalid.User, invalid.Name, invalid.Totals.Score, invalid.Blocks[0].Data = "", "", string(noise), "\xff", math.NaN(), nil
		d.write(odd, invalid, timeline.Part{})
		require.Len(t, d.find(timeline.Query{Blocks: true}), 3)
		for _, q := range []timeline.Query{{Room: name}, {Person: name}, {Call: name}, {Sessions: []mesh.ParticipantID{odd.Session}}} {
			q.Blocks = true
			require.Equal(t, []timeline.Part{odd}, d.find(q))
		}
		require.Empty(t, d.find(timeline.Query{Person: "a"}))
		for _, q := range []timeline.Query{{}, {Limit: timeline.MaxLegs + 1}, {Limit: 1, Sessions: make([]mesh.ParticipantID, timeline.MaxLegs+1)}} {
			_, err := d.scope().Timelines(t.Context(), &timeline.Request{Find: &q})
			require.ErrorContains(t, err, "1 to 500")
		}
	})
}

// someLegs returns legs of few people and rooms, many of which begin or end at the same moment.
func someLegs() (all []timeline.Part) {
	r := rand.New(rand.NewPCG(1, 2))
	pick := func(names ...string) string { return names[r.IntN(len(names))] }
	for i := range 240 {
		lasts := []time.Duration{0, time.Hour, sqldb.LongLeg, sqldb.LongLeg + time.Millisecond, 9 * time.Hour}[r.IntN(5)]
		p := part(pick("bob", "Bob", "bob#1", "bobby"), time.Duration(r.IntN(20))*time.Hour+time.Duration(i%2)*time.Millisecond, lasts)
		p.Session, p.Room, p.User, p.Call = mesh.ParticipantID(fmt.Sprint(pick("a", "B", "c"), i)), mesh.RoomName(pick("r", "s")), pick("", "bob", "eve"), pick("", "c")
		p.Region, p.Client.Version, p.Blocks = mesh.Region(pick("eu", "us")), pick("", "1"), nil
		p.Reason = []timeline.Reason{"", timeline.Left, timeline.Refused, timeline.NeverConnected, timeline.NodeStopped}[i%5]
		p.Limited, p.Name, p.Totals.OutageMs = i%3 == 0, `,"refused",true]`, int64(i%4)
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b timeline.Part) int {
		return cmp.Or(b.Began.Compare(a.Began), cmp.Compare(b.Session, a.Session))
	})
	return all
}

func somePeriods() []timeline.Period {
	from, to := t0.Add(12*time.Hour), t0.Add(15*time.Hour)
	return []timeline.Period{{}, {From: from}, {To: to}, {From: from, To: to}, {From: from.Add(time.Microsecond), To: to.Add(time.Microsecond)}, {To: t0}}
}

// everyQuery returns each combination of filters.
func everyQuery(sessions ...mesh.ParticipantID) (all []timeline.Query) {
	for _, period := range somePeriods() {
		for i := range 16 {
			all = append(all, timeline.Query{
				Period: period, Limit: 30, Sessions: [][]mesh.ParticipantID{nil, sessions}[i&1], Room: []mesh.RoomName{"", "r"}[i>>1&1],
				Person: []string{"", "bob"}[i>>2&1], Call: []string{"", "c"}[i>>3],
			})
		}
	}
	return all
}

func TestFindAndSumAgreeWithAScan(t *testing.T) {
	legs := someLegs()
	var sessions []mesh.ParticipantID
	for i := 0; i < len(legs); i += 7 {
		sessions = append(sessions, legs[i].Session)
	}
	engines(t, func(t *testing.T, d db) {
		d.write(legs...)
		for _, q := range everyQuery(sessions...) {
			var want []timeline.Part
			for _, p := range legs {
				isBob := p.User == "bob" || p.Identity == "bob" || p.Identity == "bob#1" && p.User == "" && p.Call != ""
				if q.Overlaps(p.Began, p.Until) && (q.Sessions == nil || slices.Contains(q.Sessions, p.Session)) && (q.Room == "" || p.Room == q.Room) &&
					(q.Person == "" || isBob) && (q.Call == "" || p.Call == q.Call) {
					want = append(want, p)
				}
			}
			require.Equal(t, want, d.find(q), "%+v", q)
		}
		for _, period := range somePeriods() {
			var want []timeline.Group
			for i := range 4 {
				g := timeline.Group{Region: []mesh.Region{"eu", "us"}[i/2], Network: "wifi", SDK: "js", Version: []string{"", "1"}[i%2]}
				for _, p := range legs {
					if period.Overlaps(p.Began, p.Began) && p.Region == g.Region && p.Client.Version == g.Version {
						g.Legs++
						g.Failures.Add(p.Failures(), 1)
						g.Totals.Add(p.Totals)
					}
				}
				if g.Legs > 0 {
					want = append(want, g)
				}
			}
			require.Equal(t, want, d.timelines(timeline.Request{Sum: &period}).Groups, "%+v", period)
		}
	})
}

func TestSumGivesStaleLegs(t *testing.T) {
	legs, before := someLegs(), t0.Add(12*time.Hour)
	want := slices.DeleteFunc(slices.Clone(legs), func(p timeline.Part) bool { return p.Reason != "" || !p.Until.Before(before) })
	engines(t, func(t *testing.T, d db) {
		d.write(legs...)
		require.Empty(t, d.timelines(timeline.Request{Sum: new(timeline.Period)}).Parts)
		sum := timeline.Request{Sum: new(timeline.Period), StaleBefore: before}
		got := d.timelines(sum)
		require.ElementsMatch(t, want, got.Parts)

		d.exec(`UPDATE session_legs SET details = replace(details, ',false]', ']')`) // as an earlier release writes them
		old := d.timelines(sum)
		require.Equal(t, got.Groups, old.Groups)
		require.ElementsMatch(t, want, old.Parts)
	})
}

func TestSumBoundsItsGroups(t *testing.T) {
	d := sqlite(t, filepath.Join(t.TempDir(), "calls.db"))
	d.exec(fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)
		INSERT INTO session_legs SELECT x'', i, x'', x'', NULL, NULL, '["eu","","js","' || i || '"]', '', 1, i, NULL, 1, 0, 0, 0, '' FROM n`, sqldb.MaxGroups+3))
	groups := d.timelines(timeline.Request{Sum: &timeline.Period{}}).Groups
	require.Len(t, groups, sqldb.MaxGroups+1)
	require.Equal(t, timeline.Group{Legs: 3, Totals: timeline.Totals{MeasuredMs: 3}}, groups[0])
}

func TestBlocksOfAPeriodFitIntoAnAnswer(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		alice := part("alice", 0, time.Hour)
		d.write(alice)
		period := timeline.Period{From: t0.Add(10 * time.Minute), To: t0.Add(20 * time.Minute)}
		require.Equal(t, alice.Blocks[2:4], d.find(timeline.Query{Period: period, Blocks: true})[0].Blocks)

		large := []timeline.Part{part("bob", 2*time.Second, 0), part("bob", time.Second, 0), part("bob", 0, 0)}
		for _, p := range large {
			p.Blocks[0].Data = bytes.Repeat([]byte{1}, sqldb.AnswerBytes*2/5)
		}
		d.write(large...)
		q := timeline.Query{Person: "bob", Limit: 9, Blocks: true}
		page := d.timelines(timeline.Request{Find: &q})
		require.Equal(t, []any{2, true}, []any{len(page.Parts), page.More})
		require.True(t, sqldb.Encode(large) == sqldb.Encode(d.find(q)))
	})
}

func TestLegThatNoAnswerCarriesIsRefused(t *testing.T) {
	d := sqlite(t, filepath.Join(t.TempDir(), "calls.db"))
	d.write(part("bob", 0, timeline.BlockSpan))
	d.exec(fmt.Sprintf(`UPDATE session_blocks SET data = zeroblob(%d)`, sqldb.MaxLegBytes/2))
	_, err := d.scope().Timelines(t.Context(), &timeline.Request{Find: &timeline.Query{Limit: 1, Blocks: true}})
	require.ErrorIs(t, err, sqldb.ErrLegTooLarge)
	require.Len(t, d.find(timeline.Query{Blocks: true, Period: timeline.Period{To: t0.Add(time.Minute)}})[0].Blocks, 1)
}

func TestTimelinesExpire(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		const limit = 40 * time.Hour
		lasting, young := part("camera", 0, limit+time.Hour), part("alice", limit, 0)
		parts := []timeline.Part{lasting, young}
		for i := range sqldb.LegsPerDelete + 1 { // None of them has ended, as after the loss of their node.
			parts = append(parts, part("bob", limit-time.Duration(i+1)*time.Second, 0))
		}
		d.write(parts...)
		for more := true; more; {
			before := d.rows("session_legs") + d.rows("session_blocks")
			more = d.timelines(timeline.Request{Expire: t0.Add(limit)}).More
			require.LessOrEqual(t, before-d.rows("session_legs")-d.rows("session_blocks"), 2*sqldb.TimelineRows)
		}
		lasting.Blocks = lasting.Blocks[limit/timeline.BlockSpan-1:]
		require.Equal(t, []timeline.Part{young, lasting}, d.find(timeline.Query{Blocks: true}))
		require.Equal(t, len(lasting.Blocks)+1, d.rows("session_blocks"))
	})
}

func TestErasureDeletesTimelines(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		user, device, other := part("tablet", 0, 0), part("alice#1", 0, 0), part("alice#2", 0, 0)
		user.User, device.Call = "alice", "c"
		parts := []timeline.Part{user, device, other, part("alice", time.Hour, sqldb.TimelineRows*timeline.BlockSpan)}
		for i := range sqldb.LegsPerDelete {
			parts = append(parts, part("alice", time.Duration(i)*time.Second, 0))
		}
		d.write(parts...)
		require.Equal(t, &Erased{Timelines: sqldb.LegsPerDelete + 3, TimelineBlocks: sqldb.LegsPerDelete + sqldb.TimelineRows + 3}, d.do(Request{Erase: "alice"}).Erased)
		require.Equal(t, []timeline.Part{other}, d.find(timeline.Query{Blocks: true}))
		require.Equal(t, 1, d.rows("session_blocks"))
	})
}

func TestErasedTimelineIsNotInTheFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "calls.db")
	d := sqlite(t, file)
	d.write(part("alice", 0, time.Hour), part("carol", 0, time.Hour))
	d.do(Request{Erase: "alice"})
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, []bool{true, false}, []bool{bytes.Contains(text, []byte("carol")), bytes.Contains(text, []byte("alice"))})
}

func TestTimelinesAreCopied(t *testing.T) {
	source, want := newFile(t), []timeline.Part{part("a\x00b", 0, time.Hour), part("Bob", 0, 3*time.Hour)}
	sqlite(t, source.File).write(want...)
	eachTarget(t, func(t *testing.T, target func() sqldb.Config) {
		there, back := target(), newFile(t)
		for _, step := range [][2]sqldb.Config{{source, there}, {there, back}} {
			_, err := sqldb.Load(t.Context(), step[1], from(t.Context(), step[0]))
			require.NoError(t, err)
			d := open(t, func() (*Store, error) { return Open(t.Context(), step[1]) })
			require.Equal(t, want, d.find(timeline.Query{Blocks: true}))
		}
	})
}

// explaining notes SQLite's plan for each statement before it executes it.
type explaining struct {
	sqldb.Engine
	about string // Only the steps that contain it are noted.
	plans *[]string
}

func (e explaining) Do(ctx context.Context, k sqldb.Kind, user string, work func(*sqldb.Session) error) error {
	return e.Engine.Do(ctx, k, user, func(s *sqldb.Session) error {
		send := s.Send
		s.Send = func() error {
			var id int
			var plan string
			for _, st := range s.Take() {
				s.Each(`EXPLAIN QUERY PLAN `+st.Text, st.Args, []any{&id, &id, &id, &plan}, func() error {
					if strings.Contains(plan, e.about) {
						*e.plans = append(*e.plans, plan)
					}
					return nil
				})
				s.Waiting = append(s.Waiting, st)
			}
			return send()
		}
		return work(s)
	})
}

func TestTimelinesAreReadByIndexes(t *testing.T) {
	d := sqlite(t, filepath.Join(t.TempDir(), "calls.db"))
	d.write(someLegs()...)
	var plans []string
	d.engine = explaining{d.engine, " session_", &plans}
	for _, q := range everyQuery("a", "b") {
		want := []string{"session_legs_began"}
		switch {
		case q.Sessions != nil:
			want = []string{"(session=?)"}
		case q.Call != "":
			want = []string{"(call_id=?"}
		case q.Person != "":
			want = []string{"(user_id=?", "(identity=?", "(identity>? AND identity<?)"}
		case q.Room != "":
			want = []string{"(room=?"}
		}
		if q.Sessions == nil && q.Call == "" && q.Person == "" && !q.From.IsZero() {
			want = []string{map[bool]string{true: "(project=? AND began>?", false: "(room=? AND began>?"}[q.Room == ""], "session_legs_long (project=? AND long_until>?)"}
		}
		for _, q.After = range []*timeline.Position{nil, {Began: t0.Add(13 * time.Hour), Session: "b"}} {
			plans = nil
			d.timelines(timeline.Request{Find: &q})
			require.GreaterOrEqual(t, len(plans), len(want))
			for i, plan := range plans {
				require.Contains(t, plan, want[i%len(want)], "%+v", q)
			}
		}
	}
	plans = nil
	d.timelines(timeline.Request{
		Find: &timeline.Query{Room: "r", Limit: 1, Blocks: true},
		Sum:  &timeline.Period{}, Expire: t0.Add(2 * time.Hour),
	})
	d.do(Request{Erase: "bob"})
	require.NotEmpty(t, plans)
	for _, plan := range plans {
		require.Regexp(t, `^SEARCH \w+ USING .*\(\w+[=<>]\?`, plan)
	}
}

func TestNoRequestWaitsBehindTimelines(t *testing.T) {
	source := testdb.Postgres(t)
	d := open(t, func() (*Store, error) { return OpenPostgres(t.Context(), source) })
	running, release, done := make(chan struct{}), make(chan struct{}), make(chan error, 2)
	for _, k := range []sqldb.Kind{sqldb.KindReadTimelines, sqldb.KindWriteTimelines} {
		go func() {
			done <- d.engine.Do(t.Context(), k, "", func(*sqldb.Session) error {
				running <- struct{}{}
				<-release
				return nil
			})
		}()
		<-running
	}
	func() {
		defer close(release)
		fill(d)
		checkFilled(t, d)
	}()
	require.Equal(t, []error{nil, nil}, []error{<-done, <-done})
}
