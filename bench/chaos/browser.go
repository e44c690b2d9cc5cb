package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/bench/stage"
)

const browserTimeout = time.Minute

// browser runs callers: see web/e2e/stamped.mjs. In a native run it is test/sdk/native.mjs, which takes the same commands.
type browser struct {
	program *stage.Program
	answers chan []byte
}

type command struct {
	Do      string `json:"do"`
	Caller  int    `json:"caller"`
	Hears   bool   `json:"hears,omitempty"`
	URL     string `json:"url,omitempty"`
	Token   string `json:"token,omitempty"`
	Helper  bool   `json:"helper,omitempty"`
	Restart bool   `json:"restart,omitempty"`

	Connections int `json:"connections,omitempty"` // peer connections of a native caller
}

// view is what callers know and receive.
type view struct {
	Error   string
	Detail  string
	Streams []stream
	Callers []caller
}

type stream struct {
	To, From int
	Kind     string
	Gap, Age float64 // longest time between two frames, and time since the latest
	Twice    int
	Outages  [][2]float64 // start and end of each gap over longGap, in Unix milliseconds
}

type caller struct {
	Caller int
	ID     string
	State  string
	Sees   []string // IDs
	Ended  int      // tracks that it received and lost
}

func (r *run) startBrowser(name, host string) (b *browser, err error) {
	b = &browser{answers: make(chan []byte, 1)}
	b.program, err = r.stage.Start(host, "the callers of "+name, logged(r.Logs, name, r.Browser), func(line []byte) {
		select {
		case b.answers <- bytes.Clone(line):
		default: // nobody has asked
		}
	})
	return b, err
}

// ask runs a command. It must not be called concurrently.
func (b *browser) ask(ctx context.Context, c command) (v view, err error) {
	line, err := json.Marshal(c)
	if err == nil {
		err = b.program.Tell(string(line))
	}
	if err != nil {
		return v, fmt.Errorf("the callers' program: %w: %s", err, b.program.Said())
	}
	select {
	case answer := <-b.answers:
		if err = json.Unmarshal(answer, &v); v.Error != "" {
			err = fmt.Errorf("caller %d cannot %s: %s", c.Caller, c.Do, v.Error)
		}
		return v, err
	case <-b.program.Done():
		return v, errors.Join(ctx.Err(), fmt.Errorf("the callers' program ended: %s", b.program.Said()))
	case <-time.After(browserTimeout):
		return v, fmt.Errorf("the callers' program does not %s within %v", c.Do, browserTimeout)
	}
}

// askBoth runs a command in both browsers, and joins their views.
func (r *run) askBoth(ctx context.Context, c command) (view, error) {
	home, err := r.home.ask(ctx, c)
	if err != nil {
		return view{}, err
	}
	away, err := r.away.ask(ctx, c)
	return view{Detail: home.Detail + ", " + away.Detail, Streams: append(home.Streams, away.Streams...), Callers: append(home.Callers, away.Callers...)}, err
}
