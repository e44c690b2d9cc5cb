package plan

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
)

// Saving is a change of a scenario that lowers its price.
type Saving struct {
	Change string  `json:"change"` // in the scenario's keys
	Means  string  `json:"means"`  // what it takes, or what is given up
	Amount float64 `json:"per_month"`
}

const (
	shownSavings = 3
	leastSaving  = 0.01 // of the price
	// usualDirect is the share of pairs that can reach each other and allow it.
	usualDirect = 0.7
)

// Savings returns the three single changes that would save most, of those that save a per cent. The input must be valid.
func Savings(in Input, c Calibration, prices Prices) (list []Saving) {
	total := Make(in, c, prices).Total
	try := func(change, means string, apply func(*Input)) {
		changed := in
		if apply(&changed); changed.Validate(prices) != nil {
			return
		}
		if amount := total - Make(changed, c, prices).Total; amount >= leastSaving*total && amount > 0 {
			list = append(list, Saving{change, means, amount})
		}
	}
	try("direct_share: 70%", "calls of two go peer-to-peer, and the two learn each other's IP addresses", func(in *Input) { in.Direct = usualDirect })
	try("media: {codec: vp9}", "the same quality, for more CPU on the devices", func(in *Input) { in.Media.Codec = "vp9" })
	kbit := 800.0
	if has := in.Media.SubscriberKbit; has > 0 && has <= kbit {
		kbit = has / 2
	}
	if kbit >= in.Media.leastKbit() {
		try(fmt.Sprintf("media: {subscriber_kbit: %.0f}", kbit), "a bitrate ceiling, under which large videos get a lower layer", func(in *Input) { in.Media.SubscriberKbit = kbit })
	}
	try("media: {all_encodings: false}", "the apps turn dynacast on", func(in *Input) { in.Media.Everything = false })
	try("link_loss: 0", "paths between regions without packet loss need no FEC", func(in *Input) { in.LinkLoss = 0 })
	try("recording: {composed_share: 0}", "recordings stay separate tracks", func(in *Input) { in.Recording.Composed = 0 })
	days := math.Ceil(in.Recording.KeepDays / 2)
	try(fmt.Sprintf("recording: {keep_days: %g}", days), "recordings are deleted sooner", func(in *Input) { in.Recording.KeepDays = days })
	if in.Redundancy == "region" {
		try("redundancy: node", "the others may be overloaded if a region fails at peak", func(in *Input) { in.Redundancy = "node" })
	}
	slices.SortStableFunc(list, func(a, b Saving) int { return cmp.Compare(b.Amount, a.Amount) })
	return list[:min(len(list), shownSavings)]
}

// WriteSavings writes the savings of a plan as Markdown, or nothing if there are none.
func (p Plan) WriteSavings(w io.Writer, list []Saving) error {
	if len(list) == 0 {
		return nil
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "\nThe changes that would save most, each by itself:\n\n| change | saves, %s a month | what it means |\n|---|---|---|\n", p.Currency)
	for _, s := range list {
		fmt.Fprintf(&b, "| `%s` | %s (%.0f %%) | %s |\n", s.Change, Money(s.Amount), 100*s.Amount/p.Total, s.Means)
	}
	_, err := b.WriteTo(w)
	return err
}
