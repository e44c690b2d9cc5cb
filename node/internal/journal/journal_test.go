package journal

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/test/support/testlog"
)

var errAway = errors.New("connection refused")

// world is what a journal sees of its node, its database and its collector.
type world struct {
	delay, behind time.Duration
	err           error // of the database and the collector
	region        mesh.Region
	pins          map[mesh.RoomName]mesh.Pin
	expires       bool
	cutOff, stale bool // from the quorum; from what that has committed
	toExpire      int  // the number of requests that an expiry takes

	requests []*session.Request
	parts    map[mesh.ParticipantID]session.Part
	batches  [][]trace.Record
}

type bench struct {
	*Journal
	logged testlog.Log
	stop   func()

	worldMu sync.Mutex
	world   world // guarded by worldMu
}

func start(t *testing.T, cfg Config) *bench {
	b := &bench{world: world{region: "us-east", pins: map[mesh.RoomName]mesh.Pin{}, parts: map[mesh.ParticipantID]session.Part{}}}
	deps := Deps{
		Projects:    project.NewTable(),
		Database:    b.database,
		Pin:         func(room mesh.RoomName) (pin mesh.Pin) { b.with(func(w *world) { pin = w.pins[room] }); return pin },
		Expires:     func() bool { return b.now().expires },
		ClockBehind: func() time.Duration { return b.now().behind },
		Quorum:      func() bool { return !b.now().cutOff },
		Sync: func(context.Context) error {
			if b.now().stale {
				return errAway
			}
			return nil
		},
		Inside: func(pin mesh.Pin) (bool, error) {
			if region := b.now().region; region != "" {
				return pin.Allows(region), nil
			}
			return false, errAway
		},
	}
	if cfg.URL != "" {
		deps.Collector = func(ctx context.Context, records []trace.Record) error {
			return b.answer(ctx, func(w *world) { w.batches = append(w.batches, records) })
		}
	}
	b.Journal = New(cfg, deps, b.logged.Logger(), prometheus.NewRegistry())
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = b.Run(ctx) })
	b.stop = func() { cancel(); wg.Wait() }
	t.Cleanup(b.stop)
	return b
}

func (b *bench) with(f func(*world)) {
	b.worldMu.Lock()
	defer b.worldMu.Unlock()
	f(&b.world)
}

func (b *bench) now() (copied world) {
	b.with(func(w *world) { copied = *w })
	return copied
}

func (b *bench) answer(ctx context.Context, execute func(*world)) error {
	if err := wait.Sleep(ctx, b.now().delay); err != nil {
		return err
	}
	if err := b.now().err; err != nil {
		return err
	}
	b.with(execute)
	return nil
}

func (b *bench) database(ctx context.Context, r *session.Request) (*session.Response, error) {
	b.with(func(w *world) { w.requests = append(w.requests, r) })
	out := new(session.Response)
	return out, b.answer(ctx, func(w *world) {
		for _, p := range r.Write {
			stored := w.parts[p.Session]
			if p.Revision > stored.Revision {
				stored.Leg = p.Leg
			}
			for _, block := range p.Blocks {
				stored.Blocks = append(slices.DeleteFunc(stored.Blocks, func(old session.Block) bool { return old.From.Equal(block.From) }), block)
			}
			w.parts[p.Session] = stored
		}
		if !r.Expire.IsZero() || r.Delete {
			w.toExpire--
			out.More = w.toExpire > 0
		}
	})
}

// stored returns the timelines in the database by their sessions.
func (b *bench) stored() map[mesh.ParticipantID]session.Timeline {
	all := map[mesh.ParticipantID]session.Timeline{}
	b.with(func(w *world) {
		for _, t := range session.Read(slices.Collect(maps.Values(w.parts))) {
			all[t.Session] = t
		}
	})
	return all
}

func (b *bench) storedSessions() []mesh.ParticipantID { return slices.Sorted(maps.Keys(b.stored())) }

func (b *bench) dropped(reason string) int {
	return int(testutil.ToFloat64(b.queues[0].metrics.dropped.WithLabelValues(reason)))
}

func (b *bench) waiting() int { return int(testutil.ToFloat64(b.queues[0].metrics.waiting)) }

// join opens a leg whose session has the name of its identity.
func (b *bench) join(room mesh.RoomName, identity string) *session.Log {
	return b.joinAs(session.Who{Session: mesh.ParticipantID(identity), Room: room, Identity: mesh.Identity(identity)})
}

func (b *bench) joinAs(who session.Who) *session.Log {
	l := b.Open(session.Leg{Who: who, Node: "us-east-1", Region: "us-east", Began: time.Now()})
	l.Event(session.Event{At: time.Now(), Kind: session.Joined})
	return l
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// talk lets time pass, and adds a sample to each log every 2 s.
func talk(d time.Duration, logs ...*session.Log) {
	for range d / (2 * time.Second) {
		pass(2 * time.Second)
		for _, l := range logs {
			l.Sample(session.Sample{At: time.Now(), SpanMs: 2000, RTTMs: 20 + time.Now().Second(), MOS: 4})
		}
	}
}

func TestIdleNodeLeavesTheDatabaseAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, DefaultConfig())
		pass(3 * time.Hour)
		require.Empty(t, b.now().requests)
		b.join("standup", "alice").End(time.Now(), session.Left)
		pass(3 * time.Hour)
		b.stop()
		require.Len(t, b.now().requests, 1)
		require.Empty(t, b.open)
	})
}

func TestOpenLegsAreWrittenRegularlyAndEndedOnesSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, DefaultConfig())
		alice, bob, carol := b.join("standup", "alice"), b.join("standup", "bob"), b.join("standup", "carol")
		talk(32*time.Second, alice)
		require.Len(t, b.now().requests, 4, "one at the start, and one every ten seconds")
		require.Len(t, b.now().requests[3].Write, 1, "the others have not changed")
		require.Len(t, b.stored()["alice"].Samples, 14)

		bob.End(time.Now(), session.Left)
		pass(gatherFor / 2)
		carol.End(time.Now(), session.Removed)
		pass(gatherFor / 2)
		require.Len(t, b.now().requests, 5)
		require.Equal(t, session.Left, b.stored()["bob"].Reason)
		require.Equal(t, session.Removed, b.stored()["carol"].Reason)
		require.Zero(t, b.waiting())
		require.EqualValues(t, 8, testutil.ToFloat64(b.queues[0].metrics.written))
	})
}

func TestBatchesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, DefaultConfig())
		for i := range 10_000 {
			b.join("lecture", fmt.Sprint(i))
		}
		pass(collectInterval + gatherFor)
		require.Len(t, b.stored(), 10_000)
		require.Len(t, b.now().requests, 10_000/batchItems)
	})
}

func TestTimelineIsWholeAfterTheDatabaseWasAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, DefaultConfig())
		alice, bob := b.join("standup", "alice"), b.join("standup", "bob")
		talk(time.Minute, alice, bob)
		b.with(func(w *world) { w.err, w.delay = errAway, 3*time.Second })
		talk(20*time.Minute, alice, bob)
		bob.End(time.Now(), session.Left)
		require.Less(t, b.waiting(), 12*(itemBytes+2000), "a block waits once")
		b.with(func(w *world) { w.err, w.delay = nil, 12*time.Second }) // Blocks now grow while they are written.
		talk(time.Minute, alice)
		alice.End(time.Now(), session.Left)
		pass(time.Minute)

		require.Len(t, b.stored()["alice"].Samples, 22*30)
		require.Len(t, b.stored()["bob"].Samples, 21*30)
		require.Equal(t, session.Left, b.stored()["alice"].Reason)
		require.Equal(t, session.Left, b.stored()["bob"].Reason)
		require.Zero(t, b.waiting())
		require.Empty(t, b.Problem(time.Now()))
		require.Equal(t, 1, b.logged.Count("cannot be written", errAway.Error()))
		require.Equal(t, 1, b.logged.Count("written again"))
	})
}

func heapBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// The limit also holds while a write hangs.
func TestFloodLosesTheOldest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const flood = maxQueueBytes/itemBytes + 10_000
		b := start(t, DefaultConfig())
		b.with(func(w *world) { w.delay = time.Minute })
		b.join("flood", "first").End(time.Now(), session.Left)
		pass(gatherFor)
		before := heapBytes()
		for i := range flood {
			b.join("flood", fmt.Sprint(i)).End(time.Now(), session.Left)
		}
		require.InEpsilon(t, maxQueueBytes, heapBytes()-before, 0.25, "itemBytes is about what an item takes")
		require.LessOrEqual(t, b.waiting(), maxQueueBytes)
		require.Contains(t, b.Problem(time.Now()), "lost on their way to the database")

		b.with(func(w *world) { w.delay = 0 })
		pass(2 * time.Minute)
		b.with(func(w *world) {
			require.Equal(t, flood+1, len(w.parts)+b.dropped(droppedFull)-1, "the first was dropped while it was written")
			require.Contains(t, w.parts, mesh.ParticipantID(fmt.Sprint(flood-1)))
			require.NotContains(t, w.parts, mesh.ParticipantID("0"))
		})
		require.Empty(t, b.Problem(time.Now().Add(warnFor)))
	})
}

func TestNothingWaitsForLongerThanItIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, Config{Store: true, Keep: time.Hour})
		b.with(func(w *world) { w.err = errAway })
		b.join("standup", "alice").End(time.Now(), session.Left)
		pass(time.Hour + time.Minute)
		require.Equal(t, 1, b.dropped(droppedExpired))
		require.Zero(t, b.waiting())
		require.Contains(t, b.Problem(time.Now()), errAway.Error())
	})
}

func TestStop(t *testing.T) {
	for name, delay := range map[string]time.Duration{"answers": 100 * time.Millisecond, "hangs": time.Hour} {
		t.Run("the database "+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := start(t, DefaultConfig())
				b.with(func(w *world) { w.delay = delay })
				talk(14*time.Second, b.join("standup", "alice"))
				began := time.Now()
				b.stop()
				require.Equal(t, min(delay, stopWithin), time.Since(began))
				require.Nil(t, b.join("standup", "bob"))
				if delay < stopWithin {
					require.Equal(t, session.NodeStopped, b.stored()["alice"].Reason)
					require.Len(t, b.stored()["alice"].Samples, 7)
				}
			})
		})
	}
}

func TestErasureDropsWhatWaitsAndWhatGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, DefaultConfig())
		b.with(func(w *world) { w.err = errAway })
		device := mesh.Identity(mesh.DevicePrefix("alice") + "phone")
		b.join("standup", "alice").End(time.Now(), session.Left)
		logs := []*session.Log{
			b.joinAs(session.Who{Session: "by identity", Room: "standup", Identity: "alice"}),
			b.joinAs(session.Who{Session: "by user", Room: "call", Call: "1", Identity: "phone", User: "alice"}),
			b.joinAs(session.Who{Session: "by device", Room: "call", Call: "1", Identity: device}),
			b.joinAs(session.Who{Session: "namesake of a device", Room: "standup", Identity: device}),
			b.join("standup", "bob"),
		}
		talk(20*time.Second, logs...)
		require.NoError(t, b.Erase(t.Context(), "", "alice"))
		require.Equal(t, 4, b.dropped(droppedErased))
		b.with(func(w *world) { w.err = nil })
		talk(12*time.Minute, logs...)
		p, _ := logs[0].Pending()
		require.LessOrEqual(t, len(p.Blocks), 1, "an erased log does not grow")
		b.join("standup", "carol")
		b.joinAs(session.Who{Session: "later", Room: "standup", Identity: "alice"})
		b.stop()
		require.Equal(t, []mesh.ParticipantID{"bob", "carol", "later", "namesake of a device"}, b.storedSessions())
	})
}

func TestTimelinesWaitUntilTheNodeKnowsAllErasures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, DefaultConfig())
		b.with(func(w *world) { w.cutOff, w.stale = true, true })
		b.join("standup", "alice").End(time.Now(), session.Left)
		pass(time.Minute)
		b.with(func(w *world) { w.cutOff = false })
		pass(time.Minute)
		require.Empty(t, b.storedSessions())
		b.with(func(w *world) { w.stale = false })
		pass(time.Minute)
		require.Equal(t, []mesh.ParticipantID{"alice"}, b.storedSessions())
	})
}

func TestErasureWaitsForAWriteOfThePerson(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, DefaultConfig())
		b.with(func(w *world) { w.delay = 5 * time.Second })
		b.join("standup", "alice").End(time.Now(), session.Left)
		pass(gatherFor)
		began := time.Now()
		require.NoError(t, b.Erase(t.Context(), "", "bob"))
		require.Zero(t, time.Since(began))

		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorContains(t, b.Erase(short, "", "alice"), "erase again")
		require.NoError(t, b.Erase(t.Context(), "", "alice"))
		require.Contains(t, b.stored(), mesh.ParticipantID("alice"), "the database deletes its rows after this write")
		pass(time.Minute)
		require.Len(t, b.now().requests, 1)
	})
}

func TestPinnedRoomsStayOutOfADatabaseElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, DefaultConfig())
		b.with(func(w *world) {
			w.pins["inside"], w.pins["outside"], w.pins["ended"] = "eu-west,us-east", "eu-west", "eu-west"
		})
		b.join("open", "open")
		b.join("inside", "inside")
		b.join("outside", "outside")
		b.join("late", "late").End(time.Now(), session.RoomEnded)
		ended := b.join("ended", "ended")
		b.with(func(w *world) { w.pins["late"], w.pins["ended"] = "eu-west", "" })
		ended.End(time.Now(), session.RoomEnded)
		pass(time.Minute)
		require.Equal(t, []mesh.ParticipantID{"inside", "open"}, b.storedSessions())
		require.Equal(t, 3, b.dropped(droppedPinned))
		require.Empty(t, b.Problem(time.Now()), "it is no fault")

		b.with(func(w *world) { w.region = "" })
		b.join("outside", "waits").End(time.Now(), session.Left)
		pass(time.Minute)
		require.NotContains(t, b.stored(), mesh.ParticipantID("waits"))
		b.with(func(w *world) { w.region = "eu-west" })
		pass(time.Minute)
		require.Contains(t, b.stored(), mesh.ParticipantID("waits"))
	})
}

func TestExpiryGoesOnAfterStoringWasTurnedOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, Config{Keep: 24 * time.Hour})
		require.Nil(t, b.join("standup", "alice"))
		b.with(func(w *world) { w.expires, w.toExpire, w.behind = true, 3, -time.Hour })
		before := time.Now().Add(firstExpiry - 25*time.Hour)
		pass(expireInterval)
		require.Len(t, b.now().requests, 3)
		require.Equal(t, &session.Request{Expire: before}, b.now().requests[2])
		pass(expireInterval)
		require.Len(t, b.now().requests, 4)
	})
}

func TestConfig(t *testing.T) {
	require.NoError(t, DefaultConfig().Validate())
	require.NoError(t, Config{}.Validate())
	require.NoError(t, Config{Keep: time.Hour, DatabaseRegion: "eu-west", URL: "https://c:4318/v1/logs"}.Validate())
	err := Config{Store: true, DatabaseRegion: "EU West", URL: "c:4318"}.Validate()
	for _, want := range []string{"sessions.keep", "sessions.store: false", "sessions.database_region", "sessions.otlp"} {
		require.ErrorContains(t, err, want)
	}
}
