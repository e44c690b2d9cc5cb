package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/machine"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/bench/wan"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// The hosts besides the nodes.
const (
	appHost  = "app"
	homeHost = "home"
	awayHost = "away"
)

const (
	watchEvery = 5 * time.Millisecond
	maxRepeats = 3 // of a trial during which the machine stalled
)

// run is the state of one run.
type run struct {
	Config
	stage           *stage.Stage
	client          *http.Client // in the host of the application
	nodes           []*node
	home, away      *driver
	listening, idle *driver // of the crowd; nil until they are needed
	watchdog        *machine.Watchdog
	owners          owners
	backend         *backend // nil with a peer
	translated      bool     // the host at home is behind a NAT
	wg              sync.WaitGroup
}

// Run runs the schedule. progress is called after each trial. With an error, the report has the trials so far.
func Run(ctx context.Context, cfg Config, progress func(done, total int, t Trial)) (report Report, err error) {
	report = Report{Seed: cfg.Seed, Peer: cfg.Peer, Native: cfg.Native}
	if err := cfg.Validate(); err != nil {
		return report, err
	}
	err = withMesh(ctx, cfg, cfg.topology(), func(ctx context.Context, r *run) error {
		err := r.trials(ctx, &report, progress)
		if r.Diagnose { // also after a trial that could not be made
			err = errors.Join(err, r.diagnose(ctx, report.Trials))
			report.Violations = append(report.Violations, scoreOf(report.Trials).violations()...)
		}
		return err
	})
	return report, err
}

// withMesh starts the nodes in a network, calls use, and removes everything.
func withMesh(ctx context.Context, cfg Config, topology wan.Topology, use func(context.Context, *run) error) (err error) {
	dir, err := os.MkdirTemp("", "meridian-chaos-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &run{Config: cfg, watchdog: machine.Watch(watchEvery)}
	defer r.watchdog.Close()
	if r.stage, err = stage.Up(ctx, topology, cfg.Nice); err != nil {
		return err
	}
	r.stage.OwnSessions = true
	defer func() {
		cancel()
		r.wg.Wait()
		err = errors.Join(err, r.stage.Close(), r.unmountDisks())
	}()
	if err := r.start(ctx, dir); err != nil {
		return err
	}
	return use(ctx, r)
}

// trials starts the browsers, and adds the results of the schedule to the report.
func (r *run) trials(ctx context.Context, report *Report, progress func(done, total int, t Trial)) (err error) {
	if r.home, err = r.startBrowser(homeHost, homeHost); err != nil {
		return err
	}
	if r.away, err = r.startBrowser(awayHost, awayHost); err != nil {
		return err
	}
	steps := r.schedule()
	for i, s := range steps {
		for repeats, again := 0, true; again; repeats++ {
			t, err := r.trial(ctx, len(report.Trials), s)
			if err != nil {
				return fmt.Errorf("trial %d, %s of %s: %w", len(report.Trials)+1, s.fault, r.nodes[s.victim].ID, err)
			}
			again = t.stalled() && repeats < maxRepeats
			t.Repeated = again
			report.Trials = append(report.Trials, t)
			progress(i+1, len(steps), t)
		}
	}
	if !r.Peer {
		report.Beside, report.Violations = r.conclude(ctx)
	}
	return ctx.Err()
}

func nodeHost(i int) string { return fmt.Sprint("node", i+1) }

func (c *Config) topology() wan.Topology {
	t := wan.Topology{Default: testnet.Link{Delay: c.RTT / 4}, Seed: c.Seed}
	for i := range c.Nodes {
		t.Hosts = append(t.Hosts, nodeHost(i))
		t.Links = append(t.Links, wan.Both(nodeHost(i), appHost, testnet.Link{})) // so that the name adds no delay
		for j := range i {
			t.Links = append(t.Links, wan.Both(nodeHost(i), nodeHost(j), c.meshLink()))
		}
	}
	t.Hosts = append(t.Hosts, appHost, homeHost, awayHost)
	return t
}

func (c *Config) meshLink() testnet.Link { return testnet.Link{Delay: c.RTT / 2} }

// start starts the nodes and all that runs in the application's host.
func (r *run) start(ctx context.Context, dir string) error {
	app := r.stage.Net.Host(appHost)
	r.client = &http.Client{Transport: &http.Transport{DialContext: app.DialContext}}
	context.AfterFunc(ctx, r.client.CloseIdleConnections)
	var addresses []netip.Addr
	for i := range r.Nodes {
		addresses = append(addresses, r.stage.Net.Host(nodeHost(i)).Addr())
	}
	servers, err := r.Setup(dir, addresses, fmt.Sprintf("http://%s:%d/", app.Addr(), hooksPort))
	if err != nil {
		return err
	}
	for i, s := range servers {
		r.nodes = append(r.nodes, &node{Server: s, index: i, run: r, addr: netip.AddrPortFrom(addresses[i], Port)})
	}
	if err := r.mountDisks(); err != nil {
		return err
	}
	if r.GeoDNS {
		if err := r.resolveAtNodes(dir); err != nil {
			return err
		}
	}
	if len(r.Shared) > 0 {
		if _, err := r.stage.Start(appHost, r.Shared[0], r.Shared, func([]byte) {}); err != nil {
			return err
		}
		wait.For(ctx, time.Second)
	}
	if !r.Peer {
		if r.backend, err = r.startBackend(ctx); err != nil {
			return err
		}
	}
	for _, n := range r.nodes {
		if err := errors.Join(n.start(n.Command), r.serveName(ctx, n)); err != nil {
			return err
		}
		r.wg.Go(func() { n.poll(ctx) })
	}
	return nil
}

// until polls a condition, which returns what is still wrong. It returns that as an error after the time limit.
func until(ctx context.Context, limit time.Duration, wrong func() error) error {
	for deadline := time.Now().Add(limit); ; {
		err := wrong()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("after %v: %w", limit, err)
		}
		if !wait.For(ctx, 2*pollInterval) { // asking a browser takes processor time from its calls
			return ctx.Err()
		}
	}
}
