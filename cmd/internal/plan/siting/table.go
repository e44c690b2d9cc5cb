package siting

import (
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/meridian-sfu/meridian/bench/plan"
)

// WriteTable writes the options, and the regions of the last one, as Markdown.
func (c *Choice) WriteTable(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "| regions | mean RTT | within %d ms | within %d ms | %s a month | where |\n|---|---|---|---|---|---|\n", near, fair, cell(c.Currency))
	for _, o := range c.Options {
		var names []string
		for _, s := range o.Regions {
			names = append(names, cell(s.Name))
		}
		fmt.Fprintf(&b, "| %d | %.0f ms | %s | %s | %s | %s |\n", len(o.Regions), o.Mean, percent(o.Within50), percent(o.Within100), plan.Money(o.Cost), strings.Join(names, ", "))
	}
	fmt.Fprintf(&b, "\nEach row is the best set found among %d regions. RTTs are estimates, from a user to the nearest region.", c.Candidates)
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
