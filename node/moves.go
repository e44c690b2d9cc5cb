package node

import (
	"context"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/metric"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/localroom"
	"github.com/meridian-sfu/meridian/node/signal"
)

// This file moves calls to edges that are known to be much nearer to their clients. node/localroom/relocate.go has the sessions' part.

const (
	moveRoundPause = 5 * time.Second        // It lies between two rounds over all clients.
	moveCheckPause = 10 * time.Millisecond  // It follows each client that stays.
	movePause      = 500 * time.Millisecond // It follows each client that moves.
)

func (n *Node) buildMoves(reg prometheus.Registerer) error {
	n.moves = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "meridian_edge_moves_total", Help: "Clients that this node asked to move to an edge that is much nearer to them.",
	})
	return metric.Register(reg, n.moves)
}

// runMoves looks at one client after the other, until ctx ends.
func (n *Node) runMoves(ctx context.Context) error {
	if n.cfg.Geo.NoMoves || n.cfg.Geo.NoLearning {
		<-ctx.Done()
	}
	for wait.For(ctx, moveRoundPause) {
		for _, r := range n.rooms.All() {
			for _, c := range r.Movable() {
				pause := moveCheckPause
				if n.moveIfFar(c) {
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
func (n *Node) moveIfFar(c localroom.Movable) bool {
	if n.drain.active.Load() {
		return false
	}
	q := api.EdgeQuery{Client: c.Client, Room: c.Room}
	edges, _, err := n.edgesFor(q, n.candidates())
	if err != nil {
		return false
	}
	p := n.plan(q, edges)
	to, ok := p.Better(n.cfg.ID, c.RTT, edges)
	if !ok || !c.Session.Relocate(to.ID, signal.Destination{Region: to.Region, URL: to.ClientURL, Distance: to.Distance}) {
		return false
	}
	n.moves.Inc()
	n.log.Info("moving a participant to a nearer edge", "room", c.Room, "participant", c.Session.Participant(), "node", to.ID,
		"rtt", c.RTT.Round(time.Millisecond).String(), "expected", to.ExpectedRTT.Round(time.Millisecond).String())
	return true
}

// edgeFailedKey is the context key that marks a resume which the client's own edge has not accepted.
type edgeFailedKey struct{}

// passOnIfMoved returns the error by which the resume of a client that has moved is forwarded to its edge, or nil. Clients resume at the URL with
// which they began, and would otherwise be taken back. If that edge does not accept the client, this node serves it.
func (n *Node) passOnIfMoved(ctx context.Context, req signal.JoinRequest) error {
	edge := req.Claims.Edge
	if edge == "" || edge == n.cfg.ID || ctx.Value(forwardedKey{}) != nil || ctx.Value(edgeFailedKey{}) != nil {
		return nil
	}
	return &signal.HandoffError{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !n.handoff.tryProxy(edge, w, r) {
			n.signal.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), edgeFailedKey{}, true)))
		}
	})}
}
