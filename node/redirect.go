package node

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// edgeFailedKey is the context key that marks a resume which the client's own edge has not accepted.
type edgeFailedKey struct{}

// redirector decides to which node a client is forwarded if this one does not serve it.
type redirector struct {
	cfg     *Config
	gossip  *gossip.Gossip
	cluster *cluster.Cluster
	signal  *signal.Server
	handoff *handoff
	pins    *regionPins
	edges   *edgeSelector
}

// redirect returns the error by which a client that this node does not take is forwarded to the best other node. A client that was
// forwarded already is refused.
func (rd *redirector) redirect(ctx context.Context, req signal.JoinRequest) error {
	if ctx.Value(forwardedKey{}) != nil {
		return signal.ErrDraining
	}
	to := rd.targetsFor(req)
	if len(to) == 0 {
		return rd.noTarget(req)
	}
	return &signal.HandoffError{Handler: rd.handoff.proxyTo(to[0].Node)}
}

// keepInside returns nil if the room of a join may be on this node. Otherwise it returns the error by which the client is forwarded to a node in
// the room's regions, or refused. It gives the join the pin of its project.
func (rd *redirector) keepInside(ctx context.Context, req *signal.JoinRequest) error {
	var pin mesh.Pin
	asked, err := rd.pins.withProjectPin(req.Room, req.RoomConfig.Regions)
	if err == nil {
		req.RoomConfig.Regions = asked
		pin, err = rd.pins.pinFor(req.Room, asked)
	}
	switch {
	case err != nil:
		return &signal.RefusedError{Status: http.StatusForbidden, Text: "not admitted: " + err.Error()}
	case pin.Allows(rd.cfg.Region):
		return nil
	case ctx.Value(forwardedKey{}) != nil:
		return &signal.RefusedError{Status: http.StatusServiceUnavailable, Text: fmt.Sprintf("the room is pinned to %s: try again", pin)}
	}
	if req.Reconnect && rd.cluster.Inside(pin, req.Claims.Edge) {
		if err := rd.passOnIfMoved(ctx, *req); err != nil {
			return err
		}
	}
	return rd.redirect(ctx, *req)
}

// targetsFor returns the other nodes that can take the client of a join, best first.
func (rd *redirector) targetsFor(req signal.JoinRequest) []api.RankedEdge {
	pin, _ := rd.pins.pinFor(req.Room, req.RoomConfig.Regions) // keepInside has refused a pin that cannot be had.
	to := slices.DeleteFunc(rd.edges.drainTargets(req.RemoteAddr, req.Room), func(e api.RankedEdge) bool { return !rd.cluster.Inside(pin, e.Node) })
	if req.Reconnect && len(to) > 1 && to[0].Node == req.Claims.Edge { // The client's own edge has been tried.
		return to[1:]
	}
	return to
}

// noTarget returns the refusal of a client for which targetsFor has no node.
func (rd *redirector) noTarget(req signal.JoinRequest) error {
	if pin, _ := rd.pins.pinFor(req.Room, req.RoomConfig.Regions); pin != "" {
		return &signal.RefusedError{Status: http.StatusServiceUnavailable, Text: fmt.Sprintf("the room is pinned to %s, and no node is available there: try again later", pin)}
	}
	return signal.ErrDraining
}

// passOnIfMoved returns the error by which the resume of a client that has moved is forwarded to its edge, or nil. Clients resume at the URL with
// which they began, and would otherwise be taken back. If that edge does not accept the client, this node serves it.
func (rd *redirector) passOnIfMoved(ctx context.Context, req signal.JoinRequest) error {
	edge := req.Claims.Edge
	if edge == "" || edge == rd.cfg.ID || ctx.Value(forwardedKey{}) != nil || ctx.Value(edgeFailedKey{}) != nil {
		return nil
	}
	return &signal.HandoffError{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !rd.handoff.tryProxy(edge, w, r) {
			rd.signal.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), edgeFailedKey{}, true)))
		}
	})}
}

// forwardWHIP returns a handler that forwards requests for a session to the node that made it.
func (rd *redirector) forwardWHIP(ctx context.Context, id mesh.NodeID) http.Handler {
	if _, known := rd.gossip.Lookup(id); !known || id == rd.cfg.ID || ctx.Value(forwardedKey{}) != nil {
		return nil
	}
	return rd.handoff.proxyTo(id)
}
