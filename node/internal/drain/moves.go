package drain

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/metric"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file moves calls to edges that are known to be much nearer to their clients. sfu/localroom/relocate.go has the
// sessions' part.

const (
	moveRoundPause = 5 * time.Second        // between two rounds over all clients
	moveCheckPause = 10 * time.Millisecond  // after each client that stays
	movePause      = 500 * time.Millisecond // after each client that moves
)

// MoverDeps has what NewMover builds on.
type MoverDeps struct {
	Draining *State
	Rooms    *localroom.Registry
	Pins     *edge.Pins
	Edges    *edge.Selector
}

// Mover moves connected clients to nearer edges.
type Mover struct {
	cfg  Config
	deps MoverDeps
	log  *slog.Logger

	moves prometheus.Counter
}

// NewMover creates the mover, and registers its metric.
func NewMover(cfg Config, deps MoverDeps, log *slog.Logger, reg prometheus.Registerer) (*Mover, error) {
	moves := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "meridian_edge_moves_total",
		Help: "Clients that this node asked to move to an edge that is much nearer to them.",
	})
	return &Mover{cfg: cfg, deps: deps, log: log, moves: moves}, metric.Register(reg, moves)
}

// Run looks at one client after the other, until ctx ends.
func (m *Mover) Run(ctx context.Context) error {
	if m.cfg.NoMoves {
		<-ctx.Done()
	}
	for wait.For(ctx, moveRoundPause) {
		for _, r := range m.deps.Rooms.All() {
			for _, c := range r.Movable() {
				pause := moveCheckPause
				if m.moveIfFar(c) {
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
func (m *Mover) moveIfFar(c localroom.Movable) bool {
	if m.deps.Draining.Active() {
		return false
	}
	q := api.EdgeQuery{Client: c.Client, Room: c.Room}
	edges, pin, err := m.deps.Pins.EdgesFor(q, m.deps.Edges.Candidates())
	if err != nil {
		return false
	}
	p := m.deps.Edges.Plan(q, edges)
	to, ok := p.Better(m.cfg.Node, c.RTT, edges)
	if !ok {
		return false
	}
	url := m.deps.Edges.URLOf(&to.NodeInfo, pin)
	if !c.Session.Relocate(to.ID, signal.Destination{Region: to.Region, URL: url, Distance: to.Distance}) {
		return false
	}
	m.moves.Inc()
	m.log.Info("moving a participant to a nearer edge", "room", c.Room, "participant", c.Session.Participant(),
		"node", to.ID,
		"rtt", c.RTT.Round(time.Millisecond).String(), "expected", to.ExpectedRTT.Round(time.Millisecond).String())
	return true
}
