package report

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/meridian-sfu/meridian/internal/session"
)

// minBadShare is more than one bad minute in an hour.
const minBadShare = 0.02

// Filter selects sessions by what the database has no index for. The zero value keeps all.
type Filter struct {
	Bad    bool
	Search string // part of the display name, identity, user or room, ignoring case and accents
}

// Keeps reports whether a session passes the filter.
func (f Filter) Keeps(s *Summary) bool {
	if f.Bad && !isBad(&s.Timeline) {
		return false
	}
	part := fold(f.Search)
	return part == "" || slices.ContainsFunc([]string{s.Name, string(s.Identity), s.User, s.Room}, func(text string) bool {
		return strings.Contains(fold(text), part)
	})
}

func isBad(t *session.Timeline) bool {
	return t.Totals.BadShare() >= minBadShare || t.Failures != (session.Failures{}) || t.Reason == session.ConnectionLost || t.Reason == session.Failed
}

func fold(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Mn, r) {
			return -1
		}
		return unicode.ToLower(r)
	}, norm.NFKD.String(text))
}
