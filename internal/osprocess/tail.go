package osprocess

import (
	"strings"
	"sync"
)

// Tail keeps the end of a program's output.
type Tail struct {
	mu sync.Mutex
	b  []byte // guarded by mu
}

const tailBytes = 2000

// Write implements io.Writer.
func (t *Tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.b = append(t.b, b...)
	t.b = t.b[max(len(t.b)-tailBytes, 0):]
	return len(b), nil
}

// String returns the stored output.
func (t *Tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.TrimSpace(string(t.b))
}
