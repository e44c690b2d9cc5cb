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

var errorCodes = []struct {
	err  error
	code codes.Code
}{
	{ErrDown, codes.Unavailable},
	{ErrUnknown, codes.Unimplemented},
	{ErrLimit, codes.ResourceExhausted},
	{ErrInvalid, codes.InvalidArgument},
	{context.DeadlineExceeded, codes.DeadlineExceeded},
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
	for _, e := range errorCodes {
		if errors.Is(err, e.err) {
			return status.Error(e.code, err.Error())
		}
	}
	return status.Error(codes.Unknown, err.Error())
}

// fromStatus is the inverse of toStatus. It leaves other errors as they are.
func fromStatus(ctx context.Context, err error) error {
	s, ok := status.FromError(err)
	switch {
	case err == nil || !ok:
		return err
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case s.Code() == codes.Unavailable || s.Code() == codes.Canceled:
		return fmt.Errorf("%w (%.200s)", ErrDown, s.Message())
	}
	remote := &remoteError{text: fmt.Sprintf("%.1000s", s.Message())}
	for _, e := range errorCodes {
		if s.Code() == e.code {
			remote.kind = e.err
		}
	}
	return remote
}
