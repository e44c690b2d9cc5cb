package admission

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/drain"
	"github.com/meridian-sfu/meridian/services/agents"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file takes the clients of a shared URL (mesh.URLs) to their edges, whichever node they have reached.

// resumeMargin is how long the node of a session may take to resume it, besides the round trips.
const resumeMargin = 250 * time.Millisecond

// arrivalKey is the context key that marks a request by a shared URL. Its value is the mesh.NodeID in the path, or is
// empty if the client has only used the name of the zone.
type arrivalKey struct{}

// SharedURLs returns a handler that notes how a request has arrived, and removes mesh.EdgePath from its path.
func (rd *Redirector) SharedURLs(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rest, named := strings.CutPrefix(r.URL.Path, mesh.EdgePath)
		name, _, _ := strings.Cut(rest, "/")
		edge, err := mesh.ParseNodeID(name)
		// A proxy's own prefix may be "/edge", as in /edge/rtc.
		named = named && err == nil && takesAnyPrefix(r.URL.Path) == takesAnyPrefix(rest[len(name):])
		switch host := (&url.URL{Host: r.Host}).Hostname(); {
		case named:
			r = r.WithContext(context.WithValue(r.Context(), arrivalKey{}, edge))
			below := *r.URL
			below.Path = cmp.Or(rest[len(name):], "/")
			below.RawPath = strings.TrimPrefix(below.RawPath, mesh.EdgePath+name)
			if r.URL = &below; below.Path == "/readyz" {
				rd.redirectProbe(w, r, edge)
				return
			}
		case rd.cfg.Zone != "" && strings.EqualFold(host, rd.cfg.Zone):
			r = r.WithContext(context.WithValue(r.Context(), arrivalKey{}, mesh.NodeID("")))
		}
		next.ServeHTTP(w, r)
	})
}

func takesAnyPrefix(path string) bool { return signal.Handles(path) || agents.Handles(path) }

// redirectProbe sends a client that measures an edge to the edge's own URL. It does so for this node too: a client that
// follows no redirects would otherwise take it for the only one that answers.
func (rd *Redirector) redirectProbe(w http.ResponseWriter, r *http.Request, edge mesh.NodeID) {
	w.Header().Set("Access-Control-Allow-Origin", "*")
	w.Header().Set("Timing-Allow-Origin", "*")
	if n, _ := rd.deps.Gossip.Lookup(edge); n.ClientURL != "" {
		http.Redirect(w, r, mesh.HTTPURL(n.ClientURL)+"/readyz", http.StatusTemporaryRedirect)
		return
	}
	httpapi.JSON.Write(w, httpapi.New(http.StatusServiceUnavailable, "that edge is gone", "GET /v1/edges lists others"))
}

// edgeOf returns the other node that should serve the client of a shared URL, or "".
func (rd *Redirector) edgeOf(ctx context.Context, req *signal.JoinRequest) mesh.NodeID {
	named, shared := ctx.Value(arrivalKey{}).(mesh.NodeID)
	if !shared || drain.Forwarded(ctx) {
		return ""
	}
	var session mesh.NodeID
	if req.Reconnect {
		session = req.Claims.Node
	}
	failed := failedEdges(ctx)
	if moved := req.Claims.Edge; moved != "" && !slices.Contains(failed, moved) {
		named = moved
	}
	if named = cmp.Or(named, session); named == rd.cfg.Node {
		return ""
	}
	q := api.EdgeQuery{Client: req.RemoteAddr, Room: req.Room, Pin: req.RoomConfig.Regions}
	if edge := rd.deps.Edges.Serving(q, named, named == session); edge != rd.cfg.Node && !slices.Contains(failed, edge) {
		return edge
	}
	return ""
}

// passOnToEdge returns the error by which the WebSocket of a shared URL is forwarded to its edge, or nil.
func (rd *Redirector) passOnToEdge(ctx context.Context, req *signal.JoinRequest) error {
	switch edge := rd.edgeOf(ctx, req); {
	case edge == "":
		return nil
	case req.Reconnect && edge == req.Claims.Node:
		// That node answers at once, unless its failure is why the client resumes. The mesh notices that much later.
		rtt, _ := rd.deps.Gossip.RTT(edge)
		return rd.tryEdge(edge, 3*rtt+resumeMargin)
	default:
		return rd.tryEdge(edge, acceptTimeout)
	}
}
