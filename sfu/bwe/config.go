package bwe

import (
	"errors"
	"fmt"
)

// Bitrate is in bits per second of UDP payload.
type Bitrate int64

// Config contains the start value and the bounds of an estimate.
type Config struct {
	Start   Bitrate // estimate before the first feedback; default 600 kbit/s
	Floor   Bitrate // lowest estimate; default 20 kbit/s
	Ceiling Bitrate // highest estimate; default 100 Mbit/s
}

// DefaultConfig returns the configuration for an unknown client.
func DefaultConfig() Config {
	return Config{Start: 600_000, Floor: 20_000, Ceiling: 100_000_000}
}

// Validate returns all problems of the configuration.
func (c Config) Validate() error {
	var errs []error
	if c.Floor <= 0 {
		errs = append(errs, fmt.Errorf("bwe: floor %d is not positive", c.Floor))
	}
	if c.Start < c.Floor || c.Start > c.Ceiling {
		errs = append(errs, fmt.Errorf("bwe: start %d is not between floor %d and ceiling %d", c.Start, c.Floor, c.Ceiling))
	}
	return errors.Join(errs...)
}
