package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/drain"
	"github.com/meridian-sfu/meridian/node/internal/status"
)

// Node is one process of the mesh.
type Node struct {
	cfg *Config
	log *slog.Logger

	components []component // in the order of their start
	closers    closers     // release the ports if the components never start
	httpAddr   net.Addr
	parts      Parts

	address    *publicAddress
	advertiser *advertiser
	readiness  *status.Readiness
	reloader   *configReloader
	drainer    *drain.Drainer
}

// New creates a node and binds all its ports, so that a port in use is reported here. Run starts the components. If reg
// is also a prometheus.Gatherer, its metrics are served at /metrics.
func New(cfg Config, log *slog.Logger, reg prometheus.Registerer) (*Node, error) {
	a, err := assemble(cfg, log, reg)
	if err != nil {
		return nil, err
	}
	return a.node(), nil
}

// Run runs the node until ctx ends or a component fails. Then it stops the components in the reverse order of their
// start: the HTTP server first, the mesh network and the logs last. It returns the error of the component that failed,
// or nil.
func (n *Node) Run(ctx context.Context) error {
	if err := n.address.find(ctx); err != nil {
		n.closers.close()
		return err
	}
	failed := make(chan error, len(n.components))
	stops := make([]func(), 0, len(n.components))
	for _, c := range n.components {
		own, cancel := context.WithCancel(context.WithoutCancel(ctx))
		done := make(chan struct{})
		go func() {
			defer close(done)
			err := c.run(own)
			switch {
			case own.Err() != nil && (err == nil || errors.Is(err, context.Canceled)):
			case err == nil:
				failed <- fmt.Errorf("node: %s ended unexpectedly", c.name)
			default:
				failed <- fmt.Errorf("node: %s: %w", c.name, err)
			}
		}()
		stops = append(stops, func() { cancel(); <-done })
	}
	n.log.Info("node started", "node", n.cfg.ID, "region", n.cfg.Region, "http", n.httpAddr.String(),
		"mesh", n.advertiser.meshAddress().String())
	var err error
	select {
	case <-ctx.Done():
		n.drainer.BeforeStop()
	case err = <-failed:
	}
	for i := len(stops) - 1; i >= 0; i-- {
		stops[i]()
	}
	n.log.Info("node stopped", "node", n.cfg.ID)
	return err
}

// NotReady returns the reasons why the node cannot accept clients, if any. Once the node has been ready, the loss of
// quorum is no such reason: calls continue, and new rooms are provisional.
func (n *Node) NotReady() []string { return n.readiness.Problems() }

// Reload calls Config.Reread, applies what can change while the node runs, and names what needs a restart. After an
// error nothing has changed.
func (n *Node) Reload() (api.Reloaded, error) { return n.reloader.reload() }

// component is a part of the node that runs for as long as the node does.
type component struct {
	name string
	run  func(context.Context) error
}

// closers releases the ports and files of parts that were built and will not run.
type closers []func() error

func (c *closers) add(f func() error) { *c = append(*c, f) }

func (c *closers) close() {
	for _, f := range slices.Backward(*c) {
		_ = f() // Nothing has been written.
	}
}
