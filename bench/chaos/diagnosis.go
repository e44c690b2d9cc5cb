package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	longGap     = 2 * time.Second  // as in web/e2e/stamps.mjs and test/sdk/native.mjs
	leastNamed  = 0.9              // share of the long gaps
	storedAfter = 15 * time.Second // nodes write their timelines every 10 s
	noFault     = "none"
)

// Diagnosis has what the callers of a trial measured, and what the mesh says of their call.
type Diagnosis struct {
	Room      string             `json:"room"`
	Outages   []Outage           `json:"outages,omitempty"`
	Verdicts  []verdict.Verdict  `json:"verdicts,omitempty"`
	Timelines []session.Timeline `json:"timelines,omitempty"`
}

// Outage is a gap of more than two seconds in one stream.
type Outage struct {
	From     time.Time     `json:"from"`
	To       time.Time     `json:"to"`
	Sender   mesh.Identity `json:"sender"`
	Receiver mesh.Identity `json:"receiver"`
	Kind     string        `json:"kind"`
}

func (v *view) outages() (all []Outage) {
	for _, s := range v.Streams {
		for _, gap := range s.Outages {
			all = append(all, Outage{time.UnixMilli(int64(gap[0])), time.UnixMilli(int64(gap[1])), identityOf(s.From), identityOf(s.To), s.Kind})
		}
	}
	return all
}

// fetchDiagnosis returns the verdicts and the timelines of a room's latest meeting.
func (n *node) fetchDiagnosis(ctx context.Context, room string) ([]verdict.Verdict, []session.Timeline, error) {
	var report struct {
		Sessions []session.Timeline
		Verdicts []verdict.Verdict
	}
	err := n.request(ctx, http.MethodGet, "/v1/sessions/report?room="+room, n.run.Secret, "", &report)
	for i, summary := range report.Sessions {
		var one struct{ Session session.Timeline }
		err = errors.Join(err, n.request(ctx, http.MethodGet, "/v1/sessions/"+string(summary.Session), n.run.Secret, "", &one))
		report.Sessions[i].Samples = one.Session.Samples
	}
	return report.Verdicts, report.Sessions, err
}

// diagnose adds what the mesh says of each trial. The trials from an error on have no Diagnosis.
func (r *run) diagnose(ctx context.Context, trials []Trial) error {
	err := wait.Sleep(ctx, storedAfter)
	for i := range trials {
		if d := trials[i].Diagnosis; err == nil {
			err = until(ctx, wholeWithin, func() (err error) {
				d.Verdicts, d.Timelines, err = r.nodes[0].fetchDiagnosis(ctx, d.Room)
				return err
			})
		}
		if err != nil {
			trials[i].Diagnosis = nil
		}
	}
	return err
}

// explain returns the verdict on the sender or the receiver that covers most of an outage. It returns nil if all of them together leave out
// half of the outage, or more than longGap.
func (d *Diagnosis) explain(o Outage) (best *verdict.Verdict) {
	var most, covered time.Duration
	reached := o.From
	for _, v := range d.Verdicts { // the earliest first
		if !slices.ContainsFunc(d.Timelines, func(t session.Timeline) bool {
			return (t.Identity == o.Sender || t.Identity == o.Receiver) && slices.Contains(v.Affected, t.Session)
		}) {
			continue
		}
		if part := overlap(&v, o.From, o.To); part > most {
			best, most = &v, part
		}
		if part := overlap(&v, reached, o.To); part > 0 {
			covered, reached = covered+part, v.To
		}
	}
	if whole := o.To.Sub(o.From); whole-covered > min(whole/2, longGap) {
		return nil
	}
	return best
}

func overlap(v *verdict.Verdict, from, to time.Time) time.Duration {
	return min(v.To.Sub(from), to.Sub(from)) - max(v.From.Sub(from), 0)
}

// score counts how well the verdicts of some trials fit.
type score struct {
	trials, outages, covered, named int
	wrong                           []string
}

func scoreOf(trials []Trial) (s score) {
	for _, t := range trials {
		d := t.Diagnosis
		if d == nil {
			continue
		}
		f, _ := faultNamed(t.Fault)
		s.trials, s.outages = s.trials+1, s.outages+len(d.Outages)
		for _, o := range d.Outages {
			v := d.explain(o)
			if v == nil {
				s.wrong = append(s.wrong, fmt.Sprintf("%s, %s: %s got no %s of %s from %s, and no diagnosis says so",
					d.Room, t.Fault, o.Receiver, o.Kind, o.Sender, period(&verdict.Verdict{From: o.From, To: o.To})))
				continue
			}
			if s.covered++; slices.Contains(f.verdicts, v.Cause) && (f.anyNode || v.Node == "" || string(v.Node) == t.Victim) {
				s.named++
			}
		}
		if t.Fault == noFault && len(d.Verdicts) > 0 {
			s.wrong = append(s.wrong, fmt.Sprintf("%s had no fault, but a diagnosis: %s", d.Room, d.Verdicts[0].Text))
		}
	}
	return s
}

func (s score) violations() []string {
	if float64(s.named) < leastNamed*float64(s.outages) {
		return append(s.wrong, fmt.Sprintf("the diagnoses name the cause of only %d of %d gaps", s.named, s.outages))
	}
	return s.wrong
}

// writeDiagnosisTable writes a row for each fault that has diagnosed trials.
func writeDiagnosisTable(b *strings.Builder, reports []Report) {
	head := "\n| fault | trials | gaps over 2 s | in a bad stretch | with the right cause |\n|---|---|---|---|---|\n"
	for _, f := range Faults() {
		var trials []Trial
		for _, r := range reports {
			trials = append(trials, slices.DeleteFunc(slices.Clone(r.Trials), func(t Trial) bool { return t.Fault != f.Name })...)
		}
		if s := scoreOf(trials); s.trials > 0 {
			fmt.Fprintf(b, "%s| `%s` | %d | %d | %d | %d |\n", head, f.Name, s.trials, s.outages, s.covered, s.named)
			head = ""
		}
	}
}
