package meshnet

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// probedPath answers probes like a path with a given MTU.
type probedPath struct {
	*sizeSearch
	maxBytes  int
	loseEvery int // every n-th probe is lost; 0 for none
	probes    int
	now       time.Time
}

func (w *probedPath) run(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); {
		sizes, again := w.ask(w.now)
		w.now = w.now.Add(again / 2)
		for _, size := range sizes {
			if w.probes++; size <= w.maxBytes && (w.loseEvery == 0 || w.probes%w.loseEvery != 0) {
				w.answered(size)
			}
		}
		w.now = w.now.Add(again - again/2)
	}
}

func TestSizeSearch(t *testing.T) {
	for carries, want := range map[int]int{1200: 1200, 1228: 1200, 1232: 1232, 1252: 1252, 1300: 1252, 1372: 1372, 1452: 1452, 9000: 1452} {
		for _, lossy := range []int{0, 3, 5} {
			s := newSizeSearch(time.Unix(0, 0))
			w := &probedPath{sizeSearch: &s, maxBytes: carries, loseEvery: lossy, now: time.Unix(0, 0)}
			w.run(10 * time.Second)
			require.Equal(t, want, s.size, "%d, one of %d lost", carries, lossy)
		}
	}
}

// A tunnel on the path is opened and closed again.
func TestSizeSearchFollowsThePath(t *testing.T) {
	s := newSizeSearch(time.Unix(0, 0))
	w := &probedPath{sizeSearch: &s, maxBytes: 1452, now: time.Unix(0, 0)}
	w.run(time.Minute)
	require.Equal(t, 1452, s.size)
	before := w.probes
	w.run(time.Hour)
	require.Less(t, w.probes-before, 2000, "one probe every two seconds")
	w.maxBytes = 1252
	w.run((sizeMissed+1)*sizeVerify + 2*sizePause)
	require.Equal(t, 1252, s.size)
	w.maxBytes = 1452
	w.run(sizeRaise + time.Minute)
	require.Equal(t, 1452, s.size)

	s.answered(60000)
	require.Equal(t, 1452, s.size, "the larger size was not probed")
	w.maxBytes = 0 // older releases do not answer
	w.run(time.Minute)
	require.Equal(t, initialPacketSize, s.size)
}

func TestSizeToken(t *testing.T) {
	b := make([]byte, 1400)
	putSizeToken(b, 1452)
	size, ok := sizeOfToken(b[:pathToken])
	require.True(t, ok)
	require.Equal(t, 1452, size)
	_, ok = sizeOfToken(make([]byte, pathToken))
	require.False(t, ok)
	_, ok = sizeOfToken(nil)
	require.False(t, ok)
}

// Two nodes determine the maximum packet size of the path between them.
func TestDirectFindsSize(t *testing.T) {
	x, y := testPair(t)
	dx, dy := directOf(t, x, y)
	for _, d := range []*Direct{dx, dy} {
		require.Eventually(t, func() bool { return d.MaxDatagramBytes() == maxDirect-directOverhead }, patience, 10*time.Millisecond)
	}
	reaches(t, dx, dy, string(make([]byte, dx.MaxDatagramBytes())))
}
