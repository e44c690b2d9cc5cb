package node

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/metric"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file moves calls to edges that are known to be much nearer to their clients. sfu/localroom/relocate.go has the sessions' part.

const (
	moveRoundPause = 5 * time.Second        // between two rounds over all clients
	moveCheckPause = 10 * time.Millisecond  // after each client that stays
	movePause      = 500 * time.Millisecond // after each client that moves
)

func (n *Node) buildMoves(reg prometheus.Registerer) error {
	n.moves = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "meridian_edge_moves_total", Help: "Clients that this node asked to move to an edge that is much nearer to them.",
	})
	return metric.Register(reg, n.moves)
}

// edgeMover moves connected clients to nearer edges.
type edgeMover struct {
	cfg      *Config
	log      *slog.Logger
	rooms    *localroom.Registry
	moves    prometheus.Counter
	draining *atomic.Bool
	pins     *regionPins
	edges    *edgeSelector
}

// run looks at one client after the other, until ctx ends.
func (em *edgeMover) run(ctx context.Context) error {
	if em.cfg.Geo.NoMoves || em.cfg.Geo.NoLearning {
		<-ctx.Done()
	}
	for wait.For(ctx, moveRoundPause) {
		for _, r := range em.rooms.All() {
			for _, c := range r.Movable() {
				pause := moveCheckPause
				if em.moveIfFar(c) {
					pause = movePause
				}
				if !wait.For(ctx, pause) {
					return nil
				}
			}
		}
	}
	return nil
}

// moveIfFar asks a client to move if another edge is much better for it, and reports whether it did.
func (em *edgeMover) moveIfFar(c localroom.Movable) bool {
	if em.draining.Load() {
		return false
	}
	q := api.EdgeQuery{Client: c.Client, Room: c.Room}
	edges, _, err := em.pins.edgesFor(q, em.edges.candidates())
	if err != nil {
		return false
	}
	p := em.edges.plan(q, edges)
	to, ok := p.Better(em.cfg.ID, c.RTT, edges)
	if !ok || !c.Session.Relocate(to.ID, signal.Destination{Region: to.Region, URL: to.ClientURL, Distance: to.Distance}) {
		return false
	}
	em.moves.Inc()
	em.log.Info("moving a participant to a nearer edge", "room", c.Room, "participant", c.Session.Participant(), "node", to.ID,
		"rtt", c.RTT.Round(time.Millisecond).String(), "expected", to.ExpectedRTT.Round(time.Millisecond).String())
	return true
}
