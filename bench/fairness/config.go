package fairness

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/trunk"
)

// Controls are the congestion controls that a Config may choose for TCP. The kernel must have them.
var Controls = []string{"cubic", "reno", "bbr"}

// Config describes the bottleneck and the traffic that shares it.
type Config struct {
	MediaNode []string // program and arguments of a process that calls trunk.Node; no default
	TCPNode   []string // program and arguments of a process that calls Node; no default

	RTT      time.Duration // round trip without queues, 0 to 2 s; default 40 ms
	Rate     int64         // of the bottleneck, bits per second of IP packets, 1 to 200 Mbit/s; default 20 Mbit/s
	Queue    time.Duration // longest queueing delay at the bottleneck, 5 ms to 2 s; default 100 ms
	Loss     float64       // share of packets that the path loses in each direction, besides the queue, 0 to 0.5; default 0
	Offered  int64         // bits per second of RTP; default 20 Mbit/s
	Control  string        // congestion control of TCP; default cubic
	Flows    int           // TCP connections, 1 to 64; default 1
	Duration time.Duration // of each of the two phases in which media and TCP compete, 500 ms to 1 h; default 30 s
	Cold     bool          // the link connects only after TCP has filled the queue
	Seed     uint64        // of the traffic; default 1
	Nice     int           // scheduling priority of the measured processes, -20 (first) to 19; default 0
}

// DefaultConfig returns the defaults given at each field.
func DefaultConfig() Config {
	return Config{
		RTT: 40 * time.Millisecond, Rate: 20e6, Queue: 100 * time.Millisecond, Offered: 20e6, Control: "cubic", Flows: 1,
		Duration: 30 * time.Second, Seed: 1,
	}
}

// Validate returns all problems of c, joined.
func (c Config) Validate() error {
	check := problems.List{Prefix: "fairness: "}
	check.Require(len(c.MediaNode) > 0 && len(c.TCPNode) > 0, "no commands for node processes")
	check.Require(c.RTT >= 0 && c.RTT <= 2*time.Second, "rtt is %v, must be 0 to 2s", c.RTT)
	check.Require(c.Rate >= 1e6 && c.Rate <= 200e6, "rate is %d, must be 1M to 200M", c.Rate)
	check.Require(c.Queue >= 5*time.Millisecond && c.Queue <= 2*time.Second, "queue is %v, must be 5ms to 2s", c.Queue)
	check.Require(c.Loss >= 0 && c.Loss <= 0.5, "loss is %v, must be 0 to 50%%", c.Loss)
	check.Require(c.Offered >= trunk.LowestRate && c.Offered <= trunk.MaxRate, "offered is %d, must be 50k to 200M", c.Offered)
	check.Require(slices.Contains(Controls, c.Control), "tcp is %q, must be one of %v", c.Control, Controls)
	check.Require(c.Flows >= 1 && c.Flows <= 64, "flows is %d, must be 1 to 64", c.Flows)
	check.Require(c.Duration >= 500*time.Millisecond && c.Duration <= time.Hour, "duration is %v, must be 500ms to 1h", c.Duration)
	check.Require(c.Nice >= -20 && c.Nice <= 19, "nice is %d, must be -20 to 19", c.Nice)
	return check.Err()
}

// Takes estimates how long a run takes.
func (c Config) Takes() time.Duration { return c.schedule().end + 4*time.Second }

func (c Config) link() testnet.Link {
	return testnet.Link{Delay: c.RTT / 2, Loss: c.Loss, Rate: c.Rate, Queue: c.Queue}
}

// Phases of a run.
const (
	TCPFirst   = "TCP alone"
	MediaJoins = "media joins"
	BesideTCP  = "beside TCP"
	MediaAlone = "media alone"
	TCPJoins   = "TCP joins"
	BesideLink = "beside media"
	TCPLast    = "TCP alone again"
)

// Lengths of phases that do not last Config.Duration.
const (
	maxAlone  = 10 * time.Second
	maxSettle = 5 * time.Second // after media or TCP starts or stops
)

// schedule is the schedule of a run, relative to its start.
type schedule struct {
	mediaFrom, mediaTo time.Duration
	tcp                [2]trunk.Window // TCP sends twice, each time with new connections
	names              []string
	windows            []trunk.Window // parallel to names
	end                time.Duration
}

func (c Config) schedule() schedule {
	alone, settle := min(maxAlone, c.Duration/2), min(maxSettle, c.Duration/3)
	joined := alone + c.Duration // TCP stops
	again := joined + alone      // TCP starts again
	last := again + c.Duration
	end := last + alone
	w := func(from, to time.Duration) trunk.Window { return trunk.Window{From: from, To: to} }
	return schedule{
		mediaFrom: alone, mediaTo: last, end: end,
		tcp:   [2]trunk.Window{w(0, joined), w(again, end)},
		names: []string{TCPFirst, MediaJoins, BesideTCP, MediaAlone, TCPJoins, BesideLink, TCPLast},
		windows: []trunk.Window{
			w(alone/2, alone), w(alone, alone+settle), w(alone+settle, joined), w(joined+alone/2, again),
			w(again, again+settle), w(again+settle, last), w(last+alone/2, end),
		},
	}
}
