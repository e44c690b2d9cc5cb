package audience

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/load"
)

const (
	maxViewers  = 9999 // with the speaker, the most clients of one load
	minComplete = 0.98 // of the speaker's packets; a server may shed load by sending fewer
	parallel    = 32   // viewers that connect at the same time
)

// Viewing describes the search for the most viewers of one speaker.
type Viewing struct {
	First, Last int           // viewers of the first trial, and of the largest
	VideoRate   int64         // bits a second
	Hidden      bool          // the viewers' tokens have the grant hidden
	Duration    time.Duration // measured in each trial
	Patience    time.Duration // for a viewer's first packet
	MaxLoss     float64       // share of packets that are lost or have to be sent again
	MaxDelay    time.Duration // from speaker to viewer, at p99
}

// Validate returns all problems of the settings.
func (v Viewing) Validate() error {
	var errs []error
	if v.First < 1 || v.Last < v.First || v.Last > maxViewers {
		errs = append(errs, fmt.Errorf("--viewers must be at least 1, and --max-viewers from that to %d", maxViewers))
	}
	if !(v.MaxLoss > 0 && v.MaxLoss <= 1) || v.MaxDelay <= 0 {
		errs = append(errs, errors.New("--max-loss and --max-delay must be positive"))
	}
	return errors.Join(append(errs, v.scenario(Server{URLs: []string{"ws://server"}, Key: "key", Secret: "secret"}, 1).Validate())...)
}

func (v Viewing) scenario(server Server, viewers int) load.Scenario {
	sc := load.DefaultScenario()
	sc.URLs, sc.ServerPIDs, sc.Key, sc.Secret = server.URLs, server.PIDs, server.Key, server.Secret
	sc.Media, sc.Encodings, sc.VideoRate, sc.Subscribers, sc.Hidden = "both", 1, v.VideoRate, viewers, v.Hidden
	sc.Duration, sc.Patience, sc.Parallel, sc.Strict = v.Duration, v.Patience, parallel, true
	return sc
}

// Trial is one run with a number of viewers.
type Trial struct {
	Viewers  int     `json:"viewers"`
	Problem  string  `json:"problem,omitempty"` // why the server did not hold them
	Loss     float64 `json:"loss"`              // before repair
	DelayP99 float64 `json:"delay_p99_ms"`
	Cores    float64 `json:"cpu_cores"`
	MemoryMB float64 `json:"memory_mb"`
}

// Viewed is the result of MostViewers.
type Viewed struct {
	Server string  `json:"server"`
	Nodes  int     `json:"nodes"`
	Hidden bool    `json:"hidden"`
	Most   Trial   `json:"most"`  // the largest trial without a problem; zero if there was none
	Limit  Trial   `json:"limit"` // the smallest trial with one; zero if there was none
	Trials []Trial `json:"trials"`
}

// MostViewers doubles the viewers of one speaker until a trial fails, and then narrows the number down to an eighth. start provides a new
// server for each trial. progress gets a line about once a second.
func MostViewers(ctx context.Context, start func() (s Server, stop func(), err error), v Viewing, progress func(string)) (Viewed, error) {
	res := Viewed{Hidden: v.Hidden}
	if err := v.Validate(); err != nil {
		return res, err
	}
	for n := v.First; n > 0; n = v.next(res.Most.Viewers, res.Limit.Viewers) {
		server, stop, err := start()
		if err != nil {
			return res, err
		}
		r, err := load.Run(ctx, v.scenario(server, n), func(p load.Progress) {
			progress(fmt.Sprintf("%s, %d viewers: %s, %d connected", server.Name, n, p.Stage, p.Subscribers))
		})
		if stop(); ctx.Err() != nil {
			return res, ctx.Err()
		}
		t := v.judge(n, &r, err)
		res.Server, res.Nodes, res.Trials = server.Name, len(server.URLs), append(res.Trials, t)
		if t.Problem == "" {
			res.Most = t
			progress(fmt.Sprintf("%s holds %d viewers", server.Name, n))
		} else {
			res.Limit = t
			progress(fmt.Sprintf("%s does not hold %d viewers: %s", server.Name, n, t.Problem))
		}
	}
	return res, nil
}

// next returns the viewers of the next trial, or 0 if the search has ended. failed is 0 while no trial has failed.
func (v Viewing) next(held, failed int) int {
	switch {
	case failed == 0 && held < v.Last:
		return min(2*held, v.Last)
	case failed == 0 || failed-held <= max(failed/8, 1):
		return 0
	}
	return (held + failed) / 2
}

func (v Viewing) judge(viewers int, r *load.Result, err error) Trial {
	t := Trial{Viewers: viewers, Loss: r.Loss + r.Repaired, DelayP99: r.DelayP99}
	if r.CPUCores != nil && r.RSS != nil {
		t.Cores, t.MemoryMB = *r.CPUCores, float64(*r.RSS)/1e6
	}
	switch {
	case err != nil:
		t.Problem = strings.ReplaceAll(err.Error(), "\n", "; ")
	case r.SubscribersConnected < viewers:
		t.Problem = fmt.Sprintf("only %d viewers got media", r.SubscribersConnected)
	case t.Loss > v.MaxLoss:
		t.Problem = fmt.Sprintf("%.2f %% of the packets were lost", 100*t.Loss)
	case r.Complete != nil && *r.Complete < minComplete:
		t.Problem = fmt.Sprintf("only %.0f %% of the speaker's packets arrived", 100**r.Complete)
	case t.DelayP99 > milliseconds(v.MaxDelay):
		t.Problem = fmt.Sprintf("packets were %.0f ms late at p99", t.DelayP99)
	}
	return t
}

// Table returns the results of some servers as text with a table.
func (v Viewing) Table(results []Viewed) string {
	var b strings.Builder
	kind := "Visible"
	if v.Hidden {
		kind = "Hidden"
	}
	fmt.Fprintf(&b, "%s viewers of one speaker (a microphone, and a camera of %g Mbit/s), with at most %g %% of loss and %v of latency at p99\n\n",
		kind, float64(v.VideoRate)/1e6, 100*v.MaxLoss, v.MaxDelay)
	b.WriteString("| server | viewers | loss | latency at p99 | cores | memory | limit |\n|---|---:|---:|---:|---:|---:|---|\n")
	for _, r := range results {
		limit := "not reached"
		if r.Limit.Viewers > 0 {
			limit = fmt.Sprintf("with %d, %s", r.Limit.Viewers, r.Limit.Problem)
		}
		fmt.Fprintf(&b, "| %s, %s | %d | %.2f %% | %.0f ms | %.2f | %.0f MB | %s |\n", r.Server, nodes(r.Nodes), r.Most.Viewers, 100*r.Most.Loss, r.Most.DelayP99, r.Most.Cores, r.Most.MemoryMB, limit)
	}
	return b.String()
}
