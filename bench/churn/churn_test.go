package churn

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

const metrics = `# HELP go_goroutines Number of goroutines.
go_goroutines 84
go_memstats_next_gc_bytes 5.4e+07
process_open_fds 16
process_resident_memory_bytes 8.6e+07
meridian_signal_connections 2
meridian_sfm_endpoints 3
meridian_cascade_flows_open{direction="in",peer="b"} 4
meridian_cascade_flows_open{direction="out",peer="b"} 5
meridian_directory_rooms{role="owner"} 1
`

func TestLook(t *testing.T) {
	text := metrics
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(text)) }))
	defer srv.Close()
	s, err := takeSample(t.Context(), []string{srv.URL, srv.URL})
	require.NoError(t, err)
	require.Equal(t, Sample{Goroutines: 168, Files: 32, Heap: 108e6, RSS: 172e6, Clients: 10, Flows: 18, Rooms: 2}, s)
	require.Contains(t, s.String(), "168 goroutines")
	text = strings.Replace(metrics, "process_open_fds 16", "", 1)
	_, err = takeSample(t.Context(), []string{srv.URL})
	require.ErrorContains(t, err, "no metric process_open_fds")
	text = strings.Replace(metrics, "84", "many", 1)
	_, err = takeSample(t.Context(), []string{srv.URL})
	require.ErrorContains(t, err, "go_goroutines")
	_, err = takeSample(t.Context(), []string{srv.URL + "/%"})
	require.Error(t, err)
}

func TestGrowth(t *testing.T) {
	rests := func(change func(i int, s *Sample)) (r Result) {
		for i := range 6 {
			s := Sample{Rest: true, Goroutines: 80 + float64(i%2), Files: 16, Heap: 50e6, RSS: 90e6}
			if i == 0 {
				s = Sample{Rest: true} // nodes first grow to the size that the load needs
			}
			change(i, &s)
			r.Samples = append(r.Samples, Sample{Goroutines: 500, Files: 90}, s)
		}
		return r
	}
	require.Empty(t, rests(func(int, *Sample) {}).Growth())
	for name, leak := range map[string]func(i int, s *Sample){
		"goroutines":      func(i int, s *Sample) { s.Goroutines += 5 * float64(i) },
		"descriptors":     func(i int, s *Sample) { s.Files += 2 * float64(i) },
		"heap":            func(i int, s *Sample) { s.Heap += 10e6 * float64(i) },
		"resident memory": func(i int, s *Sample) { s.RSS += 20e6 * float64(i) },
	} {
		grown := rests(leak).Growth()
		require.Len(t, grown, 1, name)
		require.Contains(t, grown[0], name)
	}
	require.Empty(t, Result{Samples: rests(func(int, *Sample) {}).Samples[:4]}.Growth(), "too few samples for a verdict")
}

func TestConfig(t *testing.T) {
	_, err := Run(t.Context(), Config{}, nil)
	for _, want := range []string{"metrics", "turns", "rest", "URL of a server"} {
		require.ErrorContains(t, err, want)
	}
	c := DefaultConfig()
	c.Duration = time.Second
	require.ErrorContains(t, c.Validate(), "duration")
}

// A node keeps nothing of hundreds of clients that have left.
func TestNodeKeepsNothingOfClients(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Load.URLs, cfg.Load.Key, cfg.Load.Secret = []string{testnode.Start(t)}, testnode.Key, testnode.Secret
	cfg.Metrics = []string{"http" + strings.TrimPrefix(cfg.Load.URLs[0], "ws") + "/metrics"}
	cfg.Load.Rooms, cfg.Load.Publishers, cfg.Load.Subscribers, cfg.Load.Encodings, cfg.Load.Warmup = 1, 2, 4, 1, 0
	cfg.Turns, cfg.Duration, cfg.Rest, cfg.Load.Patience = 3, 6*time.Second, testneed.Patience, testneed.Patience
	res, err := Run(t.Context(), cfg, func(s Sample) { t.Log(s) })
	if err != nil { // memory use of such a short run in this process is not meaningful
		require.NotContains(t, err.Error(), "goroutines")
		require.NotContains(t, err.Error(), "descriptors")
		require.Contains(t, err.Error(), "growth")
	}
	require.Greater(t, res.Joined, 3*cfg.Load.Subscribers)
	last := res.Samples[len(res.Samples)-1]
	require.True(t, last.Rest)
	require.Zero(t, last.Clients+last.Flows+last.Rooms)
}
