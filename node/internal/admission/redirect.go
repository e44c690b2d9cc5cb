package admission

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/drain"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// acceptTimeout is longer than a node looks for the record of a client that resumes.
const acceptTimeout = 5 * time.Second

// failedEdgesKey is the context key of the edges that have not accepted a WebSocket.
type failedEdgesKey struct{}

func failedEdges(ctx context.Context) []mesh.NodeID {
	failed, _ := ctx.Value(failedEdgesKey{}).([]mesh.NodeID)
	return failed
}

// RedirectorDeps has what NewRedirector builds on.
type RedirectorDeps struct {
	Gossip  *gossip.Gossip
	Cluster *cluster.Cluster
	Handoff *drain.Handoff
	Pins    *edge.Pins
	Edges   *edge.Selector
}

// Redirector decides to which node a client is forwarded if this one does not serve it.
type Redirector struct {
	cfg  Config
	deps RedirectorDeps
}

// NewRedirector creates the redirector.
func NewRedirector(cfg Config, deps RedirectorDeps) *Redirector {
	return &Redirector{cfg: cfg, deps: deps}
}

// redirect returns the error by which a client that this node does not take is forwarded to the best other node. A
// client that was forwarded already is refused.
func (rd *Redirector) redirect(ctx context.Context, req signal.JoinRequest) error {
	if drain.Forwarded(ctx) {
		return signal.ErrDraining
	}
	to := rd.targetsFor(req)
	if len(to) == 0 {
		return rd.noTarget(req)
	}
	return &signal.HandoffError{Handler: rd.deps.Handoff.ProxyTo(to[0].Node)}
}

// keepInside returns nil if the room of a join may be on this node. Otherwise it returns the error by which the client
// is forwarded to a node in the room's regions, or refused. It gives the join the pin of its project.
func (rd *Redirector) keepInside(ctx context.Context, req *signal.JoinRequest) error {
	var pin mesh.Pin
	asked, err := rd.deps.Pins.WithProjectPin(req.Room, req.RoomConfig.Regions)
	if err == nil {
		req.RoomConfig.Regions = asked
		pin, err = rd.deps.Pins.For(req.Room, asked)
	}
	switch {
	case err != nil:
		return &signal.RefusedError{Status: http.StatusForbidden, Text: "not admitted: " + err.Error()}
	case pin.Allows(rd.cfg.Region):
		return nil
	case drain.Forwarded(ctx):
		return &signal.RefusedError{
			Status: http.StatusServiceUnavailable, Text: fmt.Sprintf("the room is pinned to %s: try again", pin),
		}
	}
	if req.Reconnect && rd.deps.Cluster.Inside(pin, req.Claims.Edge) {
		if err := rd.passOnIfMoved(ctx, *req); err != nil {
			return err
		}
	}
	return rd.redirect(ctx, *req)
}

// targetsFor returns the other nodes that can take the client of a join, best first.
func (rd *Redirector) targetsFor(req signal.JoinRequest) []api.RankedEdge {
	pin, _ := rd.deps.Pins.For(req.Room, req.RoomConfig.Regions) // keepInside has refused a pin that cannot be had.
	to := slices.DeleteFunc(rd.deps.Edges.DrainTargets(req.RemoteAddr, req.Room), func(e api.RankedEdge) bool {
		return !rd.deps.Cluster.Inside(pin, e.Node)
	})
	if req.Reconnect && len(to) > 1 && to[0].Node == req.Claims.Edge { // The client's own edge has been tried.
		return to[1:]
	}
	return to
}

// noTarget returns the refusal of a client for which targetsFor has no node.
func (rd *Redirector) noTarget(req signal.JoinRequest) error {
	if pin, _ := rd.deps.Pins.For(req.Room, req.RoomConfig.Regions); pin != "" {
		return &signal.RefusedError{
			Status: http.StatusServiceUnavailable,
			Text:   fmt.Sprintf("the room is pinned to %s, and no node is available there: try again later", pin),
		}
	}
	return signal.ErrDraining
}

// passOnIfMoved returns the error by which the resume of a client that has moved is forwarded to its edge, or nil.
// Clients resume at the URL with which they began, and would otherwise be taken back. If that edge does not accept the
// client, this node serves it.
func (rd *Redirector) passOnIfMoved(ctx context.Context, req signal.JoinRequest) error {
	edge := req.Claims.Edge
	if edge == "" || edge == rd.cfg.Node || drain.Forwarded(ctx) || slices.Contains(failedEdges(ctx), edge) {
		return nil
	}
	return rd.tryEdge(edge, acceptTimeout)
}

// tryEdge returns the error by which a WebSocket is forwarded to an edge. If that does not accept it, its admission on
// this node begins again.
func (rd *Redirector) tryEdge(edge mesh.NodeID, patience time.Duration) error {
	return &signal.HandoffError{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !rd.deps.Handoff.TryProxy(edge, patience, w, r) {
			failed := append(failedEdges(r.Context()), edge)
			rd.deps.Handoff.ServeHere(w, r.WithContext(context.WithValue(r.Context(), failedEdgesKey{}, failed)))
		}
	})}
}

// forwardWHIP returns a handler that forwards requests for a session to the node that made it.
func (rd *Redirector) forwardWHIP(ctx context.Context, id mesh.NodeID) http.Handler {
	if _, known := rd.deps.Gossip.Lookup(id); !known || id == rd.cfg.Node || drain.Forwarded(ctx) {
		return nil
	}
	return rd.deps.Handoff.ProxyTo(id)
}
