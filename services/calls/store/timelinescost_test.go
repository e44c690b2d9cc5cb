package store

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	timeline "github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

const maxBytesPerHour = 20_000

// noisySample is of a video call over a link between regions, in which most figures change each time.
func noisySample(r *rand.Rand, at time.Time) timeline.Sample {
	loss := func() float64 { return max(0, r.Float64()*0.04-0.03) }
	direction := func(kbps int) timeline.Direction {
		return timeline.Direction{Loss: loss(), JitterMs: 2 + r.IntN(12), Kbps: kbps + r.IntN(kbps/2), Layer: timeline.High, Wanted: timeline.High, FPS: 28 + r.IntN(3)}
	}
	return timeline.Sample{
		At: at.Add(time.Duration(r.IntN(60)) * time.Millisecond), SpanMs: 5000, RTTMs: 30 + r.IntN(25), Up: direction(1200), Down: direction(2500),
		Path: timeline.Path{From: "us-east", RTTMs: 80 + r.IntN(4), Loss: loss()}, Node: timeline.NodeLoad{CPU: 0.3 + r.Float64()/10}, MOS: 4.1 + 0.3*r.Float64(),
	}
}

func someID(r *rand.Rand) mesh.ParticipantID {
	return mesh.ParticipantID(fmt.Sprintf("PA_%012x", r.Uint64()>>16))
}

// bytesPerHour writes sessions of an hour as a node does, all at once and every ten seconds, and returns by how much each lets the database grow.
// PostgreSQL gets an ordinary vacuum every ten minutes.
func bytesPerHour(t testing.TB, cfg sqldb.Config, sessions int) int64 {
	s, err := Open(t.Context(), create(t, cfg))
	require.NoError(t, err)
	defer s.Close()
	size := func() (n int64) {
		if cfg.Postgres == "" {
			info, err := os.Stat(cfg.File)
			require.NoError(t, err)
			return info.Size()
		}
		run(t, cfg, `VACUUM`)
		require.NoError(t, s.engine.Do(t.Context(), sqldb.KindScan, "", func(s *sqldb.Session) error {
			s.Each(`SELECT pg_total_relation_size('session_legs') + pg_total_relation_size('session_blocks')`, nil, []any{&n}, func() error { return nil })
			return nil
		}))
		return n
	}
	const steps, spread = 720, 60 // Each step has a sample. The sessions begin within the span of a block.
	empty, r, logs := size(), rand.New(rand.NewPCG(1, 2)), make([]*timeline.Log, sessions)
	for step := range steps + spread + 1 {
		now := t0.Add(time.Duration(step) * 5 * time.Second)
		var write timeline.Request
		var written []*timeline.Log
		for i := range logs {
			switch age := step - i*spread/sessions; {
			case age < 0:
				continue
			case age == 0:
				leg := part(fmt.Sprintf("%036d", i), now.Sub(t0), 0).Leg
				leg.Session, leg.User, leg.Call = someID(r), string(leg.Identity), fmt.Sprintf("%036d", i/2)
				leg.Room = mesh.RoomName("call-" + leg.Call)
				logs[i] = timeline.NewLog(leg)
			case age%24 == 1:
				logs[i].Event(timeline.Event{At: now, Kind: timeline.Unmuted, Detail: "microphone"})
				fallthrough
			default:
				if logs[i].Sample(noisySample(r, now)); age == steps {
					logs[i].End(now, timeline.Left)
				}
			}
			if p, changed := logs[i].Pending(); changed && step%2 == 0 {
				write.Write, written = append(write.Write, p), append(written, logs[i])
			}
		}
		_, err := db{Store: s}.scope().Timelines(t.Context(), &write)
		require.NoError(t, err)
		for i, p := range write.Write {
			written[i].Stored(p)
		}
		if step%120 == 0 {
			size()
		}
	}
	first := &timeline.Query{Limit: 1, Blocks: true}
	found, err := db{Store: s}.scope().Timelines(t.Context(), &timeline.Request{Find: first})
	require.NoError(t, err)
	require.Len(t, timeline.Read(found.Parts)[0].Samples, steps)
	return (size() - empty) / int64(sessions)
}

func TestHourOfASessionIsSmall(t *testing.T) {
	n := bytesPerHour(t, newFile(t), 10)
	t.Log(n, "bytes")
	require.LessOrEqual(t, n, int64(maxBytesPerHour))
}

func benchEngines(b *testing.B, bench func(*testing.B, sqldb.Config)) {
	b.Run("sqlite", func(b *testing.B) { bench(b, newFile(b)) })
	b.Run("postgres", func(b *testing.B) { bench(b, sqldb.Config{Postgres: testdb.Postgres(b)}) })
}

// BenchmarkTimelineSize has 200 sessions at once (go test ./services/calls/store -run - -bench TimelineSize -benchtime 1x).
func BenchmarkTimelineSize(b *testing.B) {
	benchEngines(b, func(b *testing.B, cfg sqldb.Config) {
		b.ReportMetric(float64(bytesPerHour(b, cfg, 200)), "bytes/hour")
	})
}

// BenchmarkMillionSessions has a week of sessions of 20,000 people (go test ./services/calls/store -run - -bench MillionSessions -benchtime 20x).
// Half are in calls of two, a quarter in rooms of their own, and a quarter in one lobby. One in thirty lasts for hours. Only new ones get blocks.
func BenchmarkMillionSessions(b *testing.B) {
	const sessions, people, week = 1_000_000, 20_000, 7 * 24 * time.Hour
	benchEngines(b, func(b *testing.B, cfg sqldb.Config) {
		s, err := Open(b.Context(), create(b, cfg))
		require.NoError(b, err)
		defer s.Close()
		r := rand.New(rand.NewPCG(1, 2))
		leg := func(i int) timeline.Part {
			p := part(fmt.Sprint("user-", r.IntN(people)), week/sessions*time.Duration(i), 0)
			p.Session, p.Room, p.Until = someID(r), "lobby", p.Began.Add(time.Duration(r.IntN(40))*time.Minute)
			p.Region, p.Client.Version = mesh.Region(fmt.Sprint("region-", r.IntN(5))), fmt.Sprint("2.", r.IntN(20))
			if i%4 < 2 {
				p.User, p.Call, p.Room = string(p.Identity), fmt.Sprintf("%036d", i/4), mesh.RoomName(fmt.Sprintf("call-%036d", i/4))
			} else if i%4 == 2 {
				p.Room = mesh.RoomName(fmt.Sprint("room-", i/40))
			}
			if i%30 == 0 {
				p.Until = p.Began.Add(time.Duration(3+r.IntN(6)) * time.Hour)
			}
			return p
		}
		for i := 0; i < sessions; {
			var rows [][]any
			for ; len(rows) < sessions/20; i++ {
				rows = append(rows, sqldb.LegRow(new(leg(i).Leg)))
			}
			require.NoError(b, s.engine.Do(b.Context(), sqldb.KindSweep, "", func(s *sqldb.Session) error {
				s.Insert(`INSERT INTO session_legs (`+sqldb.LegColumns+`, long_until, project) VALUES %s`, rows)
				return nil
			}))
		}
		if cfg.Postgres != "" {
			run(b, cfg, `VACUUM ANALYZE`)
		}
		measure := func(name string, request func() timeline.Request) {
			b.Run(name, func(b *testing.B) {
				var slowest time.Duration
				stop := watchLookUps(b, s)
				for b.Loop() {
					asked, began := request(), time.Now()
					out, err := db{Store: s}.scope().Timelines(b.Context(), &asked)
					slowest = max(slowest, time.Since(began))
					require.NoError(b, err)
					require.True(b, len(asked.Write)+len(out.Parts)+len(out.Groups) > 0 || out.More)
				}
				b.ReportMetric(slowest.Seconds()*1000, "slowest-ms")
				stop()
			})
		}
		find := func(name string, query func(*timeline.Query)) {
			measure(name, func() timeline.Request {
				q := timeline.Query{Limit: 100}
				query(&q)
				return timeline.Request{Find: &q}
			})
		}
		period := func(length time.Duration) timeline.Period {
			from := t0.Add(time.Duration(r.Int64N(int64(week - length))))
			return timeline.Period{From: from, To: from.Add(length)}
		}
		find("person", func(q *timeline.Query) { q.Person = fmt.Sprint("user-", r.IntN(people)) })
		find("room", func(q *timeline.Query) { q.Room = mesh.RoomName(fmt.Sprint("room-", r.IntN(sessions/40))) })
		find("call", func(q *timeline.Query) { q.Call = fmt.Sprintf("%036d", r.IntN(sessions/4)) })
		find("latest", func(*timeline.Query) {})
		find("minute", func(q *timeline.Query) { q.Period = period(time.Minute) })
		find("minute in the lobby", func(q *timeline.Query) { q.Room, q.Period = "lobby", period(time.Minute) })
		measure("sum of a day", func() timeline.Request { return timeline.Request{Sum: new(period(24 * time.Hour))} })
		live := make([]timeline.Part, 1000)
		for i := range live {
			live[i] = leg(sessions + i)
		}
		measure("write 1000", func() timeline.Request {
			for i := range live {
				live[i].Revision++
				live[i].Blocks[0].Data = append(live[i].Blocks[0].Data, strings.Repeat("x", 26)...)
			}
			return timeline.Request{Write: live}
		})
		measure("expire", func() timeline.Request { return timeline.Request{Expire: t0.Add(week / 2)} })
	})
}

// watchLookUps looks users up as rings do, and changes one now and then. The result ends that, and reports the slowest of each.
func watchLookUps(b *testing.B, s *Store) (stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	requests, took := []Request{{Users: []string{"bob"}}, {Now: t0, Update: &Update{User: "bob"}}}, [][]time.Duration{{0}, {0}}
	for i, pause := range []time.Duration{10 * time.Millisecond, 100 * time.Millisecond} {
		wg.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(pause) {
				began := time.Now()
				if _, err := s.Do(b.Context(), &requests[i]); err != nil {
					b.Error(err)
				}
				took[i] = append(took[i], time.Since(began))
			}
		})
	}
	return func() {
		cancel()
		wg.Wait()
		b.ReportMetric(slices.Max(took[0]).Seconds()*1000, "slowest-lookup-ms")
		b.ReportMetric(slices.Max(took[1]).Seconds()*1000, "slowest-update-ms")
	}
}
