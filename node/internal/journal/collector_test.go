package journal

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/trace"
)

var onlyCollector = Config{Keep: time.Hour, URL: "http://collector.test/v1/logs"}

// records returns the records of a name that the collector has.
func (b *bench) records(name string) []trace.Record {
	return slices.DeleteFunc(slices.Concat(b.now().batches...), func(r trace.Record) bool { return r.Name != name })
}

func attributesOf(r trace.Record) map[string]string {
	all := map[string]string{}
	for _, a := range r.Attributes {
		all[string(a.Key)] = fmt.Sprint(a.Value.AsInterface())
	}
	return all
}

// flatten returns the JSON of a value with an underscore in place of nesting.
func flatten(t *testing.T, prefix string, v any, into map[string]string) {
	text, err := json.Marshal(v)
	require.NoError(t, err)
	var fields map[string]any
	require.NoError(t, json.Unmarshal(text, &fields))
	for key, value := range fields {
		if _, nested := value.(map[string]any); nested {
			flatten(t, prefix+key+"_", value, into)
		} else if key != "at" {
			into[prefix+key] = fmt.Sprint(value)
		}
	}
}

func TestRecordsHaveAllThatTheDatabaseHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := onlyCollector
		cfg.Store = true
		b := start(t, cfg)
		who := session.Who{
			Session: "PA_1", Room: "call", Identity: "phone", Name: "Alice", User: "alice", Call: "1", Kind: "standard",
			Client: session.Client{SDK: "js", Version: "2.23.0", OS: "Linux", Browser: "Chrome", Network: "wifi"},
		}
		alice := b.joinAs(who)
		pass(4 * time.Second)
		alice.Sample(session.Sample{
			At: time.Now(), SpanMs: 4000, RTTMs: 31, MOS: 2.5, Node: session.NodeLoad{CPU: 0.4, StallMs: 100},
			Up:   session.Direction{Loss: 0.12, JitterMs: 7, Kbps: 900, Layer: session.Low, Wanted: session.High, FPS: 15, FrozenMs: 200},
			Down: session.Direction{Loss: 0.01, JitterMs: 3, Kbps: 1500, Layer: session.Medium, Wanted: session.NoVideo, FPS: 30, FrozenMs: 300},
			Path: session.Path{From: "eu-west", Via: "eu-north", RTTMs: 80, Loss: 0.03, Unrepaired: 0.002, FrozenMs: 400},
		})
		alice.End(time.Now(), session.Left)
		pass(gatherFor)

		with := func(v any) map[string]string {
			want := map[string]string{}
			flatten(t, "", who, want)
			flatten(t, "", v, want)
			return want
		}
		sample := b.stored()["PA_1"].Samples[0]
		require.Equal(t, with(sample), attributesOf(b.records(sampleRecord)[0]))
		require.Equal(t, sample.At, b.records(sampleRecord)[0].At)
		require.Equal(t, with(map[string]any{"event": "ended", "detail": "left", "lasted_ms": 0}), attributesOf(b.records(eventRecord)[1]))
		require.Equal(t, with(map[string]any{
			"reason": "left", "lasted_ms": 4000, "measured_ms": 4000, "bad_ms": 4000, "outage_ms": 0, "mos": 2.5, "bad_share": 1,
		}), attributesOf(b.records(legRecord)[0]))
	})
}

func TestCollectorGetsEachEntryOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, onlyCollector)
		b.with(func(w *world) { w.pins["standup"] = "eu-west" })
		alice := b.join("standup", "alice")
		talk(6*time.Minute, alice)
		b.with(func(w *world) { w.err = errAway })
		talk(12*time.Minute, alice)
		b.with(func(w *world) { w.err, w.delay = nil, 12*time.Second }) // Blocks now grow while they are sent.
		talk(6*time.Minute, alice)
		alice.End(time.Now(), session.Left)
		pass(time.Minute)

		times := map[time.Time]bool{}
		for _, r := range b.records(sampleRecord) {
			times[r.At] = true
		}
		require.Len(t, times, 24*30)
		require.Len(t, b.records(sampleRecord), 24*30)
		require.Len(t, b.records(eventRecord), 2)
		require.Len(t, b.records(legRecord), 1)
		require.Empty(t, b.now().requests)
	})
}

func TestBacklogLeavesInSmallRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, onlyCollector)
		b.with(func(w *world) { w.err = errAway })
		var logs []*session.Log
		for i := range 40 {
			logs = append(logs, b.join("standup", fmt.Sprint(i)))
		}
		talk(5*time.Minute, logs...)
		b.with(func(w *world) { w.err = nil })
		pass(time.Minute)
		require.Len(t, b.records(sampleRecord), 40*150)
		for _, batch := range b.now().batches {
			require.Less(t, len(batch), 3000)
		}
	})
}

func TestRefusedRecordsAreNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, onlyCollector)
		b.with(func(w *world) { w.err = fmt.Errorf("%w: 401 Unauthorized", trace.ErrRefused) })
		alice := b.join("standup", "alice")
		talk(24*time.Second, alice)
		require.Equal(t, 3, b.dropped(droppedRefused))
		require.Contains(t, b.Problem(time.Now()), "401 Unauthorized")
		require.Equal(t, 1, b.logged.Count("cannot be written", "to=collector"))
		b.with(func(w *world) { w.err = nil })
		b.stop()
		require.Len(t, b.records(sampleRecord), 3)
	})
}

func TestErasureDoesNotWaitForTheCollector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, onlyCollector)
		b.with(func(w *world) { w.delay = 30 * time.Second })
		b.join("standup", "alice").End(time.Now(), session.Left)
		b.join("standup", "bob").End(time.Now(), session.Left)
		pass(gatherFor)
		began := time.Now()
		require.NoError(t, b.Erase(t.Context(), "", "alice"))
		require.Zero(t, time.Since(began))
		pass(time.Minute)
		require.Len(t, b.records(legRecord), 1)
		require.Equal(t, "bob", attributesOf(b.records(legRecord)[0])["identity"])
		require.Zero(t, b.logged.Count("cannot be written"))
	})
}
