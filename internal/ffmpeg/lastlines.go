package ffmpeg

import (
	"regexp"
	"strings"
	"sync"
)

// LastLines keeps the end of what a child process writes to its standard error. It is safe for concurrent use.
type LastLines struct {
	mu   sync.Mutex
	text []byte // guarded by mu
}

const maxMessageBytes = 400

var address = regexp.MustCompile(` @ 0x[0-9a-f]+`)

// Write implements io.Writer.
func (l *LastLines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, b...)
	l.text = l.text[:copy(l.text, l.text[max(0, len(l.text)-maxMessageBytes):])]
	return len(b), nil
}

// String returns the text in one line.
func (l *LastLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(strings.Fields(address.ReplaceAllString(strings.ToValidUTF8(string(l.text), ""), "")), " ")
}
