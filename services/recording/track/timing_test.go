package track

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

func ppm(d time.Duration, parts int64) time.Duration { return d + d/1e6*time.Duration(parts) }

// report stores a sender report, in which the publisher's wall clock shows wall after some day.
func (p *publisher) report(wall time.Duration, timestamp uint32) {
	ntp := uint64(3_900_000_000+wall/time.Second)<<32 + uint64(wall%time.Second)<<32/uint64(time.Second)
	p.Stream(0).SetClock(rtpstream.SenderClock{NTP: ntp, RTPTimestamp: timestamp})
}

func jittery(least time.Duration, seed uint64) func(packet) time.Duration {
	random := rand.New(rand.NewPCG(seed, 1))
	return func(packet) time.Duration { return least + time.Duration(random.IntN(30))*ms }
}

// The sound card runs 200 ppm fast and the publisher's wall clock 100 ppm slow. The frames are long so that the test is short.
func TestLipSyncAfterHalfAnHour(t *testing.T) {
	const sound, picture = 120 * ms, 250 * ms
	for name, test := range map[string]struct {
		audio, video, length time.Duration
		wall                 func(time.Duration) time.Duration
	}{
		"video is slower": {30 * ms, 280 * ms, 30 * time.Minute, func(d time.Duration) time.Duration { return ppm(d, -100) }},
		"audio is slower": {250 * ms, 40 * ms, time.Minute, func(d time.Duration) time.Duration { return ppm(d, 100) }},
		"the clock is set": {30 * ms, 280 * ms, 2 * time.Minute, func(d time.Duration) time.Duration {
			return d + min(d/(30*time.Second), 1)*time.Hour
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				m, c := r.microphone(sound), r.camera(1, picture)
				samples := func(at time.Duration) uint32 { return ticks(ppm(at, 200), 48000) }
				m.timestamp = func(n int) uint32 { return samples(time.Duration(n) * sound) }
				m.delay, c.delay, c.packets = jittery(test.audio, 1), jittery(test.video, 2), 1
				r.every(2500*ms, 5*time.Second, func() { m.report(test.wall(r.now()), samples(r.now())) })
				r.every(700*ms, time.Second, func() { c.report(test.wall(r.now()), c.timestamp(r.now())) })
				audio, video := r.record(Config{Source: m.Source}), r.record(Config{Source: c.Source})
				r.runUntil(test.length)

				sounds, pictures := audio.finish(), video.finish()
				require.Empty(t, absent(heard(sounds)))
				require.Empty(t, absent(numbersOf(decode(t, pictures))))
				var worst, late time.Duration
				for at := 12 * time.Second; at < test.length; at += 3 * time.Second { // a sound and a picture are taken together
					if name != "the clock is set" || at < 30*time.Second || at > 50*time.Second {
						worst = max(worst, (sounds[at/sound].At - pictures[at/picture].At).Abs())
					}
					late = sounds[at/sound].At - at
				}
				t.Logf("sound and picture are at most %v apart, and end %v after their capture", worst, late)
				assert.Less(t, worst, 40*ms)
				assert.InDelta(t, min(test.audio, test.video), late, float64(20*ms))
			})
		})
	}
}

func TestLiesAboutTime(t *testing.T) {
	const honestFor = 4 * time.Second
	honest := func(d time.Duration) time.Duration { return d }
	random := rand.New(rand.NewPCG(1, 1))
	for name, lie := range map[string]func(time.Duration) time.Duration{
		"jumps ahead": func(d time.Duration) time.Duration { return d + 3*time.Hour },
		"jumps back":  func(d time.Duration) time.Duration { return d - 3*time.Second },
		"stands":      func(time.Duration) time.Duration { return honestFor },
		"runs fast":   func(d time.Duration) time.Duration { return 3*d - 2*honestFor },
		"creeps":      func(d time.Duration) time.Duration { return d + d/10 },
		"runs back":   func(d time.Duration) time.Duration { return 2*honestFor - d },
		"is random":   func(time.Duration) time.Duration { return time.Duration(random.Int64N(int64(20 * time.Hour))) },
	} {
		liar := func(d time.Duration) time.Duration {
			if d < honestFor {
				return d
			}
			return lie(d)
		}
		for what, clocks := range map[string][2]func(time.Duration) time.Duration{
			"the wall clock": {liar, honest}, "the timestamp": {honest, liar}, "each": {liar, liar},
		} {
			t.Run(what+" "+name, func(t *testing.T) {
				simulate(t, func(r *rig) {
					const interval = 100 * ms
					m := r.microphone(interval)
					m.timestamp = func(n int) uint32 { return ticks(clocks[1](time.Duration(n)*interval), 48000) }
					r.every(ms, time.Second, func() { m.report(time.Hour+clocks[0](r.now()), ticks(clocks[1](r.now()), 48000)) })
					k := r.record(Config{Source: m.Source})
					r.runUntil(25 * time.Second)
					frames := k.finish()
					require.Len(t, frames, 250)
					var worst time.Duration
					for i, f := range frames {
						worst = max(worst, (f.At - time.Duration(i)*interval - 20*ms).Abs())
					}
					assert.LessOrEqual(t, worst, maxSkew+20*ms)
				})
			})
		}
	}
}

func TestJumpOfTimestampsLeavesNoTrace(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(1, frameInterval)
		c.timestamp = func(at time.Duration) uint32 { return ticks(at-at/(1200*ms)*time.Hour, 90000) }
		k := r.record(Config{Source: c.Source})
		r.runUntil(2 * time.Second)
		for i, f := range k.finish() {
			assert.InDelta(t, time.Duration(i)*frameInterval+20*ms, f.At, float64(ms))
		}
		assert.EqualValues(t, 1, k.Stats().Jumps)
	})
}

func TestFloodOfFramesDoesNotStretchTheFile(t *testing.T) {
	simulate(t, func(r *rig) {
		m := r.microphone(ms / 2)
		k := r.record(Config{Source: m.Source})
		r.every(0, 100*ms, func() { k.Flush(r.now()) })
		r.runUntil(2 * time.Second)
		frames := k.finish()
		assert.LessOrEqual(t, frames[len(frames)-1].At, 3100*ms)
		assert.NotZero(t, k.Stats().Malformed)
	})
}

func TestStallOfTheNetworkDoesNotMoveLaterFrames(t *testing.T) {
	simulate(t, func(r *rig) {
		m := r.microphone(20 * ms)
		m.delay = func(x packet) time.Duration {
			if x.frame >= 50 && x.frame < 160 {
				return 3220*ms - r.now()
			}
			return 20 * ms
		}
		k := r.record(Config{Source: m.Source})
		r.runUntil(5 * time.Second)
		frames := k.finish()
		require.Len(t, frames, 250)
		for i := 120; i < len(frames); i++ {
			assert.Equal(t, time.Duration(i+1)*20*ms, frames[i].At)
		}
	})
}
