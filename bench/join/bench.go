package join

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/browser"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/bench/wan"
)

const (
	home, away = "home", "away"

	tooLong = 15 * time.Second       // maximum wait for a first picture; the meeting then continues without it
	between = 300 * time.Millisecond // pause after a person has left
	forgot  = 4 * time.Second        // additional pause after the only person of a region has left: nodes keep receiving a source for 3 s (mesh.linger)
	rest    = time.Second            // before the first meeting, to measure what other programs use
	maxBusy = 0.15                   // share of the processors that other programs may use then
)

// Turn holds the meetings of one contestant in one round.
type Turn struct {
	Server  string        `json:"server"`
	Round   int           `json:"round"` // from 1
	Time    time.Time     `json:"time"`
	People  int           `json:"people"`
	RTT     time.Duration `json:"rtt_ns"`
	Lines   int           `json:"lines"`
	Screen  int           `json:"screen_lines"`
	Busy    float64       `json:"cpu_busy"`          // share of the machine's processors that other programs used before the first meeting, 0 to 1
	Starved string        `json:"starved,omitempty"` // why the machine and not the contestant may be the cause of delays
	Views   []View        `json:"views"`
}

// Progress is called with each step that begins. It may be nil.
type Progress func(what string)

// Bench runs the meetings. Run must not be called concurrently.
type Bench struct{ cfg Config }

// New returns a bench. Nothing is started.
func New(cfg Config) (*Bench, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	return &Bench{cfg}, nil
}

// Run lets people meet over one contestant. The error is that of ctx, or says what this machine lacks (wan.Available), or names the program that failed,
// with its last output. Run always removes its namespaces, processes and files.
func (b *Bench) Run(ctx context.Context, c Contestant, round int, progress Progress) (t *Turn, err error) {
	if progress == nil {
		progress = func(string) {}
	}
	path := testnet.Link{Delay: b.cfg.RTT / 2}
	st, err := stage.Up(ctx, wan.Topology{Hosts: []string{home, away}, Links: []wan.Pair{wan.Both(home, away, path)}}, b.cfg.Nice)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	r := &run{Stage: st, cfg: b.cfg}
	progress("servers and browsers")
	if err := r.open(c); err != nil {
		return nil, err
	}
	t = &Turn{Server: c.Name, Round: round, Time: time.Now().UTC().Truncate(time.Second), People: b.cfg.People, RTT: b.cfg.RTT, Lines: b.cfg.Lines, Screen: b.cfg.Screen}
	before := stage.ReadProcessors()
	if err := r.pause(rest); err != nil {
		return nil, err
	}
	if t.Busy = stage.ReadProcessors().BusySince(before); t.Busy > maxBusy {
		t.Starved = fmt.Sprintf("other processes used %.0f %% of the CPU", 100*t.Busy)
	}
	for meeting := range 1 + b.cfg.Meetings {
		progress(fmt.Sprintf("meeting %d of %d", meeting, b.cfg.Meetings))
		views, err := r.meet(fmt.Sprintf("meeting-%d", meeting))
		if err != nil {
			return nil, err
		}
		if meeting > 0 {
			t.Views = append(t.Views, views...)
		}
	}
	return t, nil
}

// run is one turn.
type run struct {
	*stage.Stage
	cfg    Config
	people []*person // in the order they join
}

// person is a browser and the events that it has reported.
type person struct {
	name, place string
	shares      bool // a screen
	browser     browser.Browser[event]
}

// event is a line of output of web/e2e/joiner.mjs.
type event struct {
	Event  string `json:"event"`
	At     int64  `json:"at"` // milliseconds since 1970
	Who    string `json:"who"`
	Source string `json:"source"`
}

// when returns the time of the first event with this name, person and source, and false if there was none.
func (p *person) when(what, who, source string) (at int64, ok bool) {
	events := p.browser.Messages()
	i := slices.IndexFunc(events, func(e event) bool { return e.Event == what && e.Who == who && e.Source == source })
	if i < 0 {
		return 0, false
	}
	return events[i].At, true
}

func (p *person) has(what string) func() bool {
	return func() bool {
		_, ok := p.when(what, "", "")
		return ok
	}
}

// open starts servers and browsers, and waits until the browsers are ready.
func (r *run) open(c Contestant) error {
	url := map[string]string{home: fmt.Sprintf("ws://%s:%d", HomeAddr, c.Home.Port)}
	url[away] = url[home]
	if c.Away != nil {
		url[away] = fmt.Sprintf("ws://%s:%d", AwayAddr, c.Away.Port)
	}
	names := []string{"ada", "bob", "carl"}
	for i := range r.cfg.People {
		r.people = append(r.people, &person{name: names[i], place: home, shares: i == 0 && r.cfg.Screen > 0})
	}
	if r.cfg.RTT > 0 {
		r.people[r.cfg.People-1].place = away
	}
	for _, p := range r.people {
		args := []string{url[p.place], strconv.Itoa(r.cfg.Lines)}
		if p.shares {
			args = append(args, strconv.Itoa(r.cfg.Screen))
		}
		if err := p.browser.Start(r.Stage, p.place, "the browser of "+p.name, r.cfg.Joiner, args...); err != nil {
			return err
		}
	}
	if err := r.Serve(home, c.Home); err != nil {
		return err
	}
	if c.Away != nil {
		if err := r.Serve(away, *c.Away); err != nil {
			return err
		}
	}
	for _, p := range r.people {
		if err := r.Until(p.browser.Program, p.has("ready")); err != nil {
			return err
		}
	}
	return nil
}

// meet lets all join together. Then the last person leaves, joins again late, and publishes.
func (r *run) meet(room string) (views []View, err error) {
	others, last := r.people[:len(r.people)-1], r.people[len(r.people)-1]
	add := func(situation string, from, to []*person, since string) {
		for _, f := range from {
			for _, t := range to {
				for _, source := range f.pictures() {
					if f != t {
						views = append(views, viewOf(situation, f, t, since, source))
					}
				}
			}
		}
	}
	for _, p := range r.people {
		p.browser.Clear()
		if err := r.join(p, room, " publish"); err != nil {
			return nil, err
		}
	}
	if err := r.untilSeen(r.people, r.people); err != nil {
		return nil, err
	}
	add(Together, r.people, r.people, "connecting")
	if err := r.pause(r.cfg.Stay); err != nil {
		return nil, err
	}
	if err := r.leave(last); err != nil {
		return nil, err
	}
	if r.cfg.RTT > 0 {
		if err := r.pause(forgot); err != nil {
			return nil, err
		}
	}
	for _, p := range r.people {
		p.browser.Clear()
	}
	if err := r.join(last, room, ""); err != nil {
		return nil, err
	}
	if err := r.untilSeen(others, []*person{last}); err != nil {
		return nil, err
	}
	add(Late, others, []*person{last}, "connecting")
	if err := r.pause(r.cfg.Stay); err != nil {
		return nil, err
	}
	if err := last.browser.Tell("publish"); err != nil {
		return nil, err
	}
	if err := r.untilSeen([]*person{last}, others); err != nil {
		return nil, err
	}
	add(Newcomer, []*person{last}, others, "publishing")
	return views, r.leave(r.people...)
}

// leave lets people leave, and waits a moment until the others have noticed.
func (r *run) leave(people ...*person) error {
	for _, p := range people {
		if err := p.browser.Tell("leave"); err != nil {
			return err
		}
	}
	for _, p := range people {
		if err := r.Until(p.browser.Program, p.has("left")); err != nil {
			return err
		}
	}
	return r.pause(between)
}

func (r *run) join(p *person, room, publish string) error {
	token, err := stage.Token(r.cfg.Key, r.cfg.Secret, room, p.name, true, true)
	if err != nil {
		return err
	}
	return p.browser.Tell("join " + token + publish)
}

// untilSeen waits until the people in to see all pictures of the people in from, for tooLong at most.
func (r *run) untilSeen(from, to []*person) error {
	seen := func() bool {
		for _, p := range to {
			for _, other := range from {
				for _, source := range other.pictures() {
					if _, ok := p.when("picture", other.name, source); !ok && other != p {
						return false
					}
				}
			}
		}
		return true
	}
	for end := time.Now().Add(tooLong); !seen() && time.Now().Before(end); {
		if err := r.pause(20 * time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// pause waits for d, or until a browser ends.
func (r *run) pause(d time.Duration) error {
	var browsers []*stage.Program
	for _, p := range r.people {
		browsers = append(browsers, p.browser.Program)
	}
	return r.Wait(d, browsers...)
}
