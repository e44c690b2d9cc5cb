package quota

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const audio = 0.03e6

// show is a model of a project's media. Each subscriber gets the best encoding that fits under the ceiling. A publisher sends the encodings up to the
// best that somebody has got within five seconds, and the home learns of all this late.
type show struct {
	governor
	limit                   float64
	encodings               []float64
	publishers, subscribers int

	now    time.Time
	steps  []int // for each second; −1 is paused
	totals []traffic
}

// run returns the steps of some further seconds.
func (s *show) run(seconds int) []int {
	for range seconds {
		step := len(s.encodings) - 1
		for s.ceiling > 0 && step >= 0 && s.encodings[step]+audio > s.ceiling {
			step--
		}
		s.steps, s.now = append(s.steps, step), s.now.Add(time.Second)
		var t traffic
		for _, rate := range s.encodings[:1+max(0, slices.Max(s.steps[max(0, len(s.steps)-5):]))] {
			t.In += float64(s.publishers) * rate
		}
		used := audio
		if step >= 0 {
			used += s.encodings[step]
		}
		for range s.subscribers {
			t.addSubscriber(int64(used), int64(audio+slices.Max(s.encodings)))
		}
		t.Out = 1.05 * t.Used
		if s.totals = append(s.totals, t); len(s.totals) < 5 {
			continue
		}
		reported := s.totals[len(s.totals)-3]
		reported.In, reported.Out = 0, 0
		for _, t := range s.totals[len(s.totals)-5:][:3] {
			reported.In, reported.Out = reported.In+t.In/3, reported.Out+t.Out/3
		}
		s.step(s.limit, &reported, s.now)
	}
	return s.steps[len(s.steps)-seconds:]
}

func newShow(limit float64, publishers, subscribers int) *show {
	return &show{limit: limit, encodings: []float64{0.15e6, 0.5e6, 1.7e6}, publishers: publishers, subscribers: subscribers, now: time.Unix(1e9, 0)}
}

func TestCeilingSettles(t *testing.T) {
	for name, c := range map[string]struct {
		show *show
		step int
	}{
		"all fits":                {newShow(200e6, 1, 100), 2},
		"an audience, just above": {newShow(175e6, 1, 100), 1},
		"an audience, far above":  {newShow(30e6, 1, 100), 0},
		"no room for video":       {newShow(10e6, 1, 100), -1},
		"a call":                  {newShow(4e6, 2, 2), 1},
	} {
		c.show.run(60)
		require.Equal(t, []int{c.step}, slices.Compact(slices.Clone(c.show.run(1000))), name)
	}
}

// In this call the best encoding fits, but not with what the publishers send for it.
func TestCeilingTriesLessAndLessOften(t *testing.T) {
	s := newShow(6.5e6, 2, 2)
	s.run(1000)
	seconds := map[int]int{}
	for _, step := range s.run(1000) {
		seconds[step]++
	}
	require.Greater(t, seconds[1], 700)
	require.Less(t, seconds[2], 20)
	require.Zero(t, seconds[-1])
}

func TestVideoReturnsWhenPeopleLeave(t *testing.T) {
	s := newShow(10e6, 1, 100)
	require.Equal(t, -1, s.run(60)[59])
	s.subscribers = 2
	require.Equal(t, 2, s.run(10)[9])
}

func TestThoseWhoGetMostLoseFirst(t *testing.T) {
	var all traffic
	for _, wish := range []int64{100e3, 100e3, 2e6, 3e6} {
		all.addSubscriber(wish, wish)
	}
	all.Out = all.Used
	require.InDelta(t, 1e6, all.ceilingFor(-3e6), 1)
	require.InDelta(t, 1, all.ceilingFor(-9e6), 0)
}
