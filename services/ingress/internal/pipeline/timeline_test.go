package pipeline

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type arrival struct {
	audio             bool
	captured, dts, at time.Duration
}

// arrivals returns two minutes of both tracks, in the order of their arrival. The audio is up to half a second behind, and the network
// stalls now and then.
func arrivals(random *rand.Rand, stamp func(audio bool, captured time.Duration) (dts time.Duration, sent bool)) (out []arrival) {
	between := func(a, b time.Duration) time.Duration { return a + time.Duration(random.Int64N(int64(b-a))) }
	lag, stallAt, stall := between(0, 500*time.Millisecond), between(80*time.Second, 100*time.Second), between(0, 8*time.Second)
	for audio, step := range map[bool]time.Duration{false: time.Second / 30, true: 1024 * time.Second / 48000} {
		for captured := time.Duration(0); captured < 2*time.Minute; captured += step {
			a := arrival{audio: audio, captured: captured, at: captured + 1}
			if audio {
				a.at += lag + 1
			}
			var sent bool
			if a.dts, sent = stamp(audio, captured); sent {
				out = append(out, a)
			}
		}
	}
	slices.SortFunc(out, func(a, b arrival) int { return cmp.Compare(a.at, b.at) })
	for i := range out {
		if out[i].at > stallAt {
			out[i].at = max(out[i].at, stallAt+stall)
		}
	}
	return out
}

// Whatever the timestamps do, times keep close to the arrival, and what was captured together gets the same time.
func TestTimelineKeepsTracksTogether(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		origin := time.Duration(random.Int64N(int64(1000*time.Hour))) - 500*time.Hour
		jumpAt := 20*time.Second + time.Duration(random.Int64N(int64(30*time.Second)))
		by := time.Duration((2*random.Float64() - 1) * float64([]time.Duration{1200 * time.Millisecond, 8 * time.Second, 30 * time.Hour}[seed%3]))
		absent := [2]time.Duration{}
		switch seed % 4 {
		case 1:
			absent[1] = 10 * time.Second
		case 2:
			absent = [2]time.Duration{jumpAt - 5*time.Second, jumpAt + 10*time.Second}
		}
		var l timeline
		var shift, last [2]time.Duration
		jumps := 0
		for _, a := range arrivals(random, func(audio bool, captured time.Duration) (time.Duration, bool) {
			dts := origin + captured
			if captured >= jumpAt {
				dts += by
			}
			return dts, audio != (seed%8 < 4) || captured < absent[0] || captured >= absent[1]
		}) {
			offset, jump := l.place(a.audio, a.dts, a.at)
			i, at := map[bool]int{true: 1}[a.audio], a.dts+offset
			if jump != 0 {
				jumps++
				require.InDelta(t, by, jump, float64(10*time.Millisecond), "seed %d", seed)
			}
			if (at-a.captured).Abs() > 2*maxStep || at < last[i]-maxStep {
				t.Fatalf("seed %d: a frame of %v is at %v, after %v", seed, a.captured, at, last[i])
			}
			shift[i], last[i] = at-a.captured, at
			if a.captured > jumpAt+12*time.Second && shift[0] != shift[1] {
				t.Fatalf("seed %d: at %v the tracks are %v apart", seed, a.captured, shift[0]-shift[1])
			}
		}
		require.LessOrEqual(t, jumps, 2, "seed %d: a stall is no jump", seed)
		require.True(t, jumps > 0 || by.Abs() < 2*maxStep, "seed %d", seed)
		require.Zero(t, l.drift(), "seed %d", seed)
	}
}

func TestTimelineJoinsUnrelatedClocks(t *testing.T) {
	for seed := range uint64(20) {
		var l timeline
		for _, a := range arrivals(rand.New(rand.NewPCG(seed, 1)), func(audio bool, captured time.Duration) (time.Duration, bool) {
			if audio && captured >= time.Duration(seed%2)*time.Minute { // from the start, or after a jump of its own
				captured += time.Hour
			}
			return captured, true
		}) {
			if offset, _ := l.place(a.audio, a.dts, a.at); (a.dts + offset - a.captured).Abs() > 600*time.Millisecond {
				t.Fatalf("seed %d: a frame of %v is at %v", seed, a.captured, a.dts+offset)
			}
		}
	}
}

func TestTimelineNamesDrift(t *testing.T) {
	for speed, want := range map[float64]float64{1.05: 0.05, 0.97: -0.03, 1.001: 0} {
		var l timeline
		var offsets []time.Duration
		for now := time.Duration(0); now < 90*time.Second; now += 20 * time.Millisecond {
			offset, jump := l.place(now%(40*time.Millisecond) == 0, time.Duration(speed*float64(now)), now)
			require.Zero(t, jump)
			offsets = append(offsets, offset)
		}
		require.Len(t, slices.Compact(offsets), 1, "both tracks drift together")
		require.InDelta(t, want, l.drift(), 0.002)
	}
}

// A camera's audio clock is off by up to 500 ppm, which is 1.8 s in an hour.
func TestTimelineCorrectsDriftBetweenTracks(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 2))
		drift := float64(min(seed, 1)) * (random.Float64() - 0.5) / 1000
		var l timeline
		var shift [2]time.Duration
		var now time.Duration
		for i := range 180_000 {
			captured, track := time.Duration(i)*20*time.Millisecond, i%2
			dts := captured + time.Duration(float64(track)*drift*float64(captured))
			now = max(now, captured+time.Duration(random.ExpFloat64()*float64(30*time.Millisecond)))
			offset, _ := l.place(track == 1, dts, now)
			if shift[track] = dts + offset - captured; i > 0 && (shift[0]-shift[1]).Abs() > 60*time.Millisecond || seed == 0 && l.slip.value != 0 {
				t.Fatalf("seed %d: at %v the tracks are %v apart", seed, captured, shift[0]-shift[1])
			}
		}
	}
}

// RFC 3550 §6.4.1: a report's two timestamps are the same instant, also after weeks.
func TestTicksDoNotOverflow(t *testing.T) {
	const long = 400 * 24 * time.Hour
	require.EqualValues(t, 400*24*3600*90000+3000, ticks(long+time.Second/30, 90000))
	require.EqualValues(t, -960, ticks(-packetTime, opusRate))
	require.EqualValues(t, uint64(2_208_988_801)<<32|1<<31, ntp(time.Unix(1, 5e8)))
}
