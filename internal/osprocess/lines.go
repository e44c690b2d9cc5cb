package osprocess

import (
	"io"
	"strings"
	"sync"
)

// LineWriter writes complete lines of several processes to one writer.
type LineWriter struct {
	mu sync.Mutex
	To io.Writer
}

// Write implements io.Writer.
func (l *LineWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.To.Write(b)
}

// Prefixed returns a writer for one process, whose lines begin with the prefix.
func (l *LineWriter) Prefixed(prefix string) io.Writer {
	return &prefixWriter{to: l, prefix: prefix}
}

// prefixWriter adds a prefix to every line. Lines longer than maxLogLine are split.
type prefixWriter struct {
	to      *LineWriter
	prefix  string
	pending []byte
}

const maxLogLine = 64 << 10

func (p *prefixWriter) Write(b []byte) (int, error) {
	p.pending = append(p.pending, b...)
	for {
		i := strings.IndexByte(string(p.pending), '\n')
		if i < 0 && len(p.pending) < maxLogLine {
			return len(b), nil
		}
		if i < 0 {
			i = len(p.pending) - 1
		}
		line := append([]byte(p.prefix), p.pending[:i+1]...)
		p.pending = p.pending[i+1:]
		if _, err := p.to.Write(line); err != nil {
			return 0, err
		}
	}
}
