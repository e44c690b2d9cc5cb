package rings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
)

// Compare returns a table of the processor time in meshes of several sizes. Each figure also stands as a multiple of the first one of its program.
func Compare(results []Result) string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 3, ' ', 0)
	_, _ = fmt.Fprintln(table, "binary\tnodes\tall nodes, for a ring\tan idle node, in a second") // A strings.Builder does not fail.
	var first Result
	for i, r := range results {
		if i == 0 || r.Program != first.Program {
			first = r
		}
		_, _ = fmt.Fprintf(table, "%s\t%d\t%s\t%s\n",
			cmp.Or(r.Program, "this one"), r.Nodes, beside(r.CPUPerRingMs, first.CPUPerRingMs), beside(r.IdleCPUMs, first.IdleCPUMs))
	}
	for _, r := range results {
		i := slices.IndexFunc(results, func(o Result) bool { return o.Nodes == r.Nodes && o.Program != "" })
		if r.Program == "" && i >= 0 {
			_, _ = fmt.Fprintf(table, "this one, by the baseline\t%d\t%s\t%s\n",
				r.Nodes, beside(r.CPUPerRingMs, results[i].CPUPerRingMs), beside(r.IdleCPUMs, results[i].IdleCPUMs))
		}
	}
	_ = table.Flush()
	return text.String()
}

func beside(ms, first float64) string {
	if ms == 0 || first == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f ms (%.2f×)", ms, ms/first)
}
