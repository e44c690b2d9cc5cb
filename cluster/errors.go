package cluster

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Errors that callers branch on. They are wrapped, and so are those of a context. A handler may return them, too.
var (
	// ErrDown means that the node cannot be reached, or fell silent before it answered. It may have executed the request.
	ErrDown = errors.New("the node does not answer")
	// ErrUnknown means that the node's release lacks the method.
	ErrUnknown = errors.New("the node does not know this request")
	// ErrLimit means that a message is too large, or that the node serves too many requests of this one.
	ErrLimit = errors.New("beyond a limit between nodes")
	// ErrInvalid means that a message is malformed.
	ErrInvalid = errors.New("malformed message")
)

var errStopping = fmt.Errorf("%w: it stops", ErrDown)

// maxErrorText limits the characters of an error between nodes, so that it fits into gRPC's headers.
const maxErrorText = 1000

var errorCodes = [...]struct {
	err     error
	code    codes.Code
	outcome string // label in the metric
}{
	{ErrDown, codes.Unavailable, "down"},
	{ErrUnknown, codes.Unimplemented, "unknown"},
	{ErrLimit, codes.ResourceExhausted, "limit"},
	{ErrInvalid, codes.InvalidArgument, "invalid"},
	{context.DeadlineExceeded, codes.DeadlineExceeded, "timeout"},
	{context.Canceled, codes.Canceled, "canceled"},
}

// remoteError has the text of an error from gRPC or from a handler, and matches the error for its code.
type remoteError struct {
	kind error
	text string
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.kind }

// toStatus turns the error of a handler into one that gRPC sends.
func toStatus(err error) error {
	if err == nil {
		return nil
	}
	code := codes.Unknown
	if i := kindOf(err); i < len(errorCodes) {
		code = errorCodes[i].code
	}
	return status.Errorf(code, "%.*s", maxErrorText, err.Error())
}

// kindOf returns the index of an error in errorCodes, or their number if it has none.
func kindOf(err error) int {
	for i, e := range errorCodes {
		if errors.Is(err, e.err) {
			return i
		}
	}
	return len(errorCodes)
}

// fromStatus is the inverse of toStatus. It leaves other errors as they are.
func fromStatus(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	s, ok := status.FromError(err)
	switch {
	case !ok:
		return err
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case s.Code() == codes.Unavailable || s.Code() == codes.Canceled:
		return fmt.Errorf("%w (%.200s)", ErrDown, s.Message())
	}
	remote := &remoteError{text: fmt.Sprintf("%.*s", maxErrorText, s.Message())}
	for _, e := range errorCodes {
		if s.Code() == e.code {
			remote.kind = e.err
		}
	}
	return remote
}
