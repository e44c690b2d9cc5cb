package track

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestRedundancyFillsLostPackets(t *testing.T) {
	simulate(t, func(r *rig) {
		m := r.microphone(20 * ms)
		m.copies = 2
		m.delay = func(x packet) time.Duration {
			if slices.Contains([]int{10, 20, 21, 60, 61, 62}, x.frame) {
				return never
			}
			return 10 * ms
		}
		k := r.record(Config{Source: m.Source, Stereo: true})
		r.runUntil(flushEvery)
		assert.EqualValues(t, 25, k.Stats().Frames, "a gap that redundancy fills is not waited for")
		r.runUntil(3 * time.Second)
		frames := k.finish()
		assert.Equal(t, []int{60}, absent(heard(frames)))
		for i, n := range heard(frames) {
			assert.Equal(t, time.Duration(n)*20*ms+10*ms, frames[i].At)
		}
		assert.Equal(t, Stats{Frames: 149, Missing: 1, Recovered: 5, Bytes: uint64(k.file.Len()), End: 2990 * ms}, k.Stats())
		info, _ := readFile(t, k.file.Bytes())
		assert.Equal(t, 2, info.Channels)
	})
}

func TestTwoPercentLossOfAudio(t *testing.T) {
	for name, test := range map[string]struct{ copies, attempts int }{"redundancy": {1, 1}, "retransmission": {0, 10}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				m := r.microphone(20 * ms)
				m.copies, m.delay = test.copies, lossy(.02, 150*ms, test.attempts)
				k := r.record(Config{Source: m.Source})
				r.runUntil(100 * time.Second)
				numbers := heard(k.finish())
				t.Logf("%d of %d frames are missing", len(absent(numbers)), len(numbers))
				assert.Greater(t, len(numbers), 4990)
				assert.LessOrEqual(t, len(absent(numbers)), len(numbers)/1000)
			})
		})
	}
}

func TestRedundancyBringsNothingFromBeforeOrFromAMute(t *testing.T) {
	simulate(t, func(r *rig) {
		m := r.microphone(20 * ms)
		m.copies, m.delay = 2, func(packet) time.Duration { return ms }
		r.runUntil(990 * ms)
		k := r.record(Config{Source: m.Source})
		r.at(1990*ms, func() { m.SetMuted(true) })
		r.at(2990*ms, func() { m.SetMuted(false) })
		r.runUntil(4 * time.Second)
		numbers := heard(k.finish())
		assert.Equal(t, 50, numbers[0])
		assert.False(t, slices.ContainsFunc(numbers, func(n int) bool { return n >= 100 && n < 150 }))
	})
}

func TestSilenceAndWithheldPacketsAreGapsInTime(t *testing.T) {
	simulate(t, func(r *rig) {
		m := r.microphone(20 * ms)
		k := r.record(Config{Source: m.Source})
		r.at(990*ms, func() { m.silent = true })
		r.at(40*time.Second+ms, func() {
			x := m.packet(2000)
			x.withheld, m.silent = 200, false
			m.send(x)
		})
		r.runUntil(40*time.Second + flushEvery)
		assert.EqualValues(t, 74, k.Stats().Frames)
		frames := k.finish()
		for i, n := range heard(frames) {
			assert.InDelta(t, time.Duration(n+1)*20*ms, frames[i].At, float64(ms))
		}
		assert.Zero(t, k.Stats().Missing)
	})
}

func TestAudioOfAnotherCodecIsLeftOut(t *testing.T) {
	simulate(t, func(r *rig) {
		p := r.publish(PCMA, 1)
		k := r.record(Config{Source: p.Source})
		for i, payloadType := range []uint8{payloadTypePCMA, opusType, redType, payloadTypePCMA} {
			p.send(packet{payloadType: payloadType, timestamp: uint32(160 * i), payload: []byte{0xff, byte(i)}})
			r.runUntil(r.now() + 20*ms)
		}
		r.runUntil(time.Second)
		assert.Equal(t, []Frame{{20 * ms, true, []byte{0xff, 0}}, {80 * ms, true, []byte{0xff, 3}}}, k.finish())
		assert.EqualValues(t, 2, k.Stats().Malformed)
		assert.Equal(t, ".mkv", k.info.Ext)
	})
}
