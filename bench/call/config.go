package call

import (
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
	"github.com/meridian-sfu/meridian/bench/lab/cellular"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/stage"
)

// HomeAddr and AwayAddr are the addresses of the servers. Each place has its own network, so any port is free.
const (
	HomeAddr = "10.77.0.1"
	AwayAddr = "10.77.0.2"
)

// Config describes a call between two places, and the path between them.
type Config struct {
	// Caller is the command that runs a person's browser. The server's URL, a token, the height of the camera picture and the
	// number of other people are appended. Required.
	Caller []string
	// Generator is the command that publishes for people without a browser. Arguments such as "--url URL --publishers N" are
	// appended. Required for more than three people.
	Generator []string
	// Key and Secret are an API key of the servers. Required.
	Key, Secret string

	Access   bool          // the path is the access link of one person instead of a path between two regions; only used by Path; default false
	People   int           // number of people, half of them in the other place, 2 to 9; up to three have browsers, with more people only the first two; default 2
	Lines    int           // height of the camera pictures, 180 to 720; default 360
	RTT      time.Duration // round-trip time of the path; default 150 ms
	Loss     float64       // share of packets lost in each direction, 0 to 0.5; default 0
	Burst    float64       // mean number of consecutive lost packets; up to 1 losses are independent; default 0
	Rate     int64         // capacity in each direction, bits per second of IP packets; 0 means unlimited; default 0
	Queue    time.Duration // maximum wait for Rate; default 300 ms
	Outage   time.Duration // length of repeated outages; 0 means none; default 0
	Every    time.Duration // time between the starts of outages; default 10 s
	Duration time.Duration // length of the measurement, at least 5 s; default 20 s

	// Network is played on the path during the measurement, from Skip on. Only one person, the phone, is then in the other place.
	Network  *cellular.Network
	Skip     time.Duration
	PlainSDK bool   // on a Network, Meridian's clients do without its library
	Figures  string // folder for a plot of each turn on a Network; "" means none

	Screenshots string // folder for a screenshot of each browser at the end of each round; "" means none
	Nice        int    // scheduling priority of all processes, -20 (first) to 19; default 0
}

// DefaultConfig returns the defaults documented at each field.
func DefaultConfig() Config {
	return Config{
		People: 2, Lines: 360, RTT: 150 * time.Millisecond, Queue: 300 * time.Millisecond, Every: 10 * time.Second, Duration: 20 * time.Second,
	}
}

// Validate returns all problems of c, joined.
func (c Config) Validate() error {
	check := problems.List{Prefix: "call: "}
	check.Require(len(c.Caller) > 0, "no command for browsers")
	check.Require(len(c.Generator) > 0 || c.People <= withBrowsers, "no command for the generator")
	check.Require(c.Key != "" && c.Secret != "", "API key or secret is missing")
	check.Require(c.People >= 2 && c.People <= 9, "people is %d, must be 2 to 9", c.People)
	check.Require(c.Lines >= 180 && c.Lines <= 720 && c.Lines%90 == 0, "lines is %d, must be 180, 360, 540 or 720", c.Lines)
	check.Require(c.RTT >= 0 && c.RTT <= 2*time.Second, "rtt is %v, must be 0 to 2s", c.RTT)
	check.Require(c.Loss >= 0 && c.Loss <= 0.5, "loss is %g, must be 0 to 0.5", c.Loss)
	check.Require(c.Burst >= 0 && c.Burst <= 100, "burst is %g, must be 0 to 100", c.Burst)
	check.Require(c.Rate == 0 || c.Rate >= 50_000, "rate is %d, must be at least 50k, or 0", c.Rate)
	check.Require(c.Queue >= 20*time.Millisecond && c.Queue <= 5*time.Second, "queue is %v, must be 20ms to 5s", c.Queue)
	check.Require(c.Outage >= 0 && c.Every >= 2*c.Outage && c.Every >= time.Second, "an outage of %v every %v: must take at most half of the time, and start at most once a second", c.Outage, c.Every)
	check.Require(c.Duration >= 5*time.Second, "duration is %v, must be at least 5s", c.Duration)
	check.Require(c.Nice >= -20 && c.Nice <= 19, "nice is %d, must be -20 to 19", c.Nice)
	check.Require(c.Network == nil || c.Rate == 0 && c.Outage == 0, "a trace has its own rate and outages")
	check.Require(c.Skip >= 0, "skip is %v, must not be negative", c.Skip)
	return check.Err()
}

// Path describes the path between the two places and the number of people briefly.
func (c Config) Path() string {
	text := "WAN"
	if c.Access {
		text = "access"
	}
	if c.Network != nil {
		text = fmt.Sprintf("%s, %g to %g s,", c.Network.Name, c.Skip.Seconds(), (c.Skip + c.Duration).Seconds())
	}
	if c.PlainSDK {
		text += " plain SDK,"
	}
	text += fmt.Sprintf(" %v", c.RTT)
	switch {
	case c.Loss > 0 && c.Burst > 1:
		text += fmt.Sprintf(", %.3g %% lost in bursts of %g", 100*c.Loss, c.Burst)
	case c.Loss > 0:
		text += fmt.Sprintf(", %.3g %% lost", 100*c.Loss)
	}
	if c.Rate > 0 {
		text += fmt.Sprintf(", %.3g Mbit/s", float64(c.Rate)/1e6)
	}
	if c.Outage > 0 {
		text += fmt.Sprintf(", away for %v every %v", c.Outage, c.Every)
	}
	if c.People > 2 {
		text += fmt.Sprintf(", %d participants", c.People)
	}
	return text
}

// Contestant is a service that is measured.
type Contestant struct {
	Name string
	Home stage.Server
	Away *stage.Server // if nil, people in the other place use Home
}

func (c Contestant) isMeridian() bool { return c.Home.Name == "meridian" }

func (c Config) link() testnet.Link {
	return testnet.Link{Delay: c.RTT / 2, Loss: c.Loss, Burst: c.Burst, Rate: c.Rate, Queue: c.Queue}
}

// withBrowsers is the maximum number of people who all have browsers. With more people only moreBrowsers have one, because a
// machine with two processors must decode what all of them see.
const (
	withBrowsers = 3
	moreBrowsers = 2
)

func (c Config) browsers() int {
	if c.Network != nil { // two at home, to show what the phone does to others
		return min(c.People, withBrowsers)
	}
	if c.People > withBrowsers {
		return moreBrowsers
	}
	return c.People
}
