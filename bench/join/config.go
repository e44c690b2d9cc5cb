package join

import (
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
	"github.com/meridian-sfu/meridian/bench/stage"
)

// HomeAddr and AwayAddr are the addresses of the servers. Each place has its own network namespace, so all ports are free.
const (
	HomeAddr = "10.77.0.1"
	AwayAddr = "10.77.0.2"
)

// Config configures the meetings.
type Config struct {
	// Joiner is the command that runs a person's browser. The URL of the server and the heights of camera and screen are appended. No default.
	Joiner []string
	// Key and Secret are an API key of the servers. No default.
	Key, Secret string

	People   int           // 2 or 3; default 2
	Meetings int           // measured meetings per turn; default 10
	RTT      time.Duration // to the region of the last person; 0: all are in the same region; default 0
	Lines    int           // height of the camera pictures, 180 to 720; default 360
	Screen   int           // height of the screen that the first person shares, up to 1080; 0: none; default 0
	Stay     time.Duration // time that people see each other before the last person leaves or publishes; default 500 ms
	Nice     int           // scheduling priority of all processes, -20 (first) to 19; default 0
}

// DefaultConfig returns the defaults named at each field.
func DefaultConfig() Config {
	return Config{People: 2, Meetings: 10, Lines: 360, Stay: 500 * time.Millisecond}
}

// Validate returns all problems of c, joined.
func (c Config) Validate() error {
	check := problems.List{Prefix: "join: "}
	check.Require(len(c.Joiner) > 0, "no command for browsers")
	check.Require(c.Key != "" && c.Secret != "", "API key or secret is missing")
	check.Require(c.People == 2 || c.People == 3, "people is %d, must be 2 or 3", c.People)
	check.Require(c.Meetings >= 1, "meetings is %d, must be at least 1", c.Meetings)
	check.Require(c.RTT >= 0 && c.RTT <= 2*time.Second, "rtt is %v, must be 0 to 2s", c.RTT)
	check.Require(c.Lines >= 180 && c.Lines <= 720 && c.Lines%90 == 0, "lines is %d, must be 180, 360, 540 or 720", c.Lines)
	check.Require(c.Screen >= 0 && c.Screen <= 1080 && c.Screen%90 == 0, "screen is %d, must be 0, or a multiple of 90 up to 1080", c.Screen)
	check.Require(c.Stay >= 0 && c.Stay <= time.Minute, "stay is %v, must be 0 to 1m", c.Stay)
	check.Require(c.Nice >= -20 && c.Nice <= 19, "nice is %d, must be -20 to 19", c.Nice)
	return check.Err()
}

// Contestant is a service that carries the meetings.
type Contestant struct {
	Name string
	Home stage.Server
	Away *stage.Server // nil: everybody uses Home
}
