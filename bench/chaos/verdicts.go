package chaos

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
)

// Tolerance is how far the beginning and the end of a verdict may be from those of its fault.
const Tolerance = 5 * time.Second

// VerdictReport is the result of RunVerdicts.
type VerdictReport struct {
	Scenes    []Played           `json:"scenes"`
	Verdicts  []verdict.Verdict  `json:"verdicts"` // all of the call, from its first join on
	Timelines []session.Timeline `json:"timelines"`
}

// Played is a scene as it happened.
type Played struct {
	Name string `json:"name"`
	// Want has the times of the scene. For a fault it has the Cause, and the Identity, Node or Regions, that its verdict must have.
	Want    verdict.Verdict `json:"want"`
	Noticed Noticed         `json:"noticed"`
	Busy    float64         `json:"cpu_busy"` // the share of the machine's processors
	Stall   float64         `json:"stall_ms"` // as in a Trial
}

// named reports whether a verdict names the scene's cause and culprit, at about its time.
func (p *Played) named(v verdict.Verdict) bool {
	w := &p.Want
	return v.Cause == w.Cause && (w.Identity == "" || v.Identity == w.Identity) && (w.Node == "" || v.Node == w.Node) &&
		(w.Regions == nil || slices.Equal(slices.Sorted(slices.Values(v.Regions)), slices.Sorted(slices.Values(w.Regions)))) &&
		v.From.Before(w.To.Add(Tolerance)) && v.To.After(w.From.Add(-Tolerance))
}

// match returns the first verdict that names each scene, or nil, and all other verdicts.
func (r *VerdictReport) match() (found []*verdict.Verdict, surplus []verdict.Verdict) {
	found = make([]*verdict.Verdict, len(r.Scenes))
	for _, v := range r.Verdicts {
		if i := slices.IndexFunc(r.Scenes, func(p Played) bool { return p.named(v) }); i >= 0 && found[i] == nil {
			found[i] = &v
		} else {
			surplus = append(surplus, v)
		}
	}
	return found, surplus
}

// Err returns the faults that have no verdict within the Tolerance, and the verdicts that have no fault.
func (r *VerdictReport) Err() error {
	found, surplus := r.match()
	var errs []error
	for i, p := range r.Scenes {
		switch v := found[i]; {
		case p.Want.Cause == "":
		case v == nil:
			errs = append(errs, fmt.Errorf("%s: no diagnosis names it", p.Name))
		case v.From.Sub(p.Want.From).Abs() > Tolerance || v.To.Sub(p.Want.To).Abs() > Tolerance:
			errs = append(errs, fmt.Errorf("%s: the diagnosis says %s, but it was %s", p.Name, period(v), period(&p.Want)))
		}
	}
	for _, v := range surplus {
		errs = append(errs, fmt.Errorf("one diagnosis too many: %s: %s", period(&v), v.Text))
	}
	return errors.Join(errs...)
}

// WriteTable writes a row of Markdown for each scene, and one for each verdict that belongs to none.
func (r *VerdictReport) WriteTable(w io.Writer) error {
	var b strings.Builder
	b.WriteString("| scene | time | audio concealment | video frozen | machine busy, stalled | diagnosis | error of its beginning | of its end |\n|---|---|---|---|---|---|---|---|\n")
	found, surplus := r.match()
	for i, p := range r.Scenes {
		said := "none | |"
		if v := found[i]; v != nil {
			said = fmt.Sprintf("%s | %+.1f s | %+.1f s", v.Text, v.From.Sub(p.Want.From).Seconds(), v.To.Sub(p.Want.To).Seconds())
		}
		fmt.Fprintf(&b, "| `%s` | %s | %.1f %% | %.1f s | %.0f %%, %.0f ms | %s |\n",
			p.Name, period(&p.Want), 100*p.Noticed.Concealed, float64(p.Noticed.FrozenMs)/1000, 100*p.Busy, p.Stall, said)
	}
	for _, v := range surplus {
		fmt.Fprintf(&b, "| too many | %s | | | | %s | | |\n", period(&v), v.Text)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func period(v *verdict.Verdict) string {
	return v.From.Local().Format(time.TimeOnly) + " to " + v.To.Local().Format(time.TimeOnly)
}
