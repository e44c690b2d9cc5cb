package bill

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// overloaded is the share of the machine's processors from which encoders may lower their quality.
const overloaded = 0.9

// WriteTable writes the means over all rounds as Markdown.
func WriteTable(w io.Writer, turns []*Turn) error {
	var servers, busy []string
	for _, t := range turns {
		if !slices.Contains(servers, t.Server) {
			servers = append(servers, t.Server)
		}
	}
	var b strings.Builder
	b.WriteString("| kB per participant-minute | server | all | of the first's | video | audio | redundancy | retransmission | probing | RTCP | signalling |" +
		" between regions | shown | SSIM | fps | cores per client |\n" + strings.Repeat("|---", 16) + "|\n")
	for _, s := range Scenes {
		base := s.Name
		if s.Direct {
			base = Scenes[0].Name
		}
		for _, server := range servers {
			r, ok := mean(turns, server, s.Name)
			if !ok {
				continue
			}
			ratio := "–"
			if first, ok := mean(turns, servers[0], base); ok && (s.Direct || server != servers[0]) {
				ratio = fmt.Sprintf("%.3f", r.Bytes.Total()/first.Bytes.Total())
			}
			fmt.Fprintf(&b, "| %s | %s | **%.0f** | %s |", s.Name, server, r.Bytes.Total()/1000, ratio)
			for _, f := range r.Bytes.fields() {
				fmt.Fprintf(&b, " %.0f |", *f/1000)
			}
			fmt.Fprintf(&b, " %s | %.3f | %.1f | %.2f |\n", r.Video, r.SSIM, r.FPS, r.Cores)
			if r.Busy > overloaded {
				busy = append(busy, s.Name+" with "+server)
			}
		}
	}
	if len(servers) > 0 {
		b.WriteString(planErrors(turns, servers[0]))
	}
	if len(busy) > 0 {
		fmt.Fprintf(&b, "\nThe machine was overloaded, so quality and bytes may be too low: %s.\n", strings.Join(busy, ", "))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// planErrors returns a paragraph that compares the planner with a server's results, or nothing if these have no prediction.
func planErrors(turns []*Turn, server string) string {
	var each []string
	var predicted, measured float64
	for _, s := range Scenes {
		if r, ok := mean(turns, server, s.Name); ok && r.Planned > 0 {
			each = append(each, fmt.Sprintf("%s %+.0f %%", s.Name, 100*(r.Planned/r.Bytes.Total()-1)))
			predicted, measured = predicted+r.Planned*float64(s.People), measured+r.Bytes.Total()*float64(s.People)
		}
	}
	if len(each) == 0 {
		return ""
	}
	return fmt.Sprintf("\nThe planner is off by **%+.1f %%** for all these calls together (%s).\n", 100*(predicted/measured-1), strings.Join(each, ", "))
}

// mean returns the mean of a server's results for a scene, and whether there is one.
func mean(turns []*Turn, server, scene string) (m Result, ok bool) {
	var all []Result
	var shown []string
	for _, t := range turns {
		for _, r := range t.Results {
			if t.Server == server && r.Scene == scene {
				all, shown = append(all, r), append(shown, strings.Split(r.Video, ", ")...)
			}
		}
	}
	numbers := func(r *Result) []*float64 {
		return append(r.Bytes.fields(), &r.SSIM, &r.FPS, &r.Cores, &r.Busy, &r.Planned)
	}
	for _, r := range all {
		for i, f := range numbers(&r) {
			*numbers(&m)[i] += *f / float64(len(all))
		}
	}
	slices.Sort(shown)
	m.Video = strings.Join(slices.Compact(shown), ", ")
	return m, len(all) > 0
}
