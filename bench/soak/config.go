package soak

import (
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
)

// Config configures a soak test.
type Config struct {
	Duration time.Duration // total duration; default 20 min, at least 10 s
	Every    time.Duration // interval between samples; default a fortieth of Duration
	Churn    time.Duration // interval between changes; default 500 ms, at least 10 ms
	RTT      time.Duration // of every path; default 80 ms
	Loss     float64       // maximum share lost in each direction, 0 to 0.5; default 0.03
	Rate     int64         // published by each node in bits per second, 100 kbit/s to 50 Mbit/s; default 2 Mbit/s
	Seed     uint64        // seed of losses and churn; default 1
}

// DefaultConfig returns a soak test of twenty minutes.
func DefaultConfig() Config {
	return Config{
		Duration: 20 * time.Minute, Churn: 500 * time.Millisecond, RTT: 80 * time.Millisecond, Loss: 0.03, Rate: 2e6, Seed: 1,
	}
}

// Validate returns every problem of the configuration, joined.
func (c Config) Validate() error {
	check := problems.List{Prefix: "soak: "}
	check.Require(c.Duration >= 10*time.Second, "duration is %s, must be at least 10s", c.Duration)
	check.Require(c.Every >= 0 && c.Every <= c.Duration/6, "every is %s, must be at most a sixth of the duration", c.Every)
	check.Require(c.Churn >= 10*time.Millisecond, "churn is %s, must be at least 10ms", c.Churn)
	check.Require(c.RTT >= 0 && c.RTT <= 2*time.Second, "rtt is %s, must be up to 2s", c.RTT)
	check.Require(c.Loss >= 0 && c.Loss <= 0.5, "loss is %v, must be 0 to 0.5", c.Loss)
	check.Require(c.Rate >= 1e5 && c.Rate <= 50e6, "rate is %d, must be 100k to 50M", c.Rate)
	return check.Err()
}

func (c Config) every() time.Duration {
	if c.Every > 0 {
		return c.Every
	}
	return c.Duration / 40
}
