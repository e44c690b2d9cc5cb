package call

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/browser"
	"github.com/meridian-sfu/meridian/bench/lab/cellular"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/bench/wan"
)

const (
	home, away = "home", "away"
	room       = "call"

	settle    = 3 * time.Second  // between the first picture of everybody and the measurement
	tooLong   = 20 * time.Second // maximum wait for a first picture before the measurement starts anyway
	publishes = time.Second      // time for publishing before the next person joins

	guestRate = 450_000 // bit rate of a generated camera, like that of browsers for 640×360
)

// Turn is the call of one contestant in one round.
type Turn struct {
	Path    string    `json:"path"`            // Config.Path
	Trace   string    `json:"trace,omitempty"` // name of Config.Network, with which Path begins
	Server  string    `json:"server"`
	Round   int       `json:"round"` // starting with 1
	Time    time.Time `json:"time"`
	Starved string    `json:"starved,omitempty"` // reason why freezes may be due to the machine instead of the contestant
	Stall   float64   `json:"page_stalled_ms"`   // maximum lateness of a browser's own timers
	Busy    float64   `json:"cpu_busy"`          // share of the machine's processors, 0 to 1
	There   int64     `json:"home_to_away_bps"`  // IP packets on the path, including lost ones
	Back    int64     `json:"away_to_home_bps"`
	Views   []View    `json:"views"`
}

// Progress is called when a new step starts. It may be nil.
type Progress func(what string)

// Bench performs the measurements. Run must not be called concurrently.
type Bench struct{ cfg Config }

// New returns a Bench without starting anything.
func New(cfg Config) (*Bench, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	return &Bench{cfg}, nil
}

// Run measures a call over one contestant. The error is that of ctx, names what is missing on this machine (wan.Available), or
// contains the last output of the program that failed. All namespaces, processes and temporary files are removed in any case.
func (b *Bench) Run(ctx context.Context, c Contestant, round int, progress Progress) (t *Turn, err error) {
	if progress == nil {
		progress = func(string) {}
	}
	link := b.cfg.link()
	st, err := stage.Up(ctx, wan.Topology{Hosts: []string{home, away}, Links: []wan.Pair{wan.Both(home, away, link)}, Seed: uint64(round)}, b.cfg.Nice) // #nosec G115 -- positive
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	r := &run{Stage: st, cfg: b.cfg, progress: progress}
	progress("servers and browsers")
	if err := r.open(c); err != nil {
		return nil, err
	}
	progress("joining")
	if err := r.join(); err != nil {
		return nil, err
	}
	t = &Turn{Path: b.cfg.Path(), Server: c.Name, Round: round, Time: time.Now().UTC().Truncate(time.Second)}
	progress("measuring")
	if err := r.measure(ctx, c, t); err != nil {
		return nil, err
	}
	if b.cfg.Screenshots != "" {
		return t, r.screenshots(b.cfg.Screenshots, fmt.Sprintf("%s-%d", c.Name, round))
	}
	return t, nil
}

// run is the state of a turn.
type run struct {
	*stage.Stage
	cfg      Config
	progress Progress
	people   []*person // those with browsers, in the order they join
	guests   []string  // those published by generators
}

// person is a participant with a browser.
type person struct {
	name    string
	browser browser.Browser[message]
	joined  int64 // time of joining, in milliseconds since 1970
}

// message is a line of web/e2e/caller.mjs.
type message struct {
	stage.Sample
	Saved      string     `json:"saved"` // file of a screenshot
	Perception perception `json:"perception"`
}

func (p *person) seen() (samples []stage.Sample) {
	for _, m := range p.browser.Messages() {
		if m.At > 0 {
			samples = append(samples, m.Sample)
		}
	}
	return samples
}

// open starts servers, browsers and generators, and waits until all are ready.
func (r *run) open(c Contestant) error {
	url := map[string]string{home: fmt.Sprintf("ws://%s:%d", HomeAddr, c.Home.Port)}
	url[away] = url[home]
	if c.Away != nil {
		url[away] = fmt.Sprintf("ws://%s:%d", AwayAddr, c.Away.Port)
	}
	for i := range r.cfg.browsers() {
		place := []string{home, away}[i%2]
		p := &person{name: fmt.Sprintf("%s-%d", place, i/2+1)}
		jwt, err := stage.Token(r.cfg.Key, r.cfg.Secret, room, p.name, true, true)
		if err != nil {
			return err
		}
		args := []string{url[place], jwt, strconv.Itoa(r.cfg.Lines), strconv.Itoa(r.cfg.People - 1)}
		if r.cfg.Network != nil {
			if args = append(args, "perceive"); c.isMeridian() && !r.cfg.PlainSDK {
				args = append(args, "helper")
			}
			if r.cfg.Network.Name == "stalls" { // Speech must be recognisable whenever a stall ends.
				args = append(args, "staccato")
			}
		}
		if err := p.browser.Start(r.Stage, place, "the browser "+p.name, r.cfg.Caller, args...); err != nil {
			return err
		}
		r.people = append(r.people, p)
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
		if err := r.Until(p.browser.Program, p.browser.Ready); err != nil {
			return err
		}
	}
	guests := r.cfg.People - len(r.people)
	if r.cfg.Network != nil {
		return r.publish(home, url[home], guests)
	}
	if err := r.publish(home, url[home], (guests+1)/2); err != nil {
		return err
	}
	return r.publish(away, url[away], guests/2)
}

// publish starts a generator for the cameras and microphones of guests, one of whom speaks.
func (r *run) publish(place, url string, guests int) error {
	if guests == 0 {
		return nil
	}
	c, name := r.cfg, place+"-guest"
	p, err := r.Start(place, "the generator "+place, append(c.Generator[:len(c.Generator):len(c.Generator)],
		"--url", url, "--key", c.Key, "--secret", c.Secret, "--room", room, "--name", name, "--publishers", strconv.Itoa(guests), "--subscribers", "0",
		"--media", "both", "--speakers", "1", "--encodings", "2", "--rate", strconv.Itoa(guestRate), "--audio-rate", "24k", "--duration", time.Hour.String()), func([]byte) {})
	if err != nil {
		return err
	}
	for i := range guests {
		r.guests = append(r.guests, fmt.Sprintf("%s-%d", name, i))
	}
	return r.Until(p, func() bool { return strings.Contains(p.Said(), "measuring") })
}

// join lets people join one after the other, and waits until they see each other.
func (r *run) join() error {
	for i, p := range r.people {
		p.joined = time.Now().UnixMilli()
		if err := p.browser.Tell("join"); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		if err := r.Until(p.browser.Program, func() bool { return len(p.seen()) > 0 }); err != nil {
			return err
		}
		if i < len(r.people)-1 {
			if err := r.Wait(publishes, p.browser.Program); err != nil {
				return err
			}
		}
	}
	for end := time.Now().Add(tooLong); time.Now().Before(end) && !r.met(); {
		if err := r.Wait(100*time.Millisecond, r.browsers()...); err != nil {
			return err
		}
	}
	return r.Wait(settle, r.browsers()...)
}

// met reports whether everybody has seen everybody else.
func (r *run) met() bool {
	for _, p := range r.people {
		samples := p.seen()
		for _, other := range r.people {
			if other != p && (len(samples) == 0 || samples[len(samples)-1].Source(other.name, "video").Decoded == 0) {
				return false
			}
		}
	}
	return true
}

func (r *run) browsers() (all []*stage.Program) {
	for _, p := range r.people {
		all = append(all, p.browser.Program)
	}
	return all
}

// measure waits for the duration of the measurement, with its outages, and evaluates it.
func (r *run) measure(ctx context.Context, c Contestant, t *Turn) (err error) {
	there, back := r.Net.Bytes(home, away), r.Net.Bytes(away, home)
	before := stage.ReadProcessors()
	from := time.Now()
	end := from.Add(r.cfg.Duration)
	lastSamples := 300 * time.Millisecond
	var ways []*direction
	if r.cfg.Network != nil {
		if ways, err = r.drive(ctx, c, from); err != nil {
			return err
		}
		t.Trace = r.cfg.Network.Name
		lastSamples += cellular.LateAfter
	}
	if r.cfg.Outage > 0 {
		for at := from.Add(r.cfg.Every / 2); at.Add(r.cfg.Outage).Before(end); at = at.Add(r.cfg.Every) {
			if err := r.Wait(time.Until(at), r.browsers()...); err != nil {
				return err
			}
			if err := r.outage(); err != nil {
				return err
			}
		}
	}
	if err := r.Wait(time.Until(end), r.browsers()...); err != nil {
		return err
	}
	to := time.Now()
	seconds := to.Sub(from).Seconds()
	t.There = int64(float64(r.Net.Bytes(home, away)-there) * 8 / seconds)
	t.Back = int64(float64(r.Net.Bytes(away, home)-back) * 8 / seconds)
	t.Busy = stage.ReadProcessors().BusySince(before)
	if err := r.Wait(lastSamples, r.browsers()...); err != nil {
		return err
	}
	var limited float64
	for _, p := range r.people {
		samples := p.seen()
		counted := stage.Window(samples, from.UnixMilli(), to.UnixMilli()+250)
		for i := 1; i < len(counted); i++ {
			t.Stall = max(t.Stall, float64(counted[i].Stall))
			limited = max(limited, counted[i].CPU-counted[0].CPU)
		}
		for _, other := range r.people {
			if other != p {
				v := judge(samples, other.name, max(p.joined, other.joined), from.UnixMilli(), to.UnixMilli())
				v.To = p.name
				t.Views = append(t.Views, v)
			}
		}
		for _, guest := range r.guests {
			v := judge(samples, guest, p.joined, from.UnixMilli(), to.UnixMilli())
			v.To, v.Delay, v.DelayP95 = p.name, nil, nil
			if !strings.HasSuffix(guest, "-0") { // only the first guest speaks
				v.Concealed = nil
			}
			t.Views = append(t.Views, v)
		}
	}
	t.Starved = starved(t.Stall, t.Busy, limited)
	if ways == nil {
		return nil
	}
	if r.judgeDrive(t, ways, from, end); r.cfg.Figures == "" {
		return nil
	}
	name := fmt.Sprintf("%s-%gs-%s-%d", strings.ReplaceAll(r.cfg.Network.Name, ":", "-"), r.cfg.Skip.Seconds(), c.Name, t.Round)
	return os.WriteFile(filepath.Join(r.cfg.Figures, name+".svg"), figure(name, ways, from, r.cfg.Duration), 0o644)
}

// outage drops all packets sent for a while. Packets in flight still arrive.
func (r *run) outage() error {
	dead := r.cfg.link()
	dead.Loss, dead.Burst = 1, 0
	if err := r.Net.SetPair(home, away, dead); err != nil {
		return err
	}
	err := r.Wait(r.cfg.Outage, r.browsers()...)
	return errors.Join(err, r.Net.SetPair(home, away, r.cfg.link()))
}

// screenshots stores a screenshot of each browser.
func (r *run) screenshots(dir, name string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	for _, p := range r.people {
		if err := p.browser.Tell(filepath.Join(dir, fmt.Sprintf("%s-%s.png", name, p.name))); err != nil {
			return err
		}
		if err := r.Until(p.browser.Program, func() bool {
			return slices.ContainsFunc(p.browser.Messages(), func(m message) bool { return m.Saved != "" })
		}); err != nil {
			return err
		}
	}
	return nil
}
