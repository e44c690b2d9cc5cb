package siting

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/bench/plan"
)

// WriteTable writes the options, and the regions of the last one, as Markdown.
func (c *Choice) WriteTable(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "| regions | mean RTT | within %d ms | within %d ms | %s a month | where |\n|---|---|---|---|---|---|\n", near, fair, cell(c.Currency))
	for _, o := range c.Options {
		fmt.Fprintf(&b, "| %d | %s |\n", len(o.Regions), o.cells())
	}
	for _, a := range c.Cheaper {
		fmt.Fprintf(&b, "| %d with `--clouds %s` | %s |\n", len(a.Regions), cell(a.Cloud), a.cells())
	}
	fmt.Fprintf(&b, "\nEach row is the best set found among %d regions", c.Candidates)
	if len(c.Cheaper) > 0 {
		b.WriteString(", or among those of a cheaper cloud")
	}
	b.WriteString(". RTTs are estimates, from a user to the nearest region.")
	if c.people.table.Pairs() > 0 {
		fmt.Fprintf(&b, " Those of %s of the users come from your measurements.", percent(c.last().Measured))
	}
	b.WriteString(c.guesses())
	if c.Guessed {
		fmt.Fprintf(&b, " The users of a region are taken to live within %d km of it: describe them under `people` if they do not.", regionRadius)
	}
	fmt.Fprintf(&b, "\n%s\n\n| region | cloud | place | share of users |\n|---|---|---|---|\n", strings.Join(c.Credits, " "))
	for _, s := range c.last().Regions {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", cell(s.Name), cell(s.Cloud), cell(s.Place), percent(s.People))
	}
	_, err := io.WriteString(w, b.String()+"\n")
	return err
}

func (c *Choice) last() Option { return c.Options[len(c.Options)-1] }

// guesses names the paths of the last option that are most worth measuring, and explains the ranges in the table.
func (c *Choice) guesses() (text string) {
	const mostNamed = 5
	if shares := c.last().Guesses; len(shares) > 0 {
		total := 0.0
		paths := slices.SortedFunc(maps.Keys(shares), func(a, b string) int { return cmp.Or(cmp.Compare(shares[b], shares[a]), cmp.Compare(a, b)) })
		for _, path := range paths {
			total += shares[path]
		}
		text = fmt.Sprintf(" **%s of the users cross a border without measurements**, where an RTT can be off by 100 ms. Measure %s, and pass that with `--rtt FILE`.",
			percent(total), strings.Join(paths[:min(len(paths), mostNamed)], ", "))
	}
	if slices.ContainsFunc(c.Options, func(o Option) bool { return o.Guessed100 > 0 }) {
		text += " The low end of a range leaves out the users who cross an unmeasured border."
	}
	return text
}

// cells returns the option's row, without its first cell.
func (o Option) cells() string {
	var names []string
	for _, s := range o.Regions {
		names = append(names, cell(s.Name))
	}
	return fmt.Sprintf("%.0f ms | %s | %s | %s | %s", o.Mean, span(o.Within50, o.Guessed50), span(o.Within100, o.Guessed100), plan.Money(o.Cost), strings.Join(names, ", "))
}

// span writes a share as a range if a part of it is guessed.
func span(share, guessed float64) string {
	low, high := percent(share-guessed), percent(share)
	if low == high {
		return high
	}
	return strings.TrimSuffix(low, " %") + " to " + high
}

// cell keeps a user's text within its cell of a table.
var cell = strings.NewReplacer("|", `\|`, "\n", " ").Replace

// percent says 100 % only for everybody, and 0 % only for nobody.
func percent(share float64) string {
	rounded := math.Round(100 * share)
	switch {
	case rounded == 100 && share < 1-1e-9:
		rounded = 99
	case rounded == 0 && share > 0:
		return "<1 %"
	}
	return fmt.Sprintf("%.0f %%", rounded)
}
