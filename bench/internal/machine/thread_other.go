//go:build !linux

package machine

import "time"

// Prefer does nothing on this system.
func Prefer(uint32) {}

// Processors returns nil on this system.
func Processors() []int { return nil }

// StayOn does nothing on this system.
func StayOn(int) {}

func sleep(d time.Duration) { time.Sleep(d) }
