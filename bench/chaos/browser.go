package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/browser"
)

const browserTimeout = time.Minute

// driver runs callers: see web/e2e/stamped.mjs. In a native run it is test/sdk/native.mjs, which takes the same commands.
type driver struct {
	browser browser.Browser[json.RawMessage]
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

func (r *run) startBrowser(name, host string) (b *driver, err error) {
	b = new(driver)
	return b, b.browser.Start(r.stage, host, "the callers of "+name, logged(r.Logs, name, r.Browser))
}

// ask runs a command. It must not be called concurrently.
func (b *driver) ask(ctx context.Context, c command) (v view, err error) {
	reply, err := b.browser.Ask(c, browserTimeout)
	if err != nil {
		return v, errors.Join(ctx.Err(), fmt.Errorf("the callers do not %s: %w", c.Do, err))
	}
	if err = json.Unmarshal(reply, &v); v.Error != "" {
		err = fmt.Errorf("caller %d cannot %s: %s", c.Caller, c.Do, v.Error)
	}
	return v, err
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
