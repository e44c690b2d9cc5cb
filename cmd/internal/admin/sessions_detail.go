package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/report"
)

// detail prints one session. The verdicts follow the table, so that they stay on the screen.
func (t *sessionText) detail(d *report.Detail) {
	s := &d.Session
	t.line("Session %s of %s in room %s", nameCell(s.Session), whoCell(&s.Who), quoteName(s.Room))
	if d.Project != "" {
		t.line("Project: %s", quoteName(d.Project))
	}
	c := s.Client
	if said := slices.DeleteFunc([]string{s.Kind, c.SDK, c.Version, c.Browser, c.OS, c.Network}, func(s string) bool { return s == "" }); len(said) > 0 {
		t.line("Client: %s", quoteNames(said))
	}
	for _, stay := range s.Stays {
		t.line("On %s (%s) %s: %s", stay.Node, stay.Region, t.period(stay.Began, stay.Until), endCell(lastEnd([]session.Stay{stay}, cmp.Or(stay.Reason, "no end is stored"))))
	}
	outage := time.Duration(s.Totals.OutageMs) * time.Millisecond
	t.line("MOS %s, bad for %s of the time, without connection for %s", mosCell(s.MOS), badCell(s.MOS, s.BadShare), outage.Round(100*time.Millisecond))
	if s.Damaged {
		t.line("Warning: a part of the stored timeline is damaged, and left out.")
	}
	t.line("")
	t.line("Samples and events %s", t.period(d.From, d.To))
	t.table(t.entries(s))
	t.line("")
	t.verdicts(d.Verdicts, d.Window, s.Participant)
	t.line("")
	t.next("Everybody in this meeting", "report", shellFlag("room", s.Room), t.timeFlag("at", s.Began))
}

// entries returns the rows of a session's samples and events, in the order of time.
func (t *sessionText) entries(s *report.Measured) [][]string {
	direction := []string{"KBIT/S", "JITTER", "VIDEO", "FROZEN"}
	rows := [][]string{slices.Concat([]string{"TIME", "MOS", "RTT", "UP LOSS"}, direction, []string{"DOWN LOSS"}, direction, []string{"CPU", "STALL", "PATH"})}
	events := s.Events
	addEvent := func() {
		e := events[0]
		text := strings.TrimSpace(strings.ReplaceAll(string(e.Kind)+" "+e.Detail, "_", " "))
		if e.LastedMs > 0 {
			text += " for " + secondsCell(e.LastedMs)
		}
		rows, events = append(rows, []string{t.clock(e.At), "* " + text}), events[1:]
	}
	for i := range s.Samples {
		m := &s.Samples[i]
		for len(events) > 0 && events[0].At.Before(m.At) {
			addEvent()
		}
		rows = append(rows, slices.Concat(
			[]string{t.clock(m.At), mosCell(m.MOS), msCell(m.RTTMs)}, directionCells(&m.Up), directionCells(&m.Down),
			[]string{fmt.Sprintf("%.0f %%", 100*m.Node.CPU), secondsCell(m.Node.StallMs), pathCell(&m.Path)},
		))
	}
	for len(events) > 0 {
		addEvent()
	}
	return rows
}

var layerNames = map[session.Layer]string{session.NoVideo: "none", session.Low: "low", session.Medium: "medium", session.High: "high"}

func directionCells(d *session.Direction) []string {
	video := "-"
	if d.Layer != session.NoVideo || d.Wanted != session.NoVideo {
		if video = layerNames[d.Layer]; d.Layer < d.Wanted {
			video += "<" + layerNames[d.Wanted]
		}
		video += fmt.Sprintf(" %d fps", d.FPS)
	}
	return []string{shareCell(d.Loss), fmt.Sprint(d.Kbps), msCell(d.JitterMs), video, secondsCell(d.FrozenMs)}
}

func pathCell(p *session.Path) string {
	if p.From == "" {
		return "-"
	}
	text := "from " + string(p.From)
	if p.Via != "" {
		text += " via " + string(p.Via)
	}
	text += ", " + msCell(p.RTTMs)
	if p.Loss > 0 || p.Unrepaired > 0 {
		text += fmt.Sprintf(", lost %s, %s after repair", shareCell(p.Loss), shareCell(p.Unrepaired))
	}
	if p.FrozenMs > 0 {
		text += ", frozen for " + secondsCell(p.FrozenMs)
	}
	return text
}

func msCell(ms int) string {
	if ms == 0 {
		return "-"
	}
	return fmt.Sprintf("%d ms", ms)
}

func secondsCell(ms int) string {
	if ms == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f s", float64(ms)/1000)
}
