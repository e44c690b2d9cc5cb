package track

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// lossy loses a share of all packets, retransmissions too. Each attempt takes a round trip longer.
func lossy(share float64, roundTrip time.Duration, attempts int) func(packet) time.Duration {
	random := rand.New(rand.NewPCG(1, 2))
	return func(packet) time.Duration {
		for try := range attempts {
			if random.Float64() >= share {
				return roundTrip/2 + time.Duration(try)*(roundTrip+20*ms) + time.Duration(random.IntN(5))*ms
			}
		}
		return never
	}
}

// losing loses some packets of a frame, counted from 0.
func losing(frame int, packets ...int) func(packet) time.Duration {
	n := -1
	return func(x packet) time.Duration {
		if x.frame == frame {
			if n++; slices.Contains(packets, n) {
				return never
			}
		}
		return 20 * ms
	}
}

func TestTwoPercentLossCostsAtMostAThousandthOfTheFrames(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(1, frameInterval)
		c.delay, c.packets = lossy(.02, 150*ms, 10), 4
		k := r.record(Config{Source: c.Source})
		r.runUntil(100 * time.Second)
		c.off = rtpstream.AllEncodings
		sent := c.frames
		r.runUntil(102 * time.Second)
		shots := decode(t, k.finish())
		t.Logf("%d of %d frames", len(shots), sent)
		assert.LessOrEqual(t, sent-len(shots), sent/1000)
		assert.EqualValues(t, sent-len(shots), k.Stats().Missing)
	})
}

func TestLossWithoutRepairLeavesOnlyDecodableFrames(t *testing.T) {
	for _, packets := range []int{1, 3} {
		simulate(t, func(r *rig) {
			c := r.camera(1, frameInterval)
			c.delay, c.packets = lossy(.02, 40*ms, 1), packets
			k := r.record(Config{Source: c.Source})
			r.runUntil(30 * time.Second)
			shots := decode(t, k.finish())
			assert.Greater(t, len(shots), c.frames/3)
			assert.InDelta(t, c.frames-shots[0].number-len(shots), k.Stats().Missing, 3)
		})
	}
}

func TestWhatALossCosts(t *testing.T) {
	// The layers of frames 32 to 42 are 0 2 1 2 0 2 1 2 0 2 1. 33, 34, 41 and 42 refer to the base only, and nothing refers to 39.
	for name, test := range map[string]struct {
		delay    func(packet) time.Duration
		missing  []int
		keyframe bool
	}{
		"part of a discardable frame": {delay: losing(39, 1), missing: []int{39}},
		"end of a discardable frame":  {delay: losing(39, 2), missing: []int{39}},
		"start of the top layer":      {delay: losing(35, 0), missing: []int{35, 37, 39}},
		"part of the middle layer":    {delay: losing(38, 1), missing: []int{38, 39}},
		"a whole upper frame":         {delay: losing(37, 0, 1, 2), missing: []int{37, 38, 39}},
		"part of the base":            {delay: losing(36, 1), keyframe: true},
		"a whole frame of the base":   {delay: losing(36, 0, 1, 2), keyframe: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				c := r.camera(1, frameInterval)
				c.delay = test.delay
				k := r.record(Config{Source: c.Source})
				r.runUntil(4 * time.Second)
				missing := absent(numbersOf(decode(t, k.finish())))
				assert.EqualValues(t, len(missing), k.Stats().Missing)
				if !test.keyframe {
					assert.Equal(t, test.missing, missing)
					assert.Len(t, c.requests, 1, "only the first keyframe is requested")
					return
				}
				assert.Equal(t, []int{36, 60}, []int{missing[0], missing[len(missing)-1]})
				assert.Equal(t, []request{{2 * time.Second, 0, rtpstream.KeyframeForRepair}}, c.requests[1:])
			})
		})
	}
}

func TestLostPaddingCostsNothing(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(1, frameInterval)
		k := r.record(Config{Source: c.Source})
		r.every(10*ms, 300*ms, func() {
			c.seq[0]++
			c.send(packet{payloadType: videoType, timestamp: c.timestamp(r.now())})
		})
		r.runUntil(3 * time.Second)
		assert.Len(t, decode(t, k.finish()), 90)
		assert.Zero(t, k.Stats().Missing)
	})
}

func TestFramesAreWrittenSoon(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(1, frameInterval)
		c.delay = losing(39, 1)
		k := r.record(Config{Source: c.Source})
		for flush := 1; flush <= 8; flush++ {
			r.runUntil(time.Duration(flush) * flushEvery)
			limit := 2 * frameInterval
			if flush == 3 || flush == 4 {
				limit += patience
			}
			assert.Less(t, r.now()-k.Stats().End, limit, "flush %d", flush)
			assert.LessOrEqual(t, k.writes, flush)
			assert.EqualValues(t, k.file.Len(), k.Stats().Bytes)
		}
	})
}

// stretches returns the encodings in the order of their use, and the longest time between two frames.
func stretches(t *testing.T, frames []Frame) (encodings []int, pause time.Duration) {
	shots := decode(t, frames)
	for i, s := range shots {
		if encodings = append(encodings, s.encoding); i > 0 {
			pause = max(pause, frames[i].At-frames[i-1].At)
			require.Greater(t, s.number, shots[i-1].number, "no picture is shown twice")
		}
	}
	return slices.Compact(encodings), pause
}

func TestOnlyTheBestEncodingStaysDemanded(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(3, frameInterval)
		k := r.record(Config{Source: c.Source})
		r.runUntil(2 * time.Second)
		assert.Equal(t, rtpstream.Everything(0b100), c.Demand())
		encodings, _ := stretches(t, k.finish())
		assert.Equal(t, []int{2}, encodings)
		assert.Zero(t, c.Demand())
		assert.Equal(t, FileInfo{At: 20 * ms, Ext: ".webm", Codec: VP8}, k.info)
		info, _ := readFile(t, k.file.Bytes())
		assert.Equal(t, Info{Codec: VP8, Width: 1024, Height: 256}, info)
	})
}

func TestStartsFromTheReplayAndSwitchesUp(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(3, frameInterval)
		c.always, c.off = 0b001, 0b110
		r.runUntil(2 * time.Second)
		k := r.record(Config{Source: c.Source})
		r.at(3200*ms, func() { c.off = 0 })
		r.runUntil(5 * time.Second)
		frames := k.finish()
		encodings, pause := stretches(t, frames)
		assert.Equal(t, []int{0, 2}, encodings)
		assert.LessOrEqual(t, pause, frameInterval+ms)
		assert.Len(t, frames, 150)
		assert.Equal(t, 2*time.Second, frames[0].At, "the past is not before the recorder's start")
		assert.Empty(t, c.requests)
	})
}

func TestPastFromAnotherNode(t *testing.T) {
	for _, noReplay := range []bool{false, true} {
		simulate(t, func(r *rig) {
			c := r.camera(1, frameInterval)
			c.always = 1
			var past []packet
			c.delay = func(x packet) time.Duration { x.past = true; past = append(past, x); return never }
			r.runUntil(4*time.Second - ms)
			k := r.record(Config{Source: c.Source, NoReplay: noReplay})
			c.wanted[0], c.delay = false, func(packet) time.Duration { return 20 * ms }
			for _, x := range past {
				c.receive(x)
			}
			r.runUntil(6 * time.Second)
			frames := k.finish()
			shots := decode(t, frames)
			assert.Equal(t, noReplay, shots[0].number >= 120)
			assert.Empty(t, absent(numbersOf(shots)))
			assert.InDelta(t, 179*frameInterval+20*ms, frames[len(frames)-1].At, float64(ms))
		})
	}
}

func TestNoReplayHasNothingFromBefore(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(1, frameInterval)
		c.always = 1
		r.runUntil(2 * time.Second)
		k := r.record(Config{Source: c.Source, NoReplay: true})
		r.runUntil(3 * time.Second)
		assert.Equal(t, 61, decode(t, k.finish())[0].number)
	})
}

func TestFallsBackAndReturns(t *testing.T) {
	for name, test := range map[string]struct {
		announced bool
		pause     time.Duration
	}{"the encoding stops": {false, 1300 * ms}, "the encoding is unavailable": {true, 600 * ms}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				c := r.camera(3, frameInterval)
				k := r.record(Config{Source: c.Source})
				stop := func(set rtpstream.EncodingSet) {
					if c.off = set; test.announced {
						c.SetAvailable(^set)
					}
				}
				r.at(2100*ms, func() { stop(0b100) })
				r.at(15100*ms, func() { stop(0b110) })
				r.at(19100*ms, func() { stop(0) })
				r.runUntil(29 * time.Second)
				assert.Equal(t, rtpstream.Everything(0b100), c.Demand())
				encodings, pause := stretches(t, k.finish())
				assert.Equal(t, []int{2, 1, 0, 2}, encodings)
				assert.Less(t, pause, test.pause)
				assert.EqualValues(t, 3, k.Stats().Switches)
			})
		})
	}
}

func TestSwitchWaitsForTheRepairOfItsKeyframe(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(2, frameInterval)
		c.off = 0b10
		n := 0
		c.delay = func(x packet) time.Duration {
			if n += int(x.encoding); n == 2 && x.encoding == 1 {
				return 400 * ms
			}
			return 20 * ms
		}
		k := r.record(Config{Source: c.Source})
		r.at(1290*ms, func() { c.off = 0 })
		r.runUntil(3 * time.Second)
		encodings, pause := stretches(t, k.finish())
		assert.Equal(t, []int{0, 1}, encodings)
		assert.LessOrEqual(t, pause, frameInterval+ms)
	})
}

func TestStillScreenKeepsItsEncodingAndGetsAKeyframeEachMinute(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(2, time.Second)
		k := r.record(Config{Source: c.Source})
		r.runUntil(150 * time.Second)
		frames := k.finish()
		encodings, _ := stretches(t, frames)
		assert.Equal(t, []int{1}, encodings)
		assert.Equal(t, []int{0, 61, 122}, numbersOf(slices.DeleteFunc(decode(t, frames), func(s shot) bool { return !s.key })))
		assert.Equal(t, request{60500 * ms, 1, rtpstream.KeyframeForJoin}, c.requests[2])
	})
}

func TestMuteIsAGapInTime(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(2, frameInterval)
		k := r.record(Config{Source: c.Source})
		r.at(time.Second, func() { c.SetMuted(true) })
		r.at(4*time.Second, func() { c.SetMuted(false) })
		r.runUntil(6 * time.Second)
		encodings, pause := stretches(t, k.finish())
		assert.Equal(t, []int{1}, encodings)
		assert.InDelta(t, 3*time.Second, pause, float64(3*frameInterval))
		assert.Zero(t, k.Stats().Missing)
	})
}

func TestStrayPacketDoesNotEndTheRecording(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(1, frameInterval)
		k := r.record(Config{Source: c.Source})
		r.at(time.Second, func() { c.receive(packet{seq: c.seq[0] + 400, payloadType: videoType}) })
		r.runUntil(5 * time.Second)
		shots := decode(t, k.finish())
		assert.Equal(t, 149, shots[len(shots)-1].number)
	})
}

func TestAnotherCodecInTheStreamIsLeftOut(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(1, frameInterval)
		k := r.record(Config{Source: c.Source})
		c.delay = func(x packet) time.Duration {
			if x.frame >= 30 && x.frame < 40 {
				x.payloadType, x.payload = videoType+2, []byte{0x10, 0x41, 0x9a}
			}
			c.receive(x)
			return never
		}
		r.runUntil(3 * time.Second)
		assert.Contains(t, absent(numbersOf(decode(t, k.finish()))), 30)
		assert.EqualValues(t, 1, k.Stats().Malformed)
	})
}
