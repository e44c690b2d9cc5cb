package sharedconfig

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"regexp"
	"strconv"
)

// This file keeps a text that somebody has edited from overwriting a change that was made meanwhile. The text is
// replaced as a whole, so a draft says in a comment which version it is a copy of. The comment is stored with it.

var draftLine = regexp.MustCompile(`(?m)^# Draft (\w+) of version (\d+)\..*\n?`)

func withoutDraftLine(text []byte) []byte { return draftLine.ReplaceAll(text, nil) }

// Draft returns the text for somebody to edit. Each call names another draft.
func (d Document) Draft() []byte {
	line := fmt.Appendf(nil, "# Draft %.8s of version %d. This line keeps you from undoing somebody else's change.\n",
		rand.Text(), d.Version)
	return append(line, withoutDraftLine(d.Text)...)
}

// Equal reports whether a text is that of the document, whichever draft it is.
func (d Document) Equal(text []byte) bool {
	return bytes.Equal(withoutDraftLine(text), withoutDraftLine(d.Text))
}

// CheckDraft refuses a draft of another version, unless the document has come from the same draft. A text that is no
// draft replaces any version.
func (d Document) CheckDraft(text []byte) error {
	draft, source := draftLine.FindSubmatch(text), draftLine.FindSubmatch(d.Text)
	switch {
	case draft == nil, string(draft[2]) == strconv.FormatUint(d.Version, 10):
	case source != nil && bytes.Equal(source[1], draft[1]):
	default:
		return fmt.Errorf("this text is a copy of version %s, and the shared configuration has version %d by now: "+
			"make your change again in that one, or delete the line that begins with \"# Draft\" to replace it",
			draft[2], d.Version)
	}
	return nil
}
