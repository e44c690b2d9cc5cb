package scenes

import (
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// Config describes a call and one person's path to it.
type Config struct {
	// Generator is the command that publishes. Arguments such as "--url URL --room ROOM --publishers N" are appended. Required.
	Generator []string
	// Viewer is the command that runs the browser. The server's URL and a token are appended. Required.
	Viewer []string
	// Key and Secret are an API key of the servers. Required.
	Key, Secret string

	Publishers int           // number of cameras and microphones in the room, 1 to 25; the first participant speaks; default 9
	VideoRate  int64         // of a camera's highest encoding; each lower one has a quarter; default 2 Mbit/s
	AudioRate  int64         // of a speaking participant; default 24 kbit/s
	RTT        time.Duration // round-trip time without queues; default 50 ms
	Queue      time.Duration // maximum wait at the narrow path; default 300 ms
	Steps      []Step        // changes of the path; default DefaultSteps
	Nice       int           // scheduling priority of all processes, -20 (first) to 19; default 0
}

// Step is a period with a constant rate.
type Step struct {
	Name     string
	Rate     int64 // bits per second of IP packets in each direction
	Duration time.Duration
	Want     Want
}

// Want lists the requirements of a step. Zero values require nothing.
type Want struct {
	Freeze    time.Duration // maximum freeze of any picture, after Settle
	Concealed float64       // maximum share of concealed audio of the speaker, after Settle
	Use       float64       // minimum share of the path used for video, after Settle
	Stable    time.Duration // time after which there is no freeze longer than maxFreeze, and audio is complete
	AudioOnly time.Duration // time after which there is no video, and audio is complete
	Video     time.Duration // time until the speaker is visible again
}

// Settle is the time a call gets to adapt its rate.
const Settle = 3 * time.Second

// maxFreeze and maxConcealed are the limits up to which video and audio count as undisturbed.
const (
	maxFreeze    = 500 * time.Millisecond
	maxConcealed = 0.01
)

// DefaultSteps goes from 1.5 Mbit/s down to a rate that only suffices for audio, and back.
func DefaultSteps() []Step {
	return []Step{
		{"1.5 Mbit/s", 1_500_000, 25 * time.Second, Want{Freeze: maxFreeze, Concealed: maxConcealed, Use: 0.8}},
		{"400 kbit/s", 400_000, 20 * time.Second, Want{Stable: 3 * time.Second}},
		{"60 kbit/s", 60_000, 15 * time.Second, Want{AudioOnly: 3 * time.Second}},
		{"back to 1.5 Mbit/s", 1_500_000, 20 * time.Second, Want{Video: 5 * time.Second}},
	}
}

// DefaultConfig returns the defaults documented at each field.
func DefaultConfig() Config {
	return Config{
		Publishers: 9, VideoRate: 2_000_000, AudioRate: 24_000, RTT: 50 * time.Millisecond, Queue: 300 * time.Millisecond, Steps: DefaultSteps(),
	}
}

// Validate returns all problems of c, joined.
func (c Config) Validate() error {
	check := problems.List{Prefix: "scenes: "}
	check.Require(len(c.Generator) > 0 && len(c.Viewer) > 0, "no commands for generator and viewer")
	check.Require(c.Key != "" && c.Secret != "", "API key or secret is missing")
	check.Require(c.Publishers >= 1 && c.Publishers <= 25, "publishers is %d, must be 1 to 25", c.Publishers)
	check.Require(c.RTT >= 0 && c.RTT <= 2*time.Second, "rtt is %v, must be 0 to 2s", c.RTT)
	check.Require(c.Queue >= 20*time.Millisecond && c.Queue <= 5*time.Second, "queue is %v, must be 20ms to 5s", c.Queue)
	check.Require(c.Nice >= -20 && c.Nice <= 19, "nice is %d, must be -20 to 19", c.Nice)
	check.Require(len(c.Steps) > 0, "no steps")
	for _, s := range c.Steps {
		check.Require(s.Rate >= 20_000, "step %q: rate is %d, must be at least 20k", s.Name, s.Rate)
		check.Require(s.Duration > Settle, "step %q: duration is %v, must be more than %v", s.Name, s.Duration, Settle)
	}
	return check.Err()
}

// Takes returns the approximate duration of a run.
func (c Config) Takes() time.Duration {
	all := 15 * time.Second // until everybody has joined
	for _, s := range c.Steps {
		all += s.Duration
	}
	return all
}

func (c Config) link(s Step) testnet.Link {
	return testnet.Link{Delay: c.RTT / 2, Rate: s.Rate, Queue: c.Queue}
}
