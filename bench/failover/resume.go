package failover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"

	"github.com/meridian-sfu/meridian/internal/osprocess"
)

// The scenarios with browsers, which resume their session.
const (
	Resume   Scenario = "resume"   // a client's signalling is cut; it resumes on the same node
	Takeover Scenario = "takeover" // a client's node is killed; it resumes on another one
	Drain    Scenario = "drain"    // a client's node drains; it resumes on another one
)

// BrowserScenarios lists them.
var BrowserScenarios = []Scenario{Resume, Takeover, Drain}

// ResumeOutcome is the result of one trial: what happened to a client that resumed, and to the one it talks to.
type ResumeOutcome struct {
	Seen float64 `json:"seen_gap_ms"` // longest time between two of its pictures at the other client
	Sees float64 `json:"sees_gap_ms"` // longest time between two pictures of the other one
	Kept bool    `json:"kept"`        // it has the same participant and track IDs
	Left int     `json:"left"`        // times that somebody saw a participant or a track end
	Lost int     `json:"lost"`        // reliable messages to it that did not arrive
}

// ResumeReport is the result of all trials of one scenario.
type ResumeReport struct {
	Scenario Scenario        `json:"scenario"`
	Trials   int             `json:"trials"`
	Seen     Figure          `json:"seen_gap"`
	Sees     Figure          `json:"sees_gap"`
	Kept     int             `json:"kept"` // trials in which all IDs remained, and nobody saw anybody leave
	Lost     int             `json:"lost"`
	Outcomes []ResumeOutcome `json:"outcomes"`
}

// RunResumes runs trials with browsers: command is that of web/e2e/resumer.mjs, which starts a mesh of the program binary for each. The
// meshes use 30 ports from port on.
func RunResumes(ctx context.Context, s Scenario, command []string, binary string, trials, port int, log io.Writer) (*ResumeReport, error) {
	args := append(append([]string{}, command[1:]...), string(s), strconv.Itoa(trials), strconv.Itoa(port))
	cmd := exec.CommandContext(ctx, command[0], args...) // #nosec G204 -- the caller's own script
	cmd.Env = append(os.Environ(), "MERIDIAN_BIN="+binary)
	cmd.Stderr = log
	var outcomes []ResumeOutcome
	var bad error
	child, err := osprocess.Start("the browsers", cmd, func(line []byte) {
		var o ResumeOutcome
		if err := json.Unmarshal(line, &o); err != nil {
			bad = fmt.Errorf("failover: result of a browser: %w", err)
			return
		}
		outcomes = append(outcomes, o)
		_, _ = fmt.Fprintf(log, "%s: %d of %d trials\n", s, len(outcomes), trials)
	})
	if err != nil {
		return nil, fmt.Errorf("failover: %w", err)
	}
	err = child.Wait()
	return NewResumeReport(s, outcomes), errors.Join(bad, err)
}

// NewResumeReport summarizes trials.
func NewResumeReport(s Scenario, outcomes []ResumeOutcome) *ResumeReport {
	r := &ResumeReport{Scenario: s, Trials: len(outcomes), Outcomes: outcomes}
	var seen, sees []float64
	for _, o := range outcomes {
		seen, sees = append(seen, o.Seen), append(sees, o.Sees)
		r.Lost += o.Lost
		if o.Kept && o.Left == 0 {
			r.Kept++
		}
	}
	r.Seen, r.Sees = figure(seen), figure(sees)
	return r
}

// WriteResumeTable writes reports as a Markdown table.
func WriteResumeTable(w io.Writer, reports []*ResumeReport) error {
	_, err := fmt.Fprint(w, "| client | trials | its video is missing: p50 | max | it misses video: p50 | max | IDs kept, nobody left | messages lost |\n|---|---|---|---|---|---|---|---|\n")
	for _, r := range reports {
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(w, "| %s | %d | %.0f ms | %.0f ms | %.0f ms | %.0f ms | %d of %d | %d |\n",
			r.Scenario, r.Trials, r.Seen.P50, r.Seen.Max, r.Sees.P50, r.Sees.Max, r.Kept, r.Trials, r.Lost)
	}
	return err
}
