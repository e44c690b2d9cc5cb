// Package problems collects the problems of a benchmark's configuration, so that its user sees all of them at once.
package problems

import (
	"errors"
	"fmt"
)

// List holds the checks that have failed. Each of its errors begins with Prefix.
type List struct {
	Prefix string
	errs   []error
}

// Require notes a problem unless ok is true.
func (l *List) Require(ok bool, format string, args ...any) {
	if !ok {
		l.errs = append(l.errs, fmt.Errorf(l.Prefix+format, args...))
	}
}

// Err returns all problems, joined, or nil.
func (l *List) Err() error { return errors.Join(l.errs...) }
