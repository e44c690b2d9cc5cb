package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	leadIn      = 5 * time.Second  // of workload before an episode's first fault
	wholeWithin = 3 * time.Minute  // after an episode's last fault
	agreeWithin = 45 * time.Second // after that
)

// Config describes a run.
type Config struct {
	Schedule
	Dir      string       // empty directory for the nodes' disks
	Previous []int        // slots that run the last release until their first drain
	Trace    io.Writer    // gets a line for each fault, request and webhook; may be nil
	Progress func(string) // told of each phase; may be nil
}

// Result is what a run has found.
type Result struct {
	Violations   []Violation
	Acknowledged map[Rule]int // writes, or for webhooks events
}

// run is the state of one run.
type run struct {
	Config
	world        World
	began        time.Time
	abort        context.CancelCauseFunc
	client       *http.Client
	nodes        []*node
	webhooks     webhooks
	names        atomic.Uint64             // makes names unique
	cutOff       atomic.Pointer[time.Time] // the episode's first pause or network fault
	faulty       atomic.Bool               // from an episode's first fault until the mesh is whole
	acknowledged chan struct{}             // unbuffered
	wg           sync.WaitGroup

	mu         sync.Mutex // guards the rest
	result     Result
	registers  []*register
	calls      []*call
	recordings []string
	usage      usage
	holders    map[string]mesh.NodeID // by term, or by room and epoch
	linkFaults map[*Step]bool
	repairs    []func() // for the end of the episode
	mounts     []string
}

// Run runs a schedule. An error means that it could not be run to its end.
func Run(ctx context.Context, world World, cfg Config) (Result, error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	r := &run{
		Config: cfg, world: world, began: time.Now(), abort: abort, acknowledged: make(chan struct{}),
		client: &http.Client{Transport: &http.Transport{DialContext: world.DialContext, MaxIdleConnsPerHost: 32}},
		result: Result{Acknowledged: map[Rule]int{}}, holders: map[string]mesh.NodeID{}, linkFaults: map[*Step]bool{},
	}
	listener, err := world.ListenTCP()
	if err != nil {
		return Result{}, err
	}
	receiver := &http.Server{Handler: http.HandlerFunc(r.receiveWebhook), ReadHeaderTimeout: requestTimeout}
	r.wg.Go(func() { _ = receiver.Serve(listener) }) // ends with Close
	if r.startMesh(ctx, "http://"+listener.Addr().String()) && r.runEpisodes(ctx) {
		r.progress("waiting for all that began to end")
		r.checkEnd(ctx)
	}
	err = context.Cause(ctx)
	abort(nil)
	for _, n := range r.nodes {
		if l := n.life.Load(); l != nil && l.running() {
			r.wg.Go(l.Kill)
		}
	}
	err = errors.Join(err, receiver.Close())
	r.wg.Wait()
	r.client.CloseIdleConnections()
	for _, dir := range r.mounts {
		err = errors.Join(err, unmountDisk(dir))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Acknowledged[ruleWebhook] = len(r.webhooks.all())
	return r.result, err
}

func (r *run) startMesh(ctx context.Context, webhook string) bool {
	r.progress("starting the mesh")
	recordings := filepath.Join(r.Dir, "recordings")
	r.must(os.Mkdir(recordings, 0o700))
	for slot := range r.Nodes() {
		r.nodes = append(r.nodes, &node{slot: slot, next: Machine{
			Slot: slot, ID: mesh.NodeID(slotName(slot)), Region: regionOf(slot), Autoscaled: slot >= r.Fixed,
			Previous: slices.Contains(r.Previous, slot), DataDir: r.newDisk(), Recordings: recordings, Webhook: webhook,
		}})
	}
	r.changeLinks(func() {})
	for _, n := range r.nodes {
		if ctx.Err() != nil {
			return false
		}
		if r.start(n); n.life.Load() == nil {
			return false
		}
	}
	for _, n := range r.nodes {
		r.wg.Go(func() { r.watch(ctx, n) })
	}
	return r.awaitWhole(ctx)
}

// runEpisodes reports whether the mesh has recovered from all episodes.
func (r *run) runEpisodes(ctx context.Context) bool {
	for i, episode := range r.Episodes {
		r.progress(fmt.Sprintf("episode %d of %d", i+1, len(r.Episodes)))
		var length time.Duration
		for _, s := range episode {
			length = max(length, s.end())
			for _, slot := range s.Nodes {
				if n := r.nodes[slot]; s.Fault == StaleDisk {
					n.life.Load().Freeze(func() { n.stale = r.copyDisk(n.next.DataDir) })
				}
			}
		}
		stop := r.startWorkload(ctx, length)
		wait.For(ctx, leadIn)
		r.faulty.Store(true)
		r.inject(ctx, episode)
		wait.For(ctx, 2*time.Second)
		stop()
		if !r.awaitWhole(ctx) {
			return false
		}
		if !r.report(r.until(ctx, agreeWithin, func() findings { return slices.Concat(r.checkRegisters(ctx), r.checkUsage(ctx)) })) {
			r.locked(func() {
				r.registers = slices.DeleteFunc(r.registers, func(g *register) bool { return g.rule != ruleRoom })
			}) // They were reported.
		}
		r.cutOff.Store(nil)
		r.faulty.Store(false)
		r.settleRegisters()
	}
	return ctx.Err() == nil
}

// until repeats a check until it finds nothing, and otherwise returns what it finds after the time limit.
func (r *run) until(ctx context.Context, limit time.Duration, check func() findings) findings {
	for began := time.Now(); ; {
		late := time.Since(began) >= limit
		if found := check(); len(found) == 0 || late {
			return found
		}
		if !wait.For(ctx, time.Second+time.Since(began)/3) {
			return nil
		}
	}
}

// must ends the run at an error of the simulation itself, and reports whether there was none.
func (r *run) must(err error) bool {
	if err != nil {
		r.abort(err)
	}
	return err == nil
}

func (r *run) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// clock formats a time as the nodes' logs do.
func clock(t time.Time) string { return t.UTC().Format("15:04:05.000") }

func (r *run) logf(format string, args ...any) {
	if r.Trace != nil {
		_, _ = fmt.Fprintf(r.Trace, "%s SIM %s\n", clock(time.Now()), fmt.Sprintf(format, args...))
	}
}

func (r *run) progress(phase string) {
	if r.logf("%s", phase); r.Progress != nil {
		r.Progress(phase)
	}
}
