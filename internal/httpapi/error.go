package httpapi

// Error is the reason for which a request is refused. Its texts are for the client.
type Error struct {
	Status int    // HTTP status
	Code   string // for programs and metrics; may be empty
	Text   string // the cause
	Hint   string // the solution; may be empty
}

// New returns an error without a code.
func New(status int, text, hint string) *Error { return &Error{Status: status, Text: text, Hint: hint} }

// Coded returns an error with a code.
func Coded(status int, code, text, hint string) *Error { return &Error{status, code, text, hint} }

// Error implements error.
func (e *Error) Error() string {
	if e.Code == "" {
		return e.Text
	}
	return e.Code + ": " + e.Text
}
