package admin

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose"
)

const (
	barWidth         = 24
	progressLogEvery = 10 * time.Second // where no terminal can redraw a line
)

// progressBar shows how far a job is: in one line of a terminal, or else in a line now and then.
type progressBar struct {
	w        io.Writer
	terminal bool
	began    time.Time
	from     time.Duration // what was done at began
	printed  time.Time
}

func newProgressBar(w io.Writer) *progressBar {
	b := &progressBar{w: w}
	if f, ok := w.(*os.File); ok && os.Getenv("TERM") != "dumb" {
		info, err := f.Stat()
		b.terminal = err == nil && info.Mode()&os.ModeCharDevice != 0
	}
	return b
}

func (b *progressBar) show(p compose.Progress) {
	if b.began.IsZero() {
		b.began, b.printed, b.from = time.Now(), time.Now(), p.Done
		if p.Done > 0 && p.Total > 0 {
			_, _ = fmt.Fprintf(b.w, "going on at %s\n", clockTime(p.Done))
		}
	}
	b.print(progressLine(p, p.Done-b.from, time.Since(b.began)))
}

func (b *progressBar) print(line string) {
	switch {
	case b.terminal:
		_, _ = fmt.Fprintf(b.w, "\r%s\x1b[K", line)
	case time.Since(b.printed) >= progressLogEvery:
		b.printed = time.Now()
		_, _ = fmt.Fprintln(b.w, line)
	}
}

func (b *progressBar) clear() {
	if b.terminal && !b.began.IsZero() {
		_, _ = io.WriteString(b.w, "\r\x1b[K")
	}
}

// progressLine describes a job that has composed so much of its recording in the time spent.
func progressLine(p compose.Progress, composed, spent time.Duration) string {
	if p.Total == 0 {
		return "live  " + clockTime(p.Done)
	}
	share := min(1, float64(p.Done)/float64(p.Total))
	full := int(share * barWidth)
	line := fmt.Sprintf("[%s%s] %3.0f%%  %s of %s", strings.Repeat("=", full), strings.Repeat(" ", barWidth-full), 100*share,
		clockTime(p.Done), clockTime(p.Total))
	if composed > 0 && spent >= time.Second {
		speed := float64(composed) / float64(spent)
		line += fmt.Sprintf("  %.1fx  %s left", speed, clockTime(time.Duration(float64(max(0, p.Total-p.Done))/speed)))
	}
	return line
}

func clockTime(d time.Duration) string {
	s := int(d.Round(time.Second) / time.Second)
	return fmt.Sprintf("%d:%02d:%02d", s/3600, s/60%60, s%60)
}
