package cluster

import (
	"context"
	"io"
	"log/slog"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// StreamNetwork is what the deprecated constructors of some features take in place of a Network. *meshnet.Network is one.
type StreamNetwork interface {
	HandleService(name string, h func(peer mesh.NodeID, s *meshnet.Stream))
	OpenService(ctx context.Context, peer mesh.NodeID, name string) (*meshnet.Stream, error)
}

// OverStreams returns a Network for NewPrivate. It does not know its own node, so requests to that take the network, too.
func OverStreams(n StreamNetwork) Network { return overStreams{n} }

type overStreams struct{ net StreamNetwork }

func (overStreams) NodeID() mesh.NodeID { return "" }

func (o overStreams) OpenService(ctx context.Context, peer mesh.NodeID, name string) (io.ReadWriteCloser, error) {
	s, err := o.net.OpenService(ctx, peer, name)
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (o overStreams) HandleService(name string, h func(mesh.NodeID, io.ReadWriteCloser)) {
	o.net.HandleService(name, func(peer mesh.NodeID, s *meshnet.Stream) { h(peer, s) })
}

// OrPrivate returns c, or else the result of NewPrivate. run runs only a private cluster, until ctx ends.
func OrPrivate(c *Cluster, feature string, net Network, members func() []mesh.NodeID, log *slog.Logger) (_ *Cluster, run func(ctx context.Context)) {
	if c != nil {
		return c, func(context.Context) {}
	}
	c = NewPrivate(feature, net, members, nil, log)
	return c, func(ctx context.Context) { _ = c.Run(ctx) } // It never fails.
}
