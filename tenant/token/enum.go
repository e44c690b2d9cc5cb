package token

import (
	"strings"
	"unicode"
)

// EnumName returns the name of an enumeration value in the form used by LiveKit's SDKs in claims: "screen_share". Other
// applications write "SCREEN_SHARE", "ScreenShare" or "screen-share".
func EnumName(s string) string {
	var b strings.Builder
	lower := false // the previous letter was lower case
	for _, r := range strings.TrimSpace(s) {
		switch {
		case r == '-' || r == ' ':
			r, lower = '_', false
		case unicode.IsUpper(r):
			if lower {
				b.WriteByte('_')
			}
			r, lower = unicode.ToLower(r), false
		default:
			lower = unicode.IsLower(r)
		}
		b.WriteRune(r)
	}
	return b.String()
}

func enumNames(list []string) []string {
	if list == nil {
		return nil
	}
	names := make([]string, len(list))
	for i, s := range list {
		names[i] = EnumName(s)
	}
	return names
}
