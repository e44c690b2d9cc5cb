package ingest

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/stats"
)

// overloaded is the share of the machine's processors from which frames may wait for one.
const overloaded = 0.9

// WriteTable writes the medians over all rounds as Markdown. The worst offset is that of any round.
func WriteTable(w io.Writer, turns []*Turn) error {
	var b strings.Builder
	var busy []string
	b.WriteString("| scene | server | delay, ms | p95 | audio after video, ms | worst 30 s | first frame, ms | shown | server's cores |\n" + strings.Repeat("|---", 9) + "|\n")
	for _, s := range Scenes {
		servers, results := resultsOf(turns, s.Name)
		for _, server := range servers {
			rounds := results[server]
			median := func(of func(Result) float64) float64 {
				var values []float64
				for _, r := range rounds {
					values = append(values, of(r))
				}
				return stats.Median(values)
			}
			delay, offset := "– | –", "no audio | –"
			if !s.OBS {
				delay = fmt.Sprintf("**%.0f** | %.0f", median(func(r Result) float64 { return r.Delay }), median(func(r Result) float64 { return r.Delay95 }))
			}
			if !slices.ContainsFunc(rounds, func(r Result) bool { return r.Beeps == 0 }) {
				worst := slices.MaxFunc(rounds, func(a, b Result) int { return int(math.Abs(a.WorstOffset) - math.Abs(b.WorstOffset)) })
				offset = fmt.Sprintf("%+.0f | %+.0f", median(func(r Result) float64 { return r.Offset }), worst.WorstOffset)
			}
			fmt.Fprintf(&b, "| %s | %s | %s | %s | %.0f | %dp, %.0f fps | %.2f |\n", s.Name, server, delay, offset, median(func(r Result) float64 { return r.First }),
				rounds[0].Lines, median(func(r Result) float64 { return r.FPS }), median(func(r Result) float64 { return r.Cores }))
			if slices.ContainsFunc(rounds, func(r Result) bool { return r.Busy > overloaded }) {
				busy = append(busy, s.Name+" with "+server)
			}
		}
	}
	if len(busy) > 0 {
		fmt.Fprintf(&b, "\nThe machine was overloaded, so delays may be too long: %s.\n", strings.Join(busy, ", "))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// resultsOf returns the servers that played a scene, in their order, and the results of each.
func resultsOf(turns []*Turn, scene string) (servers []string, results map[string][]Result) {
	results = map[string][]Result{}
	for _, t := range turns {
		for _, r := range t.Results {
			if r.Scene != scene {
				continue
			}
			if results[t.Server] == nil {
				servers = append(servers, t.Server)
			}
			results[t.Server] = append(results[t.Server], r)
		}
	}
	return servers, results
}
