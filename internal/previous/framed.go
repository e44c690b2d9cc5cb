package previous

import (
	"context"
	"io"

	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// framed is a pipe on which each message follows its length.
type framed struct {
	ctx                   context.Context //nolint:containedctx // It ends the stream.
	stream                io.ReadWriteCloser
	sendLimit, fetchLimit int
}

func (f *framed) Send(b []byte) error {
	if len(b) > f.sendLimit {
		return explain(f.ctx, meshnet.ErrMessageTooLarge)
	}
	return explain(f.ctx, meshnet.WriteBytes(f.stream, b))
}

func (f *framed) Receive() ([]byte, error) {
	b, err := meshnet.ReadBytes(f.stream, f.fetchLimit)
	return b, explain(f.ctx, err)
}

func (f *framed) CloseSend() error {
	if s, ok := f.stream.(interface{ CloseWrite() error }); ok {
		return s.CloseWrite()
	}
	return nil
}
