// Package browser runs the scripts of web/e2e on a stage. Each drives Chromium, takes commands as lines, and reports in lines of JSON.
package browser

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/bench/stage"
)

// Browser is a script whose messages have the type M. The zero value is ready for Start.
type Browser[M any] struct {
	*stage.Program
	arrived chan struct{} // wakes Ask; capacity 1

	mu       sync.Mutex
	messages []M // guarded by mu
}

// Start runs a command with further arguments in a host, until the stage closes. Lines that are not an M are skipped.
func (b *Browser[M]) Start(s *stage.Stage, host, name string, command []string, args ...string) (err error) {
	b.arrived = make(chan struct{}, 1)
	b.Program, err = s.Start(host, name, slices.Concat(command, args), func(line []byte) {
		var m M
		if json.Unmarshal(line, &m) == nil {
			b.Add(m)
		}
	})
	return err
}

// Add records messages.
func (b *Browser[M]) Add(messages ...M) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.messages = append(b.messages, messages...)
	select {
	case b.arrived <- struct{}{}:
	default:
	}
}

// Messages returns the messages since the last Clear, which the caller must not change.
func (b *Browser[M]) Messages() []M {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clip(b.messages)
}

// Ready reports whether there is a message.
func (b *Browser[M]) Ready() bool { return len(b.Messages()) > 0 }

// Latest returns the newest message. The browser must be Ready.
func (b *Browser[M]) Latest() M {
	all := b.Messages()
	return all[len(all)-1]
}

// Clear drops all messages.
func (b *Browser[M]) Clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.messages = nil
}

// Ask sends a command as JSON, and returns the next message. It must not be called concurrently with itself or Clear.
func (b *Browser[M]) Ask(command any, timeout time.Duration) (reply M, err error) {
	b.Clear()
	line, err := json.Marshal(command)
	if err == nil {
		err = b.Tell(string(line))
	}
	for deadline := time.After(timeout); err == nil && !b.Ready(); {
		select {
		case <-b.arrived:
		case <-b.Done():
			err = errors.New("it ended")
		case <-deadline:
			err = fmt.Errorf("no reply within %v", timeout)
		}
	}
	if !b.Ready() {
		return reply, fmt.Errorf("browser: %w: %s", err, b.Said())
	}
	return b.Messages()[0], nil
}
