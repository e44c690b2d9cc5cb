package churn

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// Config describes the load and the nodes.
type Config struct {
	Load    load.Scenario // one turn; its Duration is derived from Turns
	Metrics []string      // metrics URLs of all nodes; required
	Turns   int           // number of turns of load and rest; at least 3 for a verdict; default 6
	// Duration is the total time under load, without the rests. Default 5 min.
	Duration time.Duration
	// Rest is the maximum time nodes may take to remove all clients; longer than their departure timeout. Default 1 min.
	Rest time.Duration
}

// DefaultConfig returns five minutes with 20 changes a second among 24 subscribers and 9 publishers in three rooms.
func DefaultConfig() Config {
	sc := load.DefaultScenario()
	sc.Rooms, sc.Publishers, sc.Subscribers, sc.Media, sc.VideoRate, sc.Encodings, sc.Churn = 3, 9, 24, "both", 300_000, 2, 20
	return Config{Load: sc, Turns: 6, Duration: 5 * time.Minute, Rest: time.Minute}
}

// Validate returns all problems of c, joined.
func (c Config) Validate() error {
	check := problems.List{Prefix: "churn: "}
	check.Require(len(c.Metrics) > 0, "no metrics URL")
	check.Require(c.Turns >= 1, "turns is %d, must be at least 1", c.Turns)
	check.Require(c.Turns < 1 || c.Duration >= time.Duration(c.Turns)*time.Second, "duration is %v, must be at least a second per turn", c.Duration)
	check.Require(c.Rest > 0, "rest is %v, must be positive", c.Rest)
	return errors.Join(check.Err(), c.Load.Validate())
}

const sampleEvery = 10 * time.Second

// Run runs all turns and calls progress with each sample. Its error is that of ctx or of the load, or describes what was left after
// a rest or what grew. The result contains everything measured so far.
func Run(ctx context.Context, c Config, progress func(Sample)) (res Result, err error) {
	if err := c.Validate(); err != nil {
		return res, err
	}
	start := time.Now()
	note := func(s Sample) {
		s.At = time.Since(start).Seconds()
		res.Samples = append(res.Samples, s)
		progress(s)
	}
	sc := c.Load
	sc.Duration = c.Duration / time.Duration(c.Turns)
	for range c.Turns {
		stop := watch(ctx, c.Metrics, note)
		r, err := load.Run(ctx, sc, nil)
		stop()
		res.Joined += r.SubscribersConnected
		res.Failed += r.SubscribersFailed
		res.Changes += int(sc.Churn * r.Duration)
		if err != nil {
			return res, err
		}
		s, err := rest(ctx, c)
		if err != nil {
			return res, err
		}
		note(s)
		if !s.Rest {
			return res, fmt.Errorf("churn: %v after everybody left, there are still %.0f clients, %.0f flows and %.0f rooms", c.Rest, s.Clients, s.Flows, s.Rooms)
		}
	}
	var errs []error
	for _, g := range res.Growth() {
		errs = append(errs, fmt.Errorf("churn: growth of %s", g))
	}
	return res, errors.Join(errs...)
}

// watch takes samples until stop is called.
func watch(ctx context.Context, urls []string, note func(Sample)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for wait.For(ctx, sampleEvery) {
			if s, err := takeSample(ctx, urls); err == nil { // a dead node is noticed in the next rest
				note(s)
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// restSamples is the number of samples at rest, to ignore the nodes' periodic work.
const restSamples = 5

// rest waits until all clients are gone, at most for Rest, and returns the lowest sample after that.
func rest(ctx context.Context, c Config) (Sample, error) {
	var calmest Sample
	deadline := time.Now().Add(c.Rest)
	for looks := 0; looks < restSamples; {
		if !wait.For(ctx, time.Second) {
			return calmest, ctx.Err()
		}
		s, err := takeSample(ctx, c.Metrics)
		if err != nil {
			return calmest, err
		}
		if s.Clients+s.Flows+s.Rooms > 0 {
			if time.Now().After(deadline) {
				return s, nil
			}
			looks = 0
			continue
		}
		if looks == 0 || s.Goroutines < calmest.Goroutines {
			calmest = s
		}
		looks++
	}
	calmest.Rest = true
	return calmest, nil
}
