package call

import (
	"encoding/xml"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/cellular"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// Of 12 s of speech, 5 arrive after 100 ms, 1 is lost in a stall, and the rest is 600 ms late. All is quieter and noisy.
func TestSpeechIsFoundWithItsDelay(t *testing.T) {
	rnd, from := rand.New(rand.NewPCG(1, 2)), time.UnixMilli(0)
	said, heard := make([]spectrum, 1200), make([]spectrum, 1200)
	for i := range said {
		for b := range bands {
			said[i][b] = 60 * rnd.Float32()
			heard[i][b] = said[i][b] - 12 + 10*rnd.Float32()
		}
	}
	says := func(who string, at int64, levels []spectrum) message {
		return message{Perception: perception{Voices: map[string]voice{who: {at, levels}}}}
	}
	to := from.Add(12 * time.Second)
	p := perceive([]message{says("", 0, said)}, []message{says("a", 100, heard[:500]), says("a", 6600, heard[600:])}, "a", from, to)
	require.InDelta(t, 1.0/12, p.Lost, 0.02)
	require.InDelta(t, 7.0/12, p.Late, 0.02)
	require.Equal(t, 1.0, p.Stale, "there was no frame")
	p.judgeStalls([]cellular.Stall{{From: from.Add(5 * time.Second), To: from.Add(6 * time.Second)}}, from, to)
	require.Equal(t, []Recovery{{Stall: 1000, Audio: new(600.0), AudioDelay: new(500.0)}}, p.Recoveries)

	var table strings.Builder
	require.NoError(t, WriteTable(&table, []*Turn{{Path: "car", Server: "meridian", Views: []View{{From: "home-1", To: phone, Perceived: p}}}}))
	require.Contains(t, table.String(), "| car, stall of 1 s | home → away | 600 | – | 500 |")
	way := &direction{perceived: p, link: testnet.Link{Trace: &testnet.Trace{Times: []time.Duration{time.Second}, Start: from}}}
	require.NoError(t, xml.Unmarshal(figure("AT&T <1>", []*direction{way, way}, from, to.Sub(from)), new(any)))
}

func TestASyllableOutOfOrderIsLost(t *testing.T) {
	got := withoutStrays([]syllable{{0, 1, true}, {1, 30, true}, {2, 1, true}, {3, 1, true}})
	require.Equal(t, []syllable{{0, 1, true}, {1, 30, false}, {2, 1, true}, {3, 1, true}}, got)
}

func TestSummaryHasMeansBeyondTheBound(t *testing.T) {
	turn := func(trace, server string, stale float64) *Turn {
		p := &Perceived{Stale: stale, Width: 320, Late: 0.5, Bound: cellular.Bound{Stale: 0.1, Late: 0.2}}
		return &Turn{Path: trace + ", 0 to 60 s", Trace: trace, Server: server, Views: []View{{From: "home-1", To: phone, Perceived: p}}}
	}
	turns := []*Turn{turn("car", "meridian", 0.1), turn("car", "peer", 0.4), turn("bus", "meridian", 0.3), turn("bus", "peer", 0.6)}
	require.Contains(t, summary(turns), "| 2 traces, 0 to 60 s | to the phone | 10.0 / 40.0 = **0.25** | 320 / 320 = **1.00** | 30.0 / 30.0 = **1.00** |")
	require.Contains(t, summary(turns), "| from the phone | – / – |")
	require.NotContains(t, summary(turns[:3]), "=", "the servers have played different traces")
	require.Empty(t, summary(turns[:2]))
}
