package scenes

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const begin = 1_700_000_000_000

// film generates the samples of a step with two publishers, from the times at which frames are shown.
type film struct {
	frames func(who int, at int64) bool // at is relative to the start of the step; a frame is due every 40 ms
	paused func(at int64) bool          // whether the other publisher's picture is paused
	sound  func(at int64) bool          // whether audio arrived or was concealed
	bits   func(at int64) int64         // video bits per second of each publisher
}

func (f film) samples(length int64) []Sample {
	var out []Sample
	var bytes [2]int64
	var concealed, samples int64
	for at := int64(-250); at <= length; at += 250 {
		s := Sample{At: begin + at, State: "connected"}
		if !f.sound(at) {
			concealed += 12_000
		}
		samples += 12_000
		for i, who := range []string{"publisher-0", "publisher-1"} {
			bytes[i] += f.bits(at) / 8 / 4
			x := Source{Who: who, Kind: "video", Packets: 1, Bytes: bytes[i], Width: 640, Paused: i == 1 && f.paused(at)}
			for t := at - 249; t <= at; t++ {
				if (t+10_000)%40 == 0 && f.frames(i, t) {
					x.Shown = append(x.Shown, begin+t)
				}
			}
			s.Sources = append(s.Sources, x, Source{Who: who, Kind: "audio", Packets: samples, Samples: samples, Concealed: concealed})
		}
		out = append(out, s)
	}
	return out
}

func good() film {
	return film{
		frames: func(int, int64) bool { return true }, paused: func(int64) bool { return false },
		sound: func(int64) bool { return true }, bits: func(int64) int64 { return 450_000 },
	}
}

func TestJudge(t *testing.T) {
	step := Step{"step", 1_000_000, 10 * time.Second, Want{Freeze: maxFreeze, Concealed: maxConcealed, Use: 0.8, Stable: 3 * time.Second, Video: time.Second}}
	judge := func(f film) Outcome { return Judge(f.samples(10_000), step, begin, 2) }

	o := judge(good())
	require.Empty(t, o.Missed)
	require.InDelta(t, 0.9, o.Video, 0.01)
	require.InDelta(t, 25, o.FPS, 0.5)
	require.InDelta(t, 25, o.Tiles, 0.5)
	require.InDelta(t, 40, o.Freeze, 1)
	require.Zero(t, *o.Stable)
	require.Nil(t, o.AudioOnly)
	require.LessOrEqual(t, *o.AllSeen, 40.0)

	f := good()
	f.frames = func(who int, at int64) bool { return who == 0 || at < 5000 || at > 6000 }
	o = judge(f)
	require.Equal(t, 1, o.Freezes)
	require.InDelta(t, 1080, o.Freeze, 1)
	require.InDelta(t, 6040, *o.Stable, 1)
	require.Equal(t, []string{"no freeze over 500ms", "stable after 3s"}, o.Missed)
	f.paused = func(at int64) bool { return at >= 5000 && at <= 6000 }
	o = judge(f)
	require.Zero(t, o.Freezes, "the pause was announced")
	require.Positive(t, o.Paused)

	f = good()
	f.frames = func(who int, at int64) bool { return who == 0 || at < 1000 }
	f.paused = func(at int64) bool { return at >= 2500 }
	o = judge(f)
	require.InDelta(t, 2250, *o.Stable, 1, "a paused picture is not frozen")
	require.Zero(t, o.Freezes)

	f = good()
	f.frames = func(_ int, at int64) bool { return at < 8000 }
	o = judge(f)
	require.Equal(t, 2, o.Freezes, "the freezes last until the end")
	require.Nil(t, o.Stable)

	f = good()
	f.frames = func(_ int, at int64) bool { return at < 0 || at > 2900 }
	o = judge(f)
	require.Zero(t, o.Freezes, "the first seconds are not evaluated")
	require.Equal(t, []string{"speaker seen after 1s"}, o.Missed)

	f = good()
	f.sound = func(at int64) bool { return at < 4000 || at > 5000 }
	o = judge(f)
	require.Greater(t, o.Concealed, 0.05)
	require.InDelta(t, 5000, *o.Stable, 250)

	f = good()
	f.frames, f.bits = func(_ int, at int64) bool { return at < 2000 }, func(int64) int64 { return 0 }
	o = judge(f)
	require.InDelta(t, 2000, *o.AudioOnly, 40)
	require.Contains(t, o.Missed, "video uses 80 % of the path")
	f.sound = func(int64) bool { return false }
	require.Nil(t, judge(f).AudioOnly, "missing audio is not undisturbed")

	require.Equal(t, []string{"no samples from the viewer"}, Judge(nil, step, begin, 2).Missed)
	require.NotEmpty(t, Judge([]Sample{{At: begin}, {At: begin + 5000}}, step, begin, 2).Missed)
}

func TestTable(t *testing.T) {
	steps := []Step{{"one", 1_000_000, 5 * time.Second, Want{}}, {"two", 500_000, 5 * time.Second, Want{AudioOnly: time.Second}}}
	samples := good().samples(10_000)
	r := &Result{Server: "server", Course: course(samples, steps, []int64{begin, begin + 5000})}
	for i, s := range steps {
		r.Steps = append(r.Steps, Judge(samples, s, begin+int64(i)*5000, 2))
	}
	require.Len(t, r.Course, 10)
	require.EqualValues(t, 1_000_000, r.Course[3].Rate)
	require.EqualValues(t, 500_000, r.Course[8].Rate)
	require.InDelta(t, 900_000, r.Course[4].Video, 1000)
	require.InDelta(t, 50, r.Course[4].FPS, 1)
	var b bytes.Buffer
	require.NoError(t, WriteTable(&b, []*Result{r, r}))
	require.Equal(t, 6, bytes.Count(b.Bytes(), []byte("\n")))
	require.Contains(t, b.String(), "audio only after 1s")
	require.NoError(t, WriteTable(&b, nil))

	peer := *r
	peer.Server, peer.Steps = "peer", slices.Clone(r.Steps)
	peer.Steps[0].Freeze, peer.Steps[0].Freezes, peer.Steps[0].Stall = 700, 1, 300
	b.Reset()
	require.NoError(t, WriteTable(&b, []*Result{r, &peer}))
	require.Contains(t, b.String(), "| server / LiveKit |")
	require.Contains(t, b.String(), " / 700 (1) |")
	require.Contains(t, b.String(), "\n\none, LiveKit: the browser had no CPU for 300 ms.\n")
}

func TestConfig(t *testing.T) {
	c := DefaultConfig()
	c.Generator, c.Viewer, c.Key, c.Secret = []string{"a"}, []string{"b"}, "k", "s"
	require.NoError(t, c.Validate())
	require.Greater(t, c.Takes(), time.Minute)
	bad := Config{Publishers: 99, RTT: -1, Nice: 99, Steps: []Step{{Name: "short"}}}
	for _, want := range []string{"no commands", "secret", "publishers", "rtt", "queue", "nice", "rate is 0", "duration is 0s"} {
		require.ErrorContains(t, bad.Validate(), want)
	}
	_, err := New(Config{})
	require.ErrorContains(t, err, "no steps")
}
