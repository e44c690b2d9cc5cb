package api

import (
	"context"
	"net/http"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/overload"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file says which requests an overloaded node sheds. It always serves health checks, operators, and the lists of edges by which clients fail over.

// neverShed has the methods of the server API that moderate a room or end something.
var neverShed = map[string]bool{
	"DeleteRoom": true, "RemoveParticipant": true, "MutePublishedTrack": true, "UpdateParticipant": true, "UpdateSubscriptions": true,
	"StopEgress": true, "DeleteDispatch": true, "UpdateIngress": true, "DeleteIngress": true,
}

// passGate waits until the node has time for a method of the server API, or refuses it.
func (a *API) passGate(ctx context.Context, p mesh.Project, method string) error {
	if !neverShed[method] && a.deps.Gate.Admit(ctx, p, overload.Request) != nil {
		return twirpError("unavailable", "this node is overloaded: try again in a moment")
	}
	return nil
}

// gated does the same for a route of clients.
func (a *API) gated(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		p, kind := mesh.DefaultProject, overload.Anonymous
		if raw, ok := token.FromRequest(r); ok {
			if claims, err := a.verify(raw); err == nil {
				p, kind = claims.Project, overload.Request
			}
		}
		if a.deps.Gate.Admit(r.Context(), p, kind) != nil {
			httpapi.JSON.Write(w, httpapi.New(http.StatusServiceUnavailable, "this node is overloaded", "try again in a moment, or ask another node"))
			return
		}
		h(w, r)
	}
}
