package audience

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/internal/stats"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	roomName     = "audience"
	maxListeners = 100_000
	stepSize     = 1000 // joins in a line of the result
	maxCauses    = 10   // different causes of failures that are kept
)

// Server is a running server or mesh.
type Server struct {
	Name        string
	URLs        []string // for clients, one for each node
	PIDs        []int    // of the nodes; may be empty
	Key, Secret string
}

// Joining describes listeners that only signal.
type Joining struct {
	Listeners int
	Rate      float64       // joins a second
	Hidden    bool          // their tokens have the grant hidden
	Stay      time.Duration // after the last join
	Patience  time.Duration // for one join
}

// Validate returns all problems of the settings.
func (j Joining) Validate() error {
	var errs []error
	if j.Listeners < 1 || j.Listeners > maxListeners {
		errs = append(errs, fmt.Errorf("--listeners must be 1 to %d, not %d", maxListeners, j.Listeners))
	}
	if !(j.Rate >= 1 && j.Rate <= 10_000) { // also refuses NaN
		errs = append(errs, fmt.Errorf("--rate must be 1 to 10000 joins a second, not %g", j.Rate))
	}
	if j.Stay < 0 || j.Patience <= 0 {
		errs = append(errs, errors.New("--stay must not be negative, and --patience must be positive"))
	}
	return errors.Join(errs...)
}

// Step has the figures of up to a thousand joins, in the order in which they ended.
type Step struct {
	Until      int     `json:"until"` // joins that had ended at its end
	Failed     int     `json:"failed"`
	P50        float64 `json:"p50_ms"` // from when a join was due to its JoinResponse
	P95        float64 `json:"p95_ms"`
	CPUPerJoin float64 `json:"cpu_per_join_ms"` // of all nodes, including their work for those who were there
}

// Joined is the result of Join.
type Joined struct {
	Server    string  `json:"server"`
	Nodes     int     `json:"nodes"`
	Listeners int     `json:"listeners"`
	Rate      float64 `json:"rate"`
	Hidden    bool    `json:"hidden"`

	Failed int            `json:"failed"`           // did not get in, or were disconnected before the end
	Causes map[string]int `json:"causes,omitempty"` // of these failures
	P50    float64        `json:"p50_ms"`
	P95    float64        `json:"p95_ms"`
	Steps  []Step         `json:"steps"`

	LastToFirst float64 `json:"last_to_first"`          // processor time of a join in the last step, divided by that in the first
	StayCores   float64 `json:"stay_cores"`             // of all nodes while all listeners are there
	MemoryKB    float64 `json:"memory_per_listener_kb"` // of all nodes
}

// joinRun is the state of one Join.
type joinRun struct {
	Joining
	server   Server
	progress func(string)

	mu      sync.Mutex // guards the fields below
	result  Joined
	times   []time.Duration // of the joins that succeeded
	ended   int             // joins, including failed ones
	step    Step            // in progress
	stepAt  int             // its first index in times
	stepCPU time.Duration   // at its beginning
}

// Join lets listeners join one room, spread over the server's nodes. progress gets a line for each thousand. If ctx ends early, Join
// returns the figures so far with its error.
func Join(ctx context.Context, server Server, j Joining, progress func(string)) (Joined, error) {
	if err := j.Validate(); err != nil {
		return Joined{}, err
	}
	empty := load.ReadUsage(server.PIDs)
	r := &joinRun{Joining: j, server: server, progress: progress, stepCPU: empty.CPU, result: Joined{
		Server: server.Name, Nodes: len(server.URLs), Listeners: j.Listeners, Rate: j.Rate, Hidden: j.Hidden, Causes: map[string]int{},
	}}
	stay, leave := context.WithCancel(ctx)
	var joining, present sync.WaitGroup
	began := time.Now()
	for i := range j.Listeners {
		due := began.Add(time.Duration(float64(i) / j.Rate * float64(time.Second)))
		if !wait.For(ctx, time.Until(due)) {
			break
		}
		joining.Add(1)
		present.Go(func() { r.listen(stay, i, due, joining.Done) })
	}
	joining.Wait()
	full, fullAt := load.ReadUsage(server.PIDs), time.Now()
	wait.For(ctx, j.Stay)
	rested, stayed := load.ReadUsage(server.PIDs), time.Since(fullAt)
	leave()
	present.Wait()

	res := r.result
	res.P50, res.P95 = percentiles(r.times)
	if len(res.Steps) > 0 && res.Steps[0].CPUPerJoin > 0 {
		res.LastToFirst = res.Steps[len(res.Steps)-1].CPUPerJoin / res.Steps[0].CPUPerJoin
	}
	if j.Stay > 0 {
		res.StayCores = (rested.CPU - full.CPU).Seconds() / stayed.Seconds()
	}
	res.MemoryKB = float64(rested.Memory-empty.Memory) / 1000 / float64(max(len(r.times), 1))
	return res, ctx.Err()
}

// listen is one listener. It calls entered when its join has ended, well or not, and stays until ctx ends.
func (r *joinRun) listen(ctx context.Context, i int, due time.Time, entered func()) {
	joinCtx, cancel := context.WithDeadline(ctx, due.Add(r.Patience))
	l, err := load.Listen(joinCtx, load.ListenerConfig{
		URL: r.server.URLs[i%len(r.server.URLs)], Key: r.server.Key, Secret: r.server.Secret,
		Room: roomName, Identity: fmt.Sprint("listener-", i), Hidden: r.Hidden,
	})
	if err != nil && errors.Is(joinCtx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("no answer within %v", r.Patience)
	}
	if cancel(); ctx.Err() == nil {
		r.joinEnded(time.Since(due), err)
	}
	if entered(); err != nil {
		return
	}
	if err := l.Stay(ctx); err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.failLocked(fmt.Errorf("disconnected after the join: %w", err))
	}
}

func (r *joinRun) joinEnded(took time.Duration, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.step.Failed++
		r.failLocked(err)
	} else {
		r.times = append(r.times, took)
	}
	if r.ended++; r.ended%stepSize != 0 && r.ended != r.Listeners {
		return
	}
	s, cpu := r.step, load.ReadUsage(r.server.PIDs).CPU
	s.Until, s.CPUPerJoin = r.ended, milliseconds(cpu-r.stepCPU)/float64(r.ended-len(r.result.Steps)*stepSize)
	s.P50, s.P95 = percentiles(r.times[r.stepAt:])
	r.result.Steps = append(r.result.Steps, s)
	r.step, r.stepAt, r.stepCPU = Step{}, len(r.times), cpu
	r.progress(fmt.Sprintf("%s: %d of %d listeners, %d failed; p95 %.0f ms, %.2f ms of CPU time a join", r.server.Name, r.ended, r.Listeners, r.result.Failed, s.P95, s.CPUPerJoin))
}

// particulars are the parts of an error that differ from listener to listener.
var particulars = regexp.MustCompile(`:\d+\b|\blistener-\d+`)

func (r *joinRun) failLocked(err error) {
	cause := particulars.ReplaceAllString(err.Error(), "")
	if r.result.Causes[cause] == 0 && len(r.result.Causes) >= maxCauses {
		cause = "other causes"
	}
	r.result.Failed++
	r.result.Causes[cause]++
}

func percentiles(times []time.Duration) (p50, p95 float64) {
	return milliseconds(stats.Quantile(times, 0.5)), milliseconds(stats.Quantile(times, 0.95))
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// String returns the result as text with a table.
func (j Joined) String() string {
	var b strings.Builder
	kind := "with ordinary tokens"
	if j.Hidden {
		kind = "hidden"
	}
	fmt.Fprintf(&b, "%s, %s: %d listeners that only signal (%s), %g a second\n\n", j.Server, nodes(j.Nodes), j.Listeners, kind, j.Rate)
	b.WriteString("| listeners | failed | p50 | p95 | CPU time for a join |\n|---:|---:|---:|---:|---:|\n")
	for _, s := range j.Steps {
		fmt.Fprintf(&b, "| %d | %d | %.0f ms | %.0f ms | %.2f ms |\n", s.Until, s.Failed, s.P50, s.P95, s.CPUPerJoin)
	}
	fmt.Fprintf(&b, "\n%d failed; p50 %.0f ms, p95 %.0f ms", j.Failed, j.P50, j.P95)
	if len(j.Steps) > 1 && j.Failed == 0 { // a join that failed has not done its work
		fmt.Fprintf(&b, "; a join of the last line costs %.2f times one of the first", j.LastToFirst)
	}
	fmt.Fprintf(&b, "\nwith all present: %.2f cores, %.0f kB for a listener\n", j.StayCores, j.MemoryKB)
	for _, cause := range slices.SortedFunc(maps.Keys(j.Causes), func(x, y string) int { return cmp.Or(j.Causes[y]-j.Causes[x], cmp.Compare(x, y)) }) {
		fmt.Fprintf(&b, "%6d × %s\n", j.Causes[cause], cause)
	}
	return b.String()
}

func nodes(n int) string {
	if n == 1 {
		return "1 node"
	}
	return fmt.Sprint(n, " nodes")
}
