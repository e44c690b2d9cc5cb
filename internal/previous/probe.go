package previous

import (
	"context"
	"errors"
	"io"

	"github.com/meridian-sfu/meridian/internal/cluster"
)

// probeProtocol asks for a service that no release has. The refusal is the sign of life.
var probeProtocol = protocol{stream: "probe", client: func(ctx context.Context, s io.ReadWriteCloser, _ cluster.Route) cluster.Pipe {
	return probe{&framed{ctx: ctx, stream: s}}
}}

type probe struct{ *framed }

func (probe) Send([]byte) error { return nil }

func (p probe) Receive() ([]byte, error) {
	_, err := p.framed.Receive()
	if errors.Is(err, cluster.ErrUnknown) {
		return nil, nil
	}
	return nil, err
}
