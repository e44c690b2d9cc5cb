package session

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

var began = time.Date(2026, 3, 4, 14, 0, 0, 0, time.UTC)

func at(seconds float64) time.Time { return began.Add(time.Duration(seconds * float64(time.Second))) }

func newLog() *Log { return NewLog(Leg{Who: Who{Session: "PA_1"}, Node: "a", Began: began}) }

func timelineOf(t testing.TB, l *Log) Timeline {
	p, changed := l.Pending()
	require.True(t, changed)
	all := Read([]Part{p})
	require.Len(t, all, 1)
	require.False(t, all[0].Damaged)
	return all[0]
}

func randomSample(r *rand.Rand, end time.Time) Sample {
	direction := func() Direction {
		return Direction{float64(r.IntN(1001)) / 1000, r.IntN(500), r.IntN(50_000), Layer(r.IntN(4)), Layer(r.IntN(4)), r.IntN(61), 100 * r.IntN(50)}
	}
	regions := []mesh.Region{"", "eu-west", "us-east"}
	return Sample{
		At: end, SpanMs: 100 * (1 + r.IntN(60)), RTTMs: r.IntN(3000), Up: direction(), Down: direction(), MOS: float64(20+r.IntN(71)) / 20,
		Path: Path{regions[r.IntN(3)], regions[r.IntN(3)], r.IntN(400), float64(r.IntN(1001)) / 1000, float64(r.IntN(1001)) / 1000, 100 * r.IntN(50)},
		Node: NodeLoad{float64(r.IntN(101)) / 100, 100 * r.IntN(50)},
	}
}

func TestSamplesComeBackWithinTheirPrecision(t *testing.T) {
	r, l := rand.New(rand.NewPCG(1, 2)), newLog()
	var written []Sample
	for now := 0.0; now < 3600; {
		now += 0.2 + 9*r.Float64()
		written = append(written, randomSample(r, at(now)))
		l.Sample(written[len(written)-1])
	}
	read := timelineOf(t, l).Samples
	require.Len(t, read, len(written))
	for i, want := range written {
		got := read[i]
		require.WithinDuration(t, want.At, got.At, 51*time.Millisecond)
		require.InDelta(t, want.Up.Kbps, got.Up.Kbps, 1+0.0101*float64(want.Up.Kbps))
		require.InDelta(t, want.Down.Kbps, got.Down.Kbps, 1+0.0101*float64(want.Down.Kbps))
		got.At, got.Up.Kbps, got.Down.Kbps = want.At, want.Up.Kbps, want.Down.Kbps
		require.Equal(t, want, got)
	}
}

func TestValuesOutOfRangeAreCut(t *testing.T) {
	l := newLog()
	l.Sample(Sample{At: at(5), SpanMs: 5000, RTTMs: -1, MOS: math.NaN(), Up: Direction{Loss: math.Inf(1), Kbps: -7, JitterMs: math.MaxInt}})
	got := timelineOf(t, l)
	require.Equal(t, Sample{At: at(5), SpanMs: 5000, Up: Direction{Loss: maxValue / 1000.0, JitterMs: maxValue}}, got.Samples[0])
	require.Zero(t, got.Totals.Score)
}

func TestOutagesCountInTheScore(t *testing.T) {
	l := newLog()
	l.Sample(Sample{At: at(5), SpanMs: 5000, MOS: 4.4})
	l.Event(Event{At: at(5), Kind: Outage, LastedMs: 10_000})
	l.Sample(Sample{At: at(20), SpanMs: 5000, MOS: 3})
	totals := timelineOf(t, l).Totals
	require.InDelta(t, (4.4+1+1+3)/4, totals.MOS(), 1e-9)
	require.InDelta(t, 0.75, totals.BadShare(), 1e-9)
	require.Zero(t, Totals{}.MOS())
}

func TestAFloodOfEventsLeavesRoomForOutagesAndTheEnd(t *testing.T) {
	l := newLog()
	for range 10_000 {
		l.Event(Event{At: at(1), Kind: Muted, Detail: "microphone"})
	}
	l.Event(Event{At: at(2), Kind: Outage, LastedMs: 1500})
	l.End(at(4), Left)
	l.Event(Event{At: at(5), Kind: Outage})
	got := timelineOf(t, l)
	require.Equal(t, []Event{{At: at(1), Kind: Dropped}, {At: at(2), Kind: Outage, LastedMs: 1500}, {At: at(4), Kind: Ended, Detail: "left"}}, got.Events[maxBlockEvents:])
	require.Equal(t, at(4), got.Until)
	require.Equal(t, Left, got.Reason)
}

func TestTextsOfClientsAreCut(t *testing.T) {
	l := NewLog(Leg{Who: Who{Name: "a" + strings.Repeat("ä", 100), Client: Client{SDK: "j\x00s\xff"}}, Began: began})
	got := timelineOf(t, l)
	require.Equal(t, "a"+strings.Repeat("ä", 31), got.Name)
	require.Equal(t, "js", got.Client.SDK)
}

// Writes fail, and answers come late or not at all. What is stored in the end is still everything.
func TestEverythingIsStoredWhateverFails(t *testing.T) {
	for seed := range uint64(50) {
		r, l := rand.New(rand.NewPCG(seed, 0)), newLog()
		var stored Leg
		blocks := map[time.Time][]byte{}
		store := func(p Part) {
			if p.Revision > stored.Revision {
				stored = p.Leg
			}
			for _, b := range p.Blocks {
				if len(b.Data) > len(blocks[b.From]) {
					blocks[b.From] = b.Data
				}
			}
		}
		var underWay []Part
		for i := range 200 {
			l.Sample(randomSample(r, at(float64(20*i))))
			if p, _ := l.Pending(); r.IntN(3) == 0 {
				underWay = append(underWay, p)
			}
			for len(underWay) > 0 && r.IntN(3) == 0 {
				k := r.IntN(len(underWay))
				p := underWay[k]
				underWay = append(underWay[:k], underWay[k+1:]...)
				if r.IntN(4) > 0 {
					store(p)
					require.False(t, l.Stored(p))
				}
			}
		}
		l.End(at(4000), Left)
		last, _ := l.Pending()
		store(last)
		require.True(t, l.Stored(last))
		_, changed := l.Pending()
		require.False(t, changed)

		whole := Part{Leg: stored}
		for from, data := range blocks {
			whole.Blocks = append(whole.Blocks, Block{from, data})
		}
		require.Len(t, Read([]Part{whole})[0].Samples, 200, "seed %d", seed)
	}
}

func TestLegsJoinToOneTimeline(t *testing.T) {
	leg := func(id mesh.ParticipantID, node mesh.NodeID, from, to float64, why Reason) Part {
		l := NewLog(Leg{Who: Who{Session: id}, Node: node, Began: at(from)})
		l.Sample(Sample{At: at(from + 5), SpanMs: 5000, MOS: 4})
		l.End(at(to), why)
		p, _ := l.Pending()
		return p
	}
	all := Read([]Part{leg("PA_1", "b", 20, 40, Left), leg("PA_2", "a", 10, 30, Removed), leg("PA_1", "a", 0, 21, MovedOn)})
	require.Len(t, all, 2)
	first := all[0]
	require.Equal(t, []any{at(0), at(40), Left, int64(10_000), 2}, []any{first.Began, first.Until, first.Reason, first.Totals.MeasuredMs, len(first.Samples)})
	require.Len(t, first.Stays, 2)
	require.Equal(t, []any{mesh.NodeID("a"), at(0)}, []any{first.Stays[0].Node, first.Stays[0].Began})
	require.Equal(t, []any{mesh.NodeID("b"), at(20)}, []any{first.Stays[1].Node, first.Stays[1].Began})
}

func TestColumnsOfALaterReleaseAreSkipped(t *testing.T) {
	data := binary.AppendUvarint([]byte{sampleEntry}, 1<<3|1<<40)
	data = binary.AppendVarint(binary.AppendVarint(data, 80), 12345)
	samples, _, err := Block{began, append(data, sampleEntry, 0)}.Decode()
	require.NoError(t, err)
	require.Equal(t, []Sample{{At: began, RTTMs: 80}, {At: began, RTTMs: 80}}, samples)
}

func FuzzDecode(f *testing.F) {
	r, l := rand.New(rand.NewPCG(3, 4)), newLog()
	l.Event(Event{At: began, Kind: Joined})
	l.Sample(randomSample(r, at(5)))
	l.Sample(randomSample(r, at(10)))
	p, _ := l.Pending()
	f.Add(p.Blocks[0].Data)
	f.Add([]byte{eventEntry, 0, 0, 200, 1})
	f.Fuzz(func(t *testing.T, data []byte) {
		samples, events, _ := Block{began, data}.Decode()
		// What was cut off changes nothing before the cut.
		fewerSamples, fewerEvents, _ := Block{began, data[:len(data)/2]}.Decode()
		for i, s := range fewerSamples {
			require.Equal(t, samples[i], s)
		}
		for i, e := range fewerEvents {
			require.Equal(t, events[i], e)
		}
	})
}
