package admin

import (
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/session"
)

// This file lays out the text of 'meridian sessions', in which users have chosen many of the words.

// sessionText gathers the output of a command.
type sessionText struct {
	terminalText
	zone *time.Location
	node string // the flags that select the project and the node, for further commands

	project string // as named by --project
}

func (t *sessionText) clock(at time.Time) string { return at.In(t.zone).Format(time.TimeOnly) }

// period names a period and its zone. Either side may be open.
func (t *sessionText) period(from, to time.Time) string {
	from, to = from.In(t.zone), to.In(t.zone)
	switch {
	case from.IsZero():
		return "before " + to.Format(time.DateTime) + " " + zoneText(to)
	case to.IsZero():
		return "since " + from.Format(time.DateTime) + " " + zoneText(from)
	}
	first, last := from.Format(time.DateTime), strings.TrimPrefix(to.Format(time.DateTime), from.Format(time.DateOnly)+" ")
	if zoneText(from) != zoneText(to) {
		first += " " + zoneText(from)
	}
	return "from " + first + " to " + last + " " + zoneText(to)
}

func zoneText(at time.Time) string {
	switch name, _ := at.Zone(); {
	case name == "UTC":
		return name
	case name == "" || name[0] == '+' || name[0] == '-':
		return at.Format("UTC-07:00")
	}
	return at.Format("MST (UTC-07:00)")
}

// next adds a command that leads further. The words are ready for a shell.
func (t *sessionText) next(purpose string, words ...string) {
	command := "meridian sessions"
	for _, word := range append(words, t.node) {
		if word != "" {
			command += " " + word
		}
	}
	t.line("%s:", purpose)
	t.line("  %s", command)
}

// timeFlag returns a flag whose time means the same on any day and machine, or nothing for the zero time.
func (t *sessionText) timeFlag(name string, at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return shellFlag(name, at.In(t.zone).Format("2006-01-02T15:04:05.999Z07:00"))
}

// periodFlags returns the flags for a period, widened to whole seconds.
func (t *sessionText) periodFlags(p session.Period) string {
	return strings.TrimSpace(t.timeFlag("from", p.From.Truncate(time.Second)) + " " + t.timeFlag("to", p.To.Add(time.Second-1).Truncate(time.Second)))
}

// shellFlag returns a flag with its value as they are typed, or nothing for an empty value.
func shellFlag[T ~string](name string, value T) string {
	if value == "" {
		return ""
	}
	for _, dash := range cli.Dashes {
		if strings.HasPrefix(string(value), dash) { // As a word of its own, tidy might take it for a flag.
			return "--" + name + "=" + shellWord(string(value))
		}
	}
	return "--" + name + " " + shellWord(string(value))
}

var plainWord = regexp.MustCompile(`^[\w./][\w.:/@+-]*$`)

// shellWord quotes a text for a POSIX shell. It writes what is not visible as octal escapes, and also the backslash, which fish reads within quotes.
func shellWord(text string) string {
	switch {
	case plainWord.MatchString(text):
		return text
	case !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) || r == '\\' || r == unicode.ReplacementChar }):
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	word := []byte("$'")
	for _, b := range []byte(text) {
		if plainWord.Match([]byte{b}) {
			word = append(word, b)
		} else {
			word = fmt.Appendf(word, `\%03o`, b)
		}
	}
	return string(word) + "'"
}
