package gather

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

func after(r Rule, load float64, d time.Duration) Rule {
	for range d / period {
		r = r.After(load)
	}
	return r
}

func TestWindowFollowsTheLoad(t *testing.T) {
	for load, want := range map[float64]time.Duration{0: Shortest, idleLoad: Shortest, 0.1135: 3500 * time.Microsecond, 0.165: Longest, 1: Longest} {
		require.Equal(t, want, after(Rule{}, load, time.Minute).Length(), "load %v", load)
	}
	busy := after(Rule{}, 0.5, 3*time.Second)
	require.Equal(t, Longest, busy.Length(), "within three seconds")
	require.Equal(t, Shortest, after(after(busy, 1, time.Hour), 0.01, 4*time.Second).Length(), "and back within four")
}

func TestOneStallChangesNothing(t *testing.T) {
	r := after(Rule{}, 0.02, time.Minute).After(1)
	for range 100 {
		require.Equal(t, Shortest, r.Length())
		r = r.After(0.02)
	}
}

// The window lowers the load that it follows, by up to 30 %, and each measurement is off by up to a tenth. At no load does the
// window ever turn back.
func TestWindowDoesNotOscillate(t *testing.T) {
	noise := rand.New(rand.NewPCG(1, 2))
	for offered := 0.0; offered < 1; offered += 0.003 {
		for _, r := range []Rule{{}, after(Rule{}, 1, time.Minute)} {
			var rose, fell bool
			for range 10 * time.Minute / period {
				saved := 0.3 * float64(r.extra) / float64(Longest-Shortest)
				next := r.After(offered * (1 - saved) * (0.9 + 0.2*noise.Float64()))
				rose, fell = rose || next.extra > r.extra, fell || next.extra < r.extra
				r = next
			}
			require.False(t, rose && fell, "load %.3f", offered)
		}
	}
}

func TestWindowMeasuresAllProcessors(t *testing.T) {
	now := time.Duration(0)
	work := func(w *Window, each time.Duration) {
		for range 2000 {
			now += 5 * ms
			w.Worked(now-each, now)
		}
	}
	many, one := NewWindow(16), NewWindow(1)
	work(many, 2*ms)
	require.Zero(t, many.Extra(now), "two fifths of one processor in sixteen")
	work(one, 2*ms)
	require.Equal(t, Longest-Shortest, one.Extra(now))
	require.Zero(t, testing.AllocsPerRun(50, func() { work(one, 2*ms) }))

	now += forgetAfter
	require.Zero(t, one.Extra(now), "the first packet after a rest")
	one.Worked(now, now)
	require.Zero(t, one.Extra(now), "and the next")

	var none *Window
	none.Worked(0, now)
	require.Zero(t, none.Extra(now))
}
