package admin

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// This file reads times as people type them.

const (
	// around is how far from the truth "about 14:02" may be.
	around      = 5 * time.Minute
	aroundUsage = "from five minutes before this time to five minutes after it, or this whole day"
)

// timeFlags select a period.
type timeFlags struct{ at, from, to, since string }

func (f *timeFlags) add(cmd *cobra.Command, atUsage string) {
	cmd.Flags().StringVar(&f.at, "at", "", atUsage)
	cmd.Flags().StringVar(&f.from, "from", "", "from this time on")
	cmd.Flags().StringVar(&f.to, "to", "", "up to this time; without a day it is on that of --from")
	cmd.Flags().StringVar(&f.since, "since", "", "in the latest period of this length, such as 90m or 7d, or from this time on")
	for _, pair := range [...][]string{{"at", "from"}, {"at", "to"}, {"at", "since"}, {"from", "since"}} {
		cmd.MarkFlagsMutuallyExclusive(pair...)
	}
}

// parse returns the period, and the moment of --at: for a day, that is its last. Times without a zone have that of now.
func (f *timeFlags) parse(now time.Time) (p session.Period, at time.Time, _ error) {
	if f.at != "" {
		t, err := parseTypedTime(f.at, now, now)
		switch {
		case err != nil:
			return p, at, cli.UsageError("--at: %w", err)
		case t.lacksClock:
			p = session.Period{From: t.Time, To: t.AddDate(0, 0, 1)}
			return p, p.To.Add(-time.Second), nil
		}
		at = t.latest(now)
		return session.Period{From: at.Add(-around), To: at.Add(around)}, at, nil
	}
	name := "--from"
	if f.since != "" {
		name = "--since"
	}
	if text := cmp.Or(f.from, f.since); text != "" {
		if _, err := userinput.ParseDuration(text); err == nil {
			text += " ago"
		}
		t, err := parseTypedTime(text, now, now)
		if err != nil {
			return p, at, cli.UsageError("%s: %w", name, err)
		}
		p.From = t.latest(now)
	}
	if f.to == "" {
		return p, at, nil
	}
	t, err := parseTypedTime(f.to, now, cmp.Or(p.From, now))
	switch next := t.AddDate(0, 0, 1); {
	case err != nil:
		return p, at, cli.UsageError("--to: %w", err)
	case p.From.IsZero():
		p.To = t.latest(now)
	case !t.Before(p.From):
		p.To = t.Time
	case t.lacksDay && next.Sub(p.From) < 12*time.Hour: // from 23:50 to 00:10
		p.To = next
	default:
		return p, at, cli.UsageError("%s is after --to: %s is after %s", name, p.From.In(now.Location()).Format(time.DateTime), t.In(now.Location()).Format(time.DateTime))
	}
	return p, at, nil
}

// typedTime is a time, and what its text has left out.
type typedTime struct {
	time.Time
	lacksDay, lacksClock bool
}

// latest returns a time without a day as that of yesterday if today's has not come yet.
func (t typedTime) latest(now time.Time) time.Time {
	if t.lacksDay && t.After(now.Add(around)) {
		return t.AddDate(0, 0, -1)
	}
	return t.Time
}

// typedTimeForm matches a day, a clock time and a zone in capitals, each of which may be missing.
var typedTimeForm = regexp.MustCompile(`^(TODAY|YESTERDAY|\d{4}-\d\d-\d\d)?[ T]?(\d\d?(?::\d\d(?::\d\d(?:\.\d+)?)?)?(?: ?[AP]M)?)?(?: ?(Z|UTC|(?:UTC)?[+-]\d\d:\d\d))?$`)

// parseTypedTime reads a time in the zone of now, unless it names another. A time without a day is on that of usualDay.
func parseTypedTime(text string, now, usualDay time.Time) (typedTime, error) {
	bad := fmt.Errorf(`%q is not a time: write it as 14:02, "yesterday 14:02", "2026-03-01 14:02" or "20m ago"`, text)
	plain := strings.ToUpper(strings.Join(strings.Fields(text), " "))
	if plain == "NOW" {
		return typedTime{Time: now}, nil
	}
	if length, ok := strings.CutSuffix(plain, " AGO"); ok {
		d, err := userinput.ParseDuration(strings.ToLower(length))
		if err != nil || d < 0 {
			return typedTime{}, bad
		}
		return typedTime{Time: now.Add(-d)}, nil
	}
	m := typedTimeForm.FindStringSubmatch(plain)
	if m == nil || m[1]+m[2] == "" {
		return typedTime{}, bad
	}
	zone, zoneOK := typedZone(m[3], now.Location())
	clock, clockOK := typedClock(m[2])
	date, err := usualDay.In(zone), error(nil)
	switch m[1] {
	case "":
	case "TODAY":
		date = now.In(zone)
	case "YESTERDAY":
		date = now.In(zone).AddDate(0, 0, -1)
	default:
		date, err = time.Parse(time.DateOnly, m[1])
	}
	if err != nil || !zoneOK || !clockOK || date.Year() < 1970 {
		return typedTime{}, bad
	}
	t := time.Date(date.Year(), date.Month(), date.Day(), clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), zone)
	return typedTime{Time: t, lacksDay: m[1] == "", lacksClock: m[2] == ""}, nil
}

func typedZone(text string, local *time.Location) (*time.Location, bool) {
	if text == "" {
		return local, true
	}
	t, err := time.Parse("Z07:00", cmp.Or(strings.TrimPrefix(text, "UTC"), "Z"))
	_, offset := t.Zone()
	return time.FixedZone("", offset), err == nil
}

func typedClock(text string) (time.Time, bool) {
	for _, layout := range [...]string{"", "15:04", "15:04:05", "3PM", "3:04PM", "3:04:05PM"} {
		if t, err := time.Parse(layout, strings.ReplaceAll(text, " ", "")); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}
