package cellular

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

const ms = time.Millisecond

var start = time.Unix(1000, 0)

func TestFilesAsPeopleSaveThem(t *testing.T) {
	for _, text := range []string{"0\n2\n2\n", "\ufeff0\r\n2\r\n\r\n 2", "0\r2\r2\r", "\xff\xfe0\x00\n\x002\x00\n\x002\x00"} {
		times, err := parse([]byte(text))
		require.NoError(t, err)
		require.Equal(t, []time.Duration{0, 2 * ms, 2 * ms}, times)
	}
	for text, want := range map[string]string{"": "no time", "0\n": "no time", "5\r\n4": "line 2: 4 comes after 5", "1,5": "line 1", "-1": "line 1", "1700000000000": "line 1"} {
		_, err := parse([]byte(text))
		require.ErrorContains(t, err, want)
	}
}

func TestOpen(t *testing.T) {
	stem := filepath.Join(t.TempDir(), "car")
	require.NoError(t, os.WriteFile(stem+".down", []byte("1"), 0o600))
	_, err := Open(stem + ".down")
	require.ErrorContains(t, err, "car.up")
	require.NoError(t, os.WriteFile(stem+".up", []byte("2"), 0o600))
	for _, end := range []string{"", ".up", ".down"} {
		n, err := Open(stem + end)
		require.NoError(t, err)
		require.Equal(t, Network{Name: "car", Down: []time.Duration{ms}, Up: []time.Duration{2 * ms}}, n)
	}
	n, err := Open("evdo:7")
	require.NoError(t, err)
	require.Equal(t, Generate("evdo", 7), n)
	require.NotEqual(t, Generate("evdo", 8).Down, n.Down)
	_, err = Open("lte:x")
	require.ErrorContains(t, err, "seed")
}

// A link that is offered too much carries what its trace allows, in order and within its queue, also when the trace repeats.
func TestLinkFollowsItsTrace(t *testing.T) {
	for seed, kind := range Kinds {
		trace, rnd := &testnet.Trace{Times: Generate(kind, uint64(seed)).Up, Start: start}, rand.New(rand.NewPCG(uint64(seed), 0))
		link := testnet.Link{Trace: trace, Queue: time.Second}
		require.NoError(t, link.Validate())
		s, from := testnet.NewShaper(link, 0, 0), start.Add(Length-5*time.Second)
		last, bytes := from, 0
		for at := from; at.Sub(from) < 10*time.Second; at = at.Add(ms / 5) {
			size := 50 + rnd.IntN(1400)
			if due, v := s.Packet(at, size); v == testnet.Pass {
				require.False(t, due.Before(last) || due.Before(at) || due.Sub(at) > time.Second)
				last, bytes = due, bytes+size
			}
		}
		require.InEpsilon(t, (trace.Before(last.Add(1))-trace.Before(from))*testnet.TraceBytes, bytes, 0.02, kind)
	}
}

func TestBoundOfStalls(t *testing.T) {
	trace, end := &testnet.Trace{Times: Generate("stalls", 0).Down, Start: start}, start.Add(time.Minute)
	require.Len(t, Stalls(trace, start, end), 3)
	b := BoundOf(testnet.Link{Trace: trace, Delay: 25 * ms, Queue: time.Second}, start, end)
	require.InDelta(t, 0.7+2.7+5.7, 60*b.Late, 0.15)
	require.InDelta(t, 0.3+2.3+5.3, 60*b.Stale, 0.3)
}

func TestStale(t *testing.T) {
	at := func(n time.Duration) time.Time { return start.Add(n * ms) }
	share, width := Stale([]Frame{{at(-600), at(-500), 100}, {at(0), at(1500), 999}, {at(1500), at(1600), 300}}, start, at(2000))
	require.InDelta(t, 0.6, share, 1e-9)
	require.InDelta(t, 200, width, 1e-9)
}
