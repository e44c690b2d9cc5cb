package scenes

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/bench/stage"
)

// course summarizes samples by second.
func course(samples []Sample, steps []Step, began []int64) (out []Second) {
	if len(samples) == 0 {
		return nil
	}
	last, step, frames := 0, 0, 0 // last is the last sample of the previous second
	for i := range samples {
		s := &samples[i]
		for _, x := range s.Sources {
			frames += len(x.Shown)
		}
		if s.At-samples[last].At < 1000 {
			continue
		}
		for step+1 < len(steps) && s.At >= began[step+1]+500 {
			step++
		}
		part := samples[last : i+1]
		seconds := millis(s.At - samples[last].At).Seconds()
		now := Second{
			At: millis(s.At - began[0]).Seconds(), Rate: steps[step].Rate, Video: int64(float64(videoBits(part)) / seconds),
			FPS: float64(frames) / seconds, Sound: concealed(part),
		}
		for _, x := range s.Sources {
			if x.Kind == "video" && x.Paused {
				now.Paused++
			}
		}
		out = append(out, now)
		last, frames = i, 0
	}
	return out
}

// columns are the values shown for a step.
var columns = []struct {
	title string
	text  func(*Outcome) string
}{
	{"longest freeze, ms (over 500 ms)", func(o *Outcome) string { return fmt.Sprintf("%.0f (%d)", o.Freeze, o.Freezes) }},
	{"audio concealed, %", func(o *Outcome) string { return fmt.Sprintf("%.1f", o.Concealed*100) }},
	{"path used for video, %", func(o *Outcome) string { return fmt.Sprintf("%.0f", o.Video*100) }},
	{"speaker, fps (px)", func(o *Outcome) string { return fmt.Sprintf("%.0f (%d)", o.FPS, o.Width) }},
	{"others, fps (paused)", func(o *Outcome) string { return fmt.Sprintf("%.0f (%.1f)", o.Tiles, o.Paused) }},
	{"stable (audio only) after, s", func(o *Outcome) string {
		if o.AudioOnly == nil {
			return seconds(o.Stable)
		}
		return fmt.Sprintf("%s (%s)", seconds(o.Stable), seconds(o.AudioOnly))
	}},
	{"speaker, all seen after, s", func(o *Outcome) string { return seconds(o.Seen) + ", " + seconds(o.AllSeen) }},
	{"missed", func(o *Outcome) string { return cmp.Or(strings.Join(o.Missed, ", "), "–") }},
}

// noteStall is the stall of a page in milliseconds from which the table mentions it.
const noteStall = 100

// WriteTable writes runs as Markdown: a line for each step and round, with the servers side by side.
func WriteTable(w io.Writer, runs []*Result) error {
	var rounds [][]*Result
	for _, r := range runs {
		last := len(rounds) - 1
		if last < 0 || slices.ContainsFunc(rounds[last], func(other *Result) bool { return other.Server == r.Server }) {
			rounds = append(rounds, nil)
			last++
		}
		rounds[last] = append(rounds[last], r)
	}
	if len(rounds) == 0 {
		return nil
	}
	var names, notes []string
	for _, r := range rounds[0] {
		names = append(names, r.Server)
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "| %s |", stage.Label(names...))
	for _, c := range columns {
		fmt.Fprintf(&b, " %s |", c.title)
	}
	fmt.Fprintf(&b, "\n%s|\n", strings.Repeat("|---", 1+len(columns)))
	for i, step := range runs[0].Steps {
		for _, round := range rounds {
			fmt.Fprintf(&b, "| %s |", step.Step)
			for _, c := range columns {
				var cells []string
				for _, r := range round {
					cells = append(cells, c.text(&r.Steps[i]))
				}
				fmt.Fprintf(&b, " %s |", strings.Join(cells, " / "))
			}
			b.WriteString("\n")
			for _, r := range round {
				if stall := r.Steps[i].Stall; stall > noteStall {
					notes = append(notes, fmt.Sprintf("%s, %s: the browser had no CPU for %.0f ms.\n", step.Step,
						stage.Label(r.Server), stall))
				}
			}
		}
	}
	for _, note := range notes {
		b.WriteString("\n" + note)
	}
	_, err := w.Write(b.Bytes())
	return err
}

func seconds(ms *float64) string {
	if ms == nil {
		return "never"
	}
	return fmt.Sprintf("%.1f", *ms/1000)
}
