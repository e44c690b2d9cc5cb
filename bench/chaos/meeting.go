package chaos

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/bench/wan"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	meetingRoom = "verdicts"
	officeHost  = "office"

	accessDelay  = 10 * time.Millisecond // between a caller and any node
	recoverFor   = 20 * time.Second      // after the callers have met, and after each fault
	storedWithin = 2 * time.Minute
)

// The people of a meeting, and the indexes of their nodes.
const (
	alice = iota
	bob
	carol
	peopleCount
)

// VerdictConfig describes a run of RunVerdicts.
type VerdictConfig struct {
	// Config gives RTT, which is between the regions, Hold, Nice, Logs, Key, Secret, Browser and Setup. Browser is the command of web/e2e/caller.mjs.
	// Setup must put the second of three nodes into a region of its own, and let the first keep the database.
	Config
	Scenes []string      // names of Scenes; empty: all
	Clean  time.Duration // the length of the scene "clean"
	Lines  int           // the height of the cameras' pictures
}

// DefaultVerdictConfig returns the settings of the published figures.
func DefaultVerdictConfig() VerdictConfig {
	return VerdictConfig{Config: Config{RTT: 80 * time.Millisecond, Hold: 20 * time.Second}, Clean: 10 * time.Minute, Lines: 360}
}

// Validate returns all problems of the settings that a person chooses.
func (c *VerdictConfig) Validate() error {
	var names []string
	for _, s := range Scenes() {
		names = append(names, s.Name)
	}
	var errs []error
	for _, name := range c.Scenes {
		if !slices.Contains(names, name) {
			errs = append(errs, fmt.Errorf("there is no scene %q: choose from %s", name, strings.Join(names, ", ")))
		}
	}
	if c.RTT < 0 || c.RTT > time.Second || c.Hold < 5*time.Second || c.Hold > 5*time.Minute || c.Clean < 0 || c.Clean > 30*time.Minute {
		errs = append(errs, errors.New("--rtt must be 0 to 1s, --hold 5s to 5m, and --clean 0 to 30m"))
	}
	if !slices.Contains([]int{180, 360, 540, 720}, c.Lines) {
		errs = append(errs, fmt.Errorf("--lines must be 180, 360, 540 or 720, not %d", c.Lines))
	}
	return errors.Join(errs...)
}

// meeting is the state of a run of RunVerdicts.
type meeting struct {
	*run
	clean  time.Duration
	people [peopleCount]*person
}

// RunVerdicts plays the scenes in one call, and then asks a node for the call's verdicts and timelines. progress is told of each step.
func RunVerdicts(ctx context.Context, cfg VerdictConfig, progress func(step string)) (report VerdictReport, err error) {
	if err := cfg.Validate(); err != nil {
		return report, err
	}
	cfg.Nodes = peopleCount
	err = withMesh(ctx, cfg.Config, cfg.meetingTopology(), func(ctx context.Context, r *run) error {
		m := &meeting{run: r, clean: cfg.Clean}
		progress("starting three nodes and three browsers")
		if err := m.meet(ctx, cfg.Lines); err != nil {
			return err
		}
		for _, s := range Scenes() {
			if len(cfg.Scenes) > 0 && !slices.Contains(cfg.Scenes, s.Name) {
				continue
			}
			progress(s.Name + ": " + s.Text)
			played, err := m.play(ctx, s)
			if err != nil {
				return fmt.Errorf("%s: %w", s.Name, err)
			}
			report.Scenes = append(report.Scenes, played)
		}
		progress("waiting for the timelines to be stored")
		return m.fetch(ctx, &report)
	})
	return report, err
}

func (c *Config) meetingTopology() wan.Topology {
	t := c.topology()
	t.Hosts, t.Default = append(t.Hosts, officeHost), testnet.Link{Delay: accessDelay}
	for i, pair := range t.Links {
		if pair.A == nodeHost(carol) && pair.B == nodeHost(alice) {
			t.Links[i] = wan.Both(pair.A, pair.B, testnet.Link{})
		}
	}
	return t
}

// meet lets the people join, and returns when the call has settled.
func (m *meeting) meet(ctx context.Context, lines int) error {
	if err := behindNAT(ctx, &trial{run: m.run}); err != nil {
		return err
	}
	m.people = [...]*person{alice: {name: "Alice", host: homeHost}, bob: {name: "Bob", host: awayHost}, carol: {name: "Carol", host: officeHost}}
	for i, p := range m.people {
		p.node = m.nodes[i]
		jwt, err := stage.Token(m.Key, m.Secret, meetingRoom, string(p.name), true, true)
		if err != nil {
			return err
		}
		command := slices.Concat(m.Browser, []string{p.node.name(), jwt, strconv.Itoa(lines), strconv.Itoa(peopleCount)}) // With three others its tiles are small.
		if err := p.browser.Start(m.stage, p.host, "the browser of "+string(p.name), logged(m.Logs, string(p.name), command)); err != nil {
			return err
		}
	}
	if err := m.awaitMesh(ctx); err != nil {
		return err
	}
	for _, p := range m.people {
		if err := m.stage.Until(p.browser.Program, p.browser.Ready); err != nil {
			return err
		}
	}
	for _, p := range m.people {
		if err := errors.Join(p.browser.Tell("join"), m.stage.Until(p.browser.Program, func() bool { return len(p.browser.Messages()) > 1 })); err != nil {
			return err
		}
	}
	_, err := m.settle(ctx)
	return err
}

// pairs yields each person with each other one.
func (m *meeting) pairs() iter.Seq2[*person, *person] {
	return func(yield func(_, _ *person) bool) {
		for _, p := range m.people {
			for _, other := range m.people {
				if other != p && !yield(p, other) {
					return
				}
			}
		}
	}
}

// settle gives the call time to recover, and returns since when everybody has heard everybody.
func (m *meeting) settle(ctx context.Context) (whole time.Time, err error) {
	if err := m.stage.Wait(recoverFor, m.people[alice].browser.Program, m.people[bob].browser.Program, m.people[carol].browser.Program); err != nil {
		return whole, err
	}
	err = until(ctx, wholeWithin, func() error {
		for p, other := range m.pairs() {
			since, hears := p.hearsSince(other)
			if !hears {
				return fmt.Errorf("%s does not hear %s", p.name, other.name)
			}
			if since.After(whole) {
				whole = since
			}
		}
		return nil
	})
	return whole, err
}

func (m *meeting) play(ctx context.Context, s Scene) (Played, error) {
	wait.For(ctx, time.Duration(rand.Int64N(int64(Tolerance)))) // #nosec G404 -- so that a fault meets the nodes' sampling at any phase
	processors, from := stage.ReadProcessors(), time.Now()
	want, err := s.play(ctx, m)
	if err != nil {
		return Played{}, err
	}
	want.From, want.To = from, time.Now()
	whole, err := m.settle(ctx)
	if s.sudden && whole.After(want.To) {
		want.To = whole
	}
	stall, _ := m.watchdog.Stalls(from, time.Now())
	played := Played{Name: s.Name, Want: want, Busy: stage.ReadProcessors().BusySince(processors), Stall: milliseconds(stall)}
	for p, other := range m.pairs() {
		played.Noticed.add(p, other, from, want.To.Add(time.Second)) // A browser counts a freeze when it is over.
	}
	return played, err
}

// fetch waits until the database has everybody's timeline up to now, and adds the verdicts and timelines to the report.
func (m *meeting) fetch(ctx context.Context, report *VerdictReport) error {
	end := time.Now()
	return until(ctx, storedWithin, func() (err error) {
		if report.Verdicts, report.Timelines, err = m.people[bob].node.fetchDiagnosis(ctx, meetingRoom); err != nil {
			return err
		}
		for _, p := range m.people {
			if !slices.ContainsFunc(report.Timelines, func(t session.Timeline) bool { return t.Identity == p.name && t.Until.After(end) }) {
				return fmt.Errorf("the timeline of %s does not reach the end of the call", p.name)
			}
		}
		return nil
	})
}
