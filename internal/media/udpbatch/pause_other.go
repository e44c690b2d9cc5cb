//go:build !linux || (!amd64 && !arm64)

package udpbatch

import "time"

// Pause lets a goroutine sleep between two reads of a socket, by Go's timers on this system.
type Pause struct{}

// NewPause returns a pause, which must be closed.
func NewPause() *Pause { return &Pause{} }

// Sleep returns after d at the earliest.
func (*Pause) Sleep(d time.Duration) { time.Sleep(d) }

// Close does nothing on this system.
func (*Pause) Close() {}
