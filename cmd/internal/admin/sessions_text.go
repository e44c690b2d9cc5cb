package admin

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/report"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
)

// This file prints a list of sessions, the report of a room, and the overview.

func (t *sessionText) search(s *sessionSearch) {
	what, filters := "", []string{shellFlag("user", s.user), shellFlag("search", s.filter.Search), shellFlag("room", s.room), shellFlag("call", s.call)}
	for _, part := range [...][2]string{{" of ", s.user}, {" matching ", s.filter.Search}, {" in room ", s.room}, {" in call ", s.call}} {
		if part[1] != "" {
			what += part[0] + quoteName(part[1])
		}
	}
	none, some := "No session", "Sessions"
	if s.filter.Bad {
		none, some, filters = "No bad session", "Bad sessions", append(filters, "--bad")
	}
	t.notStored(s.NotStored)
	timed := s.period != session.Period{}
	if timed {
		what += " " + t.period(s.period.From, s.period.To)
	}
	if len(s.Sessions) == 0 && s.Next == "" {
		t.line("%s%s was found.", none, what)
		t.otherProjects()
		if id := cmp.Or(s.user, s.filter.Search); strings.HasPrefix(id, "PA_") {
			t.next("The session with this ID", "show", shellWord(id))
		}
		if s.namesLeft {
			t.line("Display names were compared in the latest sessions only: give a time, or page through all with --search.")
		}
		if timed {
			t.next("Search at any time", filters...)
		} else if what != "" {
			t.next("The latest sessions of everybody")
		}
		return
	}
	if !timed && len(s.Sessions) > 0 {
		what += ", with times in " + zoneText(s.Sessions[0].Began.In(t.zone))
	}
	t.line("%s%s", some, what)
	t.line("")
	rows := [][]string{{"SESSION", "BEGAN", "LASTED", "ROOM", "WHO", "REGION", "MOS", "BAD", "ENDED"}}
	for i := range s.Sessions {
		one := &s.Sessions[i]
		rows = append(rows, []string{
			nameCell(one.Session), one.Began.In(t.zone).Format(time.DateTime), one.Until.Sub(one.Began).Round(time.Second).String(), nameCell(one.Room),
			whoCell(&one.Who), regionsCell(one.Stays), mosCell(one.MOS), badCell(one.MOS, one.BadShare), outcomeCell(one),
		})
	}
	if len(s.Sessions) > 0 {
		t.table(rows)
	} else {
		t.line("None is among the sessions that this page has examined.")
	}
	for i := range s.Reports {
		t.line("")
		t.room(&s.Reports[i])
	}
	t.line("")
	if len(s.Sessions) > 0 {
		t.afterSearch(s)
	}
	if s.Next != "" {
		limit := ""
		if s.limit != report.DefaultLimit {
			limit = shellFlag("limit", strconv.Itoa(s.limit))
		}
		t.next("Earlier sessions", append(filters, t.timeFlag("from", s.period.From), t.timeFlag("to", s.period.To), limit, shellFlag("after", s.Next))...)
	}
}

func (t *sessionText) notStored(why string) {
	if why != "" {
		t.line("Warning: %s.", why)
	}
}

func (t *sessionText) otherProjects() {
	if t.project == "" {
		t.line("Only one project was searched: default, or that of an administrator's token. --project names another.")
	}
}

// afterSearch names the commands that lead on from the first session of a list.
func (t *sessionText) afterSearch(s *sessionSearch) {
	first := &s.Sessions[0]
	if len(s.Reports) == 0 || !t.nextCause(&s.Reports[0]) {
		t.next("The samples and events of the first session", "show", shellWord(string(first.Session)), t.periodFlags(s.period))
	}
	t.next("The whole meeting of the first session", "report", shellFlag("room", first.Room), t.timeFlag("at", first.Began))
}

func (t *sessionText) report(r *report.Room, call string) {
	t.notStored(r.NotStored)
	if len(r.Sessions) == 0 {
		t.line("No session was found there.")
		t.otherProjects()
		t.next("Search at any time", cmp.Or(shellFlag("call", call), shellFlag("room", r.Room)))
		return
	}
	t.room(r)
	t.line("")
	if !t.nextCause(r) {
		t.next("The samples and events of the first session", "show", shellWord(string(r.Sessions[0].Session)))
	}
	t.next("Other meetings in this room", shellFlag("room", r.Room))
}

// nextCause names the command that shows the longest bad stretch of a room. It reports whether there is one.
func (t *sessionText) nextCause(r *report.Room) bool {
	if len(r.Verdicts) == 0 {
		return false
	}
	v := slices.MaxFunc(r.Verdicts, func(a, b verdict.Verdict) int { return cmp.Compare(a.To.Sub(a.From), b.To.Sub(b.From)) })
	id := v.Session
	if id == "" && len(v.Affected) > 0 {
		id = v.Affected[0]
	}
	if id != "" {
		t.next("The samples around the longest bad stretch", "show", shellWord(string(id)), t.periodFlags(session.Period{From: v.From.Add(-30 * time.Second), To: v.To.Add(30 * time.Second)}))
	}
	return id != ""
}

// axisCells is the width of the time axis.
const axisCells = 60

// room draws the participants of a room on one time axis, and lists the verdicts.
func (t *sessionText) room(r *report.Room) {
	t.line("Room %s %s", quoteName(r.Room), t.period(r.From, r.To))
	t.line("")
	labels := fmt.Sprintf("|%-*s|%-*s%s|", axisCells/2-1, t.clock(r.From), axisCells/2-2-len(time.TimeOnly), t.clock(r.From.Add(r.To.Sub(r.From)/2)), t.clock(r.To))
	rows := [][]string{{"WHO", labels, "MOS", "BAD", "SESSION"}}
	for i := range r.Sessions {
		p := &r.Sessions[i]
		rows = append(rows, []string{whoCell(&p.Who), axisOf(p, r), mosCell(p.MOS), badCell(p.MOS, p.BadShare), nameCell(p.Session)})
	}
	t.table(rows)
	t.line("- in the room   ! suffered   # the cause   x no connection   MOS and BAD are of the whole session")
	t.line("")
	t.verdicts(r.Verdicts, r.Window, r.Sessions...)
}

// axisOf draws a participant's row. Whatever touches a cell marks it, so that a short stretch is seen on a long axis.
func axisOf(p *report.Participant, r *report.Room) string {
	cells := bytes.Repeat([]byte{' '}, axisCells)
	cell := func(at time.Time) int {
		return int(min(max(axisCells*at.Sub(r.From).Seconds()/max(r.To.Sub(r.From).Seconds(), 1), 0), axisCells-1))
	}
	mark := func(from, to time.Time, sign byte) {
		if to.Before(r.From) || from.After(r.To) {
			return
		}
		for i := cell(from); i <= max(cell(from), cell(to.Add(-time.Millisecond))); i++ {
			cells[i] = sign
		}
	}
	for _, s := range p.Stays {
		mark(s.Began, s.Until, '-')
	}
	for _, v := range r.Verdicts {
		if slices.Contains(v.Affected, p.Session) {
			mark(v.From, v.To, '!')
		}
	}
	for _, v := range r.Verdicts {
		if v.Session == p.Session {
			mark(v.From, v.To, '#')
		}
	}
	for _, e := range p.Events {
		if e.Kind == session.Outage {
			mark(e.At, e.End(), 'x')
		}
	}
	return string(cells)
}

const whyNoVerdict = "Moments that are too short get none, nor do the first 15 s of a connection or a camera, " +
	"or a steady long RTT."

// verdicts lists the verdicts, and the sessions that have none although some of their time was bad.
func (t *sessionText) verdicts(verdicts []verdict.Verdict, w report.Window, sessions ...report.Participant) {
	for _, v := range verdicts {
		t.line("%s to %s: %s", t.clock(v.From), t.clock(v.To), v.Text)
	}
	var names []string
	outside := ""
	for i := range sessions {
		s := &sessions[i]
		concerns := func(v verdict.Verdict) bool { return v.Session == s.Session || slices.Contains(v.Affected, s.Session) }
		if s.BadShare == 0 || slices.ContainsFunc(verdicts, concerns) {
			continue
		}
		if names = append(names, whoCell(&s.Who)); s.Began.Before(w.From) || s.Until.After(w.To) {
			outside = " It may lie outside this period."
		}
	}
	if len(names) > 4 {
		names = append(names[:3], fmt.Sprintf("and %d more", len(names)-3))
	}
	if len(names) > 0 {
		t.line("No diagnosis for the bad time of %s.%s", strings.Join(names, ", "), outside)
		t.line(whyNoVerdict)
	} else if len(verdicts) == 0 {
		t.line("No bad stretch was found.")
	}
	if w.Incomplete {
		t.line("Incomplete: %s (--from and --to).", w.Hint)
	}
}

func (t *sessionText) overview(o *report.Overview) {
	t.line("Sessions that began %s", t.period(o.From, o.To))
	t.line("BEFORE is %s", t.period(o.BeforeFrom, o.From))
	if o.Project == "-" {
		t.line("These are all projects together.")
	} else if o.Project != "" {
		t.line("This is the project %s. With --project -, the operator sees all together.", quoteName(o.Project))
	}
	var rows [][]string
	worse := 0
	for _, list := range []struct {
		heading string
		rows    []report.Row
	}{{"ALL", []report.Row{o.Total}}, {"PROJECT", o.Projects}, {"REGION", o.Regions}, {"NETWORK", o.Networks}, {"SDK", o.SDKs}, {"VERSION", o.Versions}} {
		if len(list.rows) > 0 {
			rows = append(rows, nil, []string{list.heading, "SESSIONS", "BEFORE", "MINUTES", "MOS", "BEFORE", "BAD", "BEFORE", "REFUSED", "NO MEDIA", "LIMITED", "NODE FAILED", ""})
		}
		for _, r := range list.rows {
			var name []string
			for _, word := range strings.SplitN(r.Name, " ", 2) { // The name of a version has two words.
				name = append(name, nameCell(word))
			}
			mark := ""
			if r.Worse {
				mark = "worse"
				worse++
			}
			rows = append(rows, []string{
				strings.Join(name, " "), fmt.Sprint(r.Now.Sessions), fmt.Sprint(r.Before.Sessions), fmt.Sprintf("%.0f", r.Now.Minutes),
				mosCell(r.Now.MOS), mosCell(r.Before.MOS), badCell(r.Now.MOS, r.Now.BadShare), badCell(r.Before.MOS, r.Before.BadShare),
				fmt.Sprint(r.Now.Refused), fmt.Sprint(r.Now.NeverConnected), fmt.Sprint(r.Now.Limited), fmt.Sprint(r.Now.NodeFailed), mark,
			})
		}
	}
	t.table(rows)
	t.line("")
	if f := o.Total.Before.Failures; f != o.Total.Now.Failures {
		t.line("In the period before: %d refused, %d without media, %d limited, %d on a failed node.", f.Refused, f.NeverConnected, f.Limited, f.NodeFailed)
	}
	if worse == 0 {
		t.line("Nothing got worse in MOS or bad time by more than chance explains.")
	}
	if o.Project != "-" { // A list is of one project.
		t.next("The sessions of this time", t.periodFlags(session.Period{From: o.From}))
		t.next("The bad ones alone", "--bad", t.periodFlags(session.Period{From: o.From}))
	}
}

// whoCell names a participant as others see it, and as --user finds it.
func whoCell(w *session.Who) string {
	id := cmp.Or(w.User, string(w.Identity))
	if w.Name == "" || w.Name == id {
		return nameCell(id)
	}
	return nameCell(w.Name) + " (" + nameCell(id) + ")"
}

func regionsCell(stays []session.Stay) string {
	var regions []string
	for _, s := range stays {
		if name := nameCell(s.Region); !slices.Contains(regions, name) {
			regions = append(regions, name)
		}
	}
	return strings.Join(regions, ",")
}

// lastEnd returns how the last of some stays has ended, or else the reason that is given.
func lastEnd(stays []session.Stay, stored session.Reason) session.Reason {
	if len(stays) > 0 && stays[len(stays)-1].NodeFailed {
		return "node failed"
	}
	return stored
}

// outcomeCell says how a session ended, and which failures neither that nor its score shows.
func outcomeCell(s *report.Summary) string {
	end := lastEnd(s.Stays, s.Reason)
	text := endCell(end)
	if s.Failures.NodeFailed > 0 && end == s.Reason && end != session.NodeStopped {
		text += " (after a failover)"
	}
	if s.Failures.Limited > 0 {
		text += " (video paused by a limit)"
	}
	return text
}

func endCell(why session.Reason) string {
	return cmp.Or(strings.ReplaceAll(string(why), "_", " "), "-")
}

func mosCell(mos float64) string {
	if mos == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", mos)
}

// badCell formats a bad share, which is known only if the MOS is.
func badCell(mos, share float64) string {
	if mos == 0 {
		return "-"
	}
	return shareCell(share)
}

func shareCell(share float64) string { return fmt.Sprintf("%.1f %%", 100*share) }
