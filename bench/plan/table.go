package plan

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
)

// WriteTable writes a plan as Markdown that is also readable as plain text.
func (p Plan) WriteTable(w io.Writer) error {
	var b bytes.Buffer
	fmt.Fprintf(&b, "| region | machine | nodes at peak / trough | clients at peak | cores | memory | to clients | fullest at peak | after a loss | nodes | egress | inter-region, %s a month |\n", p.Currency)
	b.WriteString("|---|---|---|---|---|---|---|---|---|---|---|---|\n")
	peak, trough := 0, 0
	for _, r := range p.Regions {
		full, _ := r.Usage.Fullest()
		after := "–"
		if r.Lost != "" {
			after = fmt.Sprintf("%.0f %% without %s", 100*r.Worst, r.Lost)
		}
		peak, trough = peak+r.Peak, trough+r.Trough
		fmt.Fprintf(&b, "| %s | %s | %d / %d | %.0f | %.1f | %.1f GB | %s | %s %.0f %%%s | %s | %s | %s | %s |\n", r.Name, r.Machine, r.Peak, r.Trough, r.Load.Clients, r.Need.Cores,
			r.Need.Memory/1e9, bits(8*r.Load.BytesOut), r.First, 100*full, mostly(r.Cause), after, Money(r.Nodes), Money(r.Egress), Money(r.Ocean))
	}
	fmt.Fprintf(&b, "| all | | %d / %d | | | | | | | %s | %s | %s |\n\n", peak, trough, Money(p.Nodes), Money(p.Egress), Money(p.Ocean))
	if len(p.Regions) > 1 {
		b.WriteString("Between regions at peak:\n\n| from \\ to |")
		for _, r := range p.Regions {
			fmt.Fprintf(&b, " %s |", r.Name)
		}
		b.WriteString("\n|---|")
		for range p.Regions {
			b.WriteString("---|")
		}
		for _, r := range p.Regions {
			fmt.Fprintf(&b, "\n| %s |", r.Name)
			for _, to := range p.Regions {
				if to.Name == r.Name {
					b.WriteString(" – |")
				} else {
					fmt.Fprintf(&b, " %s |", bits(p.between(r.Name, to.Name)))
				}
			}
		}
		b.WriteString("\n\n")
	}
	p.writeUses(&b)
	fmt.Fprintf(&b, "**%s %s a month.** Prices: %s. Costs of a packet: measured on %s.\n", Money(p.Total), p.Currency, p.PricesOf, p.Calibration)
	p.writeCosts(&b)
	if len(p.OldPrices) > 0 {
		fmt.Fprintf(&b, "\nThese prices are more than half a year old, compare them: %s. To use your own, edit the output of `meridian plan --print-prices` and pass it with `--prices`.\n", strings.Join(p.OldPrices, "; "))
	}
	if len(p.Checks) > 0 {
		b.WriteString("\nPredictions for loads that were not used for the calibration, and the measured values:\n\n")
		_ = WriteChecks(&b, p.Checks) // writing to memory does not fail
	}
	_, err := w.Write(b.Bytes())
	return err
}

// bits formats a bit rate.
func bits(v float64) string {
	switch {
	case v >= 1e9:
		return fmt.Sprintf("%.1f Gbit/s", v/1e9)
	case v >= 1e6:
		return fmt.Sprintf("%.0f Mbit/s", v/1e6)
	default:
		return fmt.Sprintf("%.0f kbit/s", v/1e3)
	}
}

// Money formats an amount with three digits, the accuracy of a plan.
func Money(v float64) string {
	if v < 1 {
		return fmt.Sprintf("%.2f", v)
	}
	step := math.Pow(10, math.Floor(math.Log10(v))-2)
	return fmt.Sprintf("%.0f", math.Round(v/step)*step)
}

// threeDigits is Money for an amount that may be small.
func threeDigits(v float64) string {
	if v >= 100 {
		return Money(v)
	}
	return strconv.FormatFloat(v, 'f', 2-int(math.Floor(math.Log10(v))), 64)
}
