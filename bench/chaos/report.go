package chaos

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/stats"
)

// Gap is the longest time between two packets of sound, and between two decoded pictures.
type Gap struct {
	Audio float64 `json:"audio_ms"`
	Video float64 `json:"video_ms"`
}

// Trial is the result of one trial.
type Trial struct {
	Fault  string `json:"fault"`
	Victim string `json:"victim"`

	Helper Gap `json:"helper"` // between the victim's caller with the helper and the callers of other nodes, in either direction; in a native run, with one peer connection
	Plain  Gap `json:"plain"`  // the same for its caller with the plain SDK; in a native run, with two peer connections
	Others Gap `json:"others"` // between the callers of other nodes

	Listeners []float64 `json:"listeners_ms,omitempty"` // the longest gap in the sound of each, in the fault "crowd"

	NewOwner   float64  `json:"new_owner_ms"`       // from the start of the fault; 0 if the owner stayed
	Whole      float64  `json:"whole_ms"`           // from the end of the fault until there is one room in which all media flows
	Stall      float64  `json:"stall_ms"`           // the longest time for which a processor did not run the thread of highest priority
	Repeated   bool     `json:"repeated,omitempty"` // because the machine stalled; the trial then has a row of its own
	Kept       bool     `json:"kept"`               // all participants kept their IDs, and no track ended for anybody
	Violations []string `json:"violations,omitempty"`

	LastMissing string `json:"last_missing,omitempty"` // what kept the call from being whole sooner

	FalseStarts []string `json:"false_starts,omitempty"` // why the callers had to join again before the fault

	Diagnosis *Diagnosis `json:"diagnosis,omitempty"` // with Config.Diagnose
}

// Report is the result of a run.
type Report struct {
	Seed       uint64   `json:"seed"`
	Peer       bool     `json:"peer,omitempty"`
	Native     bool     `json:"native,omitempty"`
	Trials     []Trial  `json:"trials"`
	Beside     *Beside  `json:"beside,omitempty"`
	Violations []string `json:"violations,omitempty"` // found at the end
}

// figure takes a time from a trial.
type figure func(Trial) float64

func helperMedia(t Trial) float64 { return max(t.Helper.Audio, t.Helper.Video) }
func plainMedia(t Trial) float64  { return max(t.Plain.Audio, t.Plain.Video) }
func plainAudio(t Trial) float64  { return t.Plain.Audio }
func plainVideo(t Trial) float64  { return t.Plain.Video }
func othersMedia(t Trial) float64 { return max(t.Others.Audio, t.Others.Video) }
func movedAudio(t Trial) float64  { return max(t.Helper.Audio, t.Plain.Audio) }
func movedVideo(t Trial) float64  { return max(t.Helper.Video, t.Plain.Video) }
func newOwner(t Trial) float64    { return t.NewOwner }
func stall(t Trial) float64       { return t.Stall }
func wholeAgain(t Trial) float64  { return t.Whole }

// bound is the most that a percentile of a figure may be.
type bound struct {
	what    string
	of      figure
	percent int
	most    float64
}

// row has the trials of one fault with one server.
type row struct {
	name   string
	trials []Trial
	bounds []bound
	plain  bool // nobody has the helper

	connections int // of the caller in a native run; otherwise 0
}

// rowsOf returns the rows of the runs with browsers.
func rowsOf(reports []Report) (rows []row) {
	reports = slices.DeleteFunc(slices.Clone(reports), func(r Report) bool { return r.Native })
	for _, f := range Faults() {
		own, peer := row{name: f.Name, bounds: f.bounds}, row{name: f.Name + ", LiveKit", plain: true}
		for _, r := range reports {
			to := map[bool]*row{false: &own, true: &peer}[r.Peer]
			to.trials = append(to.trials, slices.DeleteFunc(slices.Clone(r.Trials), func(t Trial) bool { return t.Fault != f.Name })...)
		}
		stalled := row{name: f.Name + ", repeated"}
		stalled.trials = slices.DeleteFunc(slices.Clone(own.trials), func(t Trial) bool { return !t.Repeated })
		own.trials = slices.DeleteFunc(own.trials, func(t Trial) bool { return t.Repeated })
		crowd := row{name: f.Name + ", listeners", bounds: f.bounds, plain: true}
		for _, t := range own.trials {
			for _, gap := range t.Listeners {
				crowd.trials = append(crowd.trials, Trial{Plain: Gap{Audio: gap}, Kept: t.Kept})
			}
		}
		rows = append(rows, own, crowd, stalled, peer)
	}
	return slices.DeleteFunc(rows, func(r row) bool { return len(r.trials) == 0 })
}

func (r row) spread(of figure) string {
	if stats.QuantileOf(r.trials, of, 1) == 0 {
		return ""
	}
	return fmt.Sprintf("%.0f/%.0f/%.0f", stats.QuantileOf(r.trials, of, 0.5), stats.QuantileOf(r.trials, of, 0.95), stats.QuantileOf(r.trials, of, 1))
}

func (r row) kept() int {
	return len(slices.DeleteFunc(slices.Clone(r.trials), func(t Trial) bool { return !t.Kept }))
}

func (r row) missed() string {
	var list []string
	for _, b := range r.bounds {
		if value := stats.QuantileOf(r.trials, b.of, float64(b.percent)/100); value > b.most {
			list = append(list, fmt.Sprintf("%s p%d %.0f > %.0f", b.what, b.percent, value, b.most))
		}
	}
	return strings.Join(list, "; ")
}

// AllViolations returns what was wrong in any trial or at the end.
func (r *Report) AllViolations() (all []string) {
	for i, t := range r.Trials {
		for _, v := range t.Violations {
			all = append(all, fmt.Sprintf("trial %d, %s of %s: %s", i+1, t.Fault, t.Victim, v))
		}
	}
	return append(all, r.Violations...)
}

// WriteTable writes runs as a Markdown table: p50/p95/maximum in milliseconds. Native runs have a table of their own.
func WriteTable(w io.Writer, reports ...Report) error {
	var b strings.Builder
	rows, native := rowsOf(reports), nativeRows(reports)
	if len(rows) > 0 || len(native) == 0 {
		b.WriteString("| fault | trials | helper | plain SDK | others | new owner | whole | tiles kept | machine stalled | missed |\n|---|---|---|---|---|---|---|---|---|---|\n")
	}
	for _, r := range rows {
		helper := map[bool]string{false: r.spread(helperMedia)}[r.plain]
		fmt.Fprintf(&b, "| %s | %d | %s | %s | %s | %s | %s | %d | %s | %s |\n",
			r.name, len(r.trials), helper, r.spread(plainMedia), r.spread(othersMedia), r.spread(newOwner), cmp.Or(r.spread(wholeAgain), "0"), r.kept(), r.spread(stall), r.missed())
	}
	writeNativeTable(&b, native)
	writeDiagnosisTable(&b, reports)
	for _, r := range reports {
		if r.Beside != nil {
			falseStarts := 0
			for _, t := range r.Trials {
				falseStarts += len(t.FalseStarts)
			}
			fmt.Fprintf(&b, "\nSeed %d. %s False starts: %d. Violations: %d.\n", r.Seed, r.Beside, falseStarts, len(r.AllViolations()))
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}
