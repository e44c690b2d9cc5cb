package cli

import "fmt"

// Exit codes, besides 0 for success and 1 for any other error.
const (
	ExitUsage       = 2 // invalid arguments or configuration
	ExitUnreachable = 3 // the mesh could not be reached
	ExitIncomplete  = 4 // a backup is readable, but lacks something
)

// ExitError is an error with an exit code.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string { return e.Err.Error() }
func (e *ExitError) Unwrap() error { return e.Err }

// UsageError is fmt.Errorf with the exit code ExitUsage.
func UsageError(format string, args ...any) error {
	return &ExitError{ExitUsage, fmt.Errorf(format, args...)}
}
