package churn

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/stats"
)

// Sample holds the resources used by all nodes at one moment.
type Sample struct {
	At         float64 `json:"at_s"`
	Rest       bool    `json:"rest"` // there are no clients
	Goroutines float64 `json:"goroutines"`
	Files      float64 `json:"descriptors"`
	Heap       float64 `json:"heap_bytes"`
	RSS        float64 `json:"rss_bytes"`
	Clients    float64 `json:"clients"` // signalling connections and peer connections
	Flows      float64 `json:"flows"`
	Rooms      float64 `json:"rooms"`
}

// String formats the sample as a line of a table.
func (s Sample) String() string {
	what := "load"
	if s.Rest {
		what = "rest"
	}
	return fmt.Sprintf("%7s  %s  %5.0f goroutines  %4.0f descriptors  heap %6.1f MiB  rss %6.1f MiB  %4.0f clients  %4.0f flows  %3.0f rooms",
		time.Duration(s.At*float64(time.Second)).Round(time.Second), what, s.Goroutines, s.Files, s.Heap/(1<<20), s.RSS/(1<<20), s.Clients, s.Flows, s.Rooms)
}

// gauges maps metrics to the fields that sum them up.
var gauges = map[string]func(*Sample) *float64{
	"go_goroutines":                 func(s *Sample) *float64 { return &s.Goroutines },
	"go_memstats_next_gc_bytes":     func(s *Sample) *float64 { return &s.Heap },
	"process_open_fds":              func(s *Sample) *float64 { return &s.Files },
	"process_resident_memory_bytes": func(s *Sample) *float64 { return &s.RSS },
	"meridian_signal_connections":   func(s *Sample) *float64 { return &s.Clients },
	"meridian_sfm_endpoints":        func(s *Sample) *float64 { return &s.Clients },
	"meridian_cascade_flows_open":   func(s *Sample) *float64 { return &s.Flows },
	"meridian_directory_rooms":      func(s *Sample) *float64 { return &s.Rooms },
}

// takeSample returns the sum over all nodes.
func takeSample(ctx context.Context, urls []string) (s Sample, err error) {
	for _, url := range urls {
		if err := s.add(ctx, url); err != nil {
			return s, err
		}
	}
	return s, nil
}

func (s *Sample) add(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	metrics, err := apiclient.Scrape(ctx, url)
	if err != nil {
		return fmt.Errorf("churn: %w", err)
	}
	for name, field := range gauges {
		value, err := metrics.Sum(name)
		if optional := name == "meridian_cascade_flows_open"; err != nil && (!optional || !errors.Is(err, apiclient.ErrNoMetric)) { // a single node has no links
			return fmt.Errorf("churn: %w", err)
		}
		*field(s) += value
	}
	return nil
}

// Result holds all samples, the oldest first.
type Result struct {
	Changes int      `json:"changes"` // approximate number of changes
	Joined  int      `json:"joined"`
	Failed  int      `json:"failed"`
	Samples []Sample `json:"samples"`
}

// Growth compares the medians of the earlier and the later half of the rests, without the first one, and returns what has
// increased. Anything left behind by a client adds up over thousands of departures; the tolerance is for memory kept in pools.
func (r Result) Growth() (grown []string) {
	var rests []Sample
	for _, s := range r.Samples {
		if s.Rest {
			rests = append(rests, s)
		}
	}
	if len(rests) < 3 {
		return nil
	}
	rests = rests[1:]
	half := len(rests) / 2
	early, late := rests[:half], rests[len(rests)-half:]
	for _, q := range []struct {
		name        string
		of          func(*Sample) float64
		share, plus float64
	}{
		{"goroutines", func(s *Sample) float64 { return s.Goroutines }, 0, 10},
		{"descriptors", func(s *Sample) float64 { return s.Files }, 0, 4},
		{"heap", func(s *Sample) float64 { return s.Heap }, 0.2, 16 << 20},
		{"resident memory", func(s *Sample) float64 { return s.RSS }, 0.2, 32 << 20},
	} {
		if a, b := median(early, q.of), median(late, q.of); b > a*(1+q.share)+q.plus {
			grown = append(grown, fmt.Sprintf("%s from %.0f to %.0f", q.name, a, b))
		}
	}
	return grown
}

func median(samples []Sample, of func(*Sample) float64) float64 {
	return stats.QuantileOf(samples, func(s Sample) float64 { return of(&s) }, 0.5)
}
