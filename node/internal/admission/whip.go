package admission

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/sfu/whip"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file admits the clients of WHIP and WHEP, which publish and watch with HTTP alone.

// WHIPDeps has what NewWHIP builds on.
type WHIPDeps struct {
	Ingresses  *ingress.Service
	Keys       func() token.Keys // the API keys in force
	ClientAddr func(*http.Request) netip.Addr
	Signal     *signal.Server
	Codecs     *Codecs
	Admitter   *Admitter
	Redirector *Redirector
}

// WHIP authenticates WHIP and WHEP requests, and starts their admission.
type WHIP struct {
	deps WHIPDeps
}

// NewWHIP creates the bridge.
func NewWHIP(deps WHIPDeps) *WHIP {
	return &WHIP{deps: deps}
}

// ServerDeps returns what package whip needs of the node.
func (w *WHIP) ServerDeps() whip.Deps {
	return whip.Deps{
		Admit: w.admit, Project: w.projectOf, ReadOffer: readWHIPOffer, Forward: w.deps.Redirector.forwardWHIP,
	}
}

// projectOf is whip.Deps.Project.
func (w *WHIP) projectOf(r *http.Request) (mesh.Project, bool) {
	if enc, ok := w.encoderOf(r); ok {
		who, err := w.deps.Ingresses.Check(r.Context(), enc)
		return who.Room.Project(), err == nil
	}
	raw, _ := token.FromRequest(r)
	claims, err := token.Verify(w.deps.Keys(), raw, time.Now())
	if err != nil {
		return mesh.DefaultProject, false
	}
	return claims.Project, true
}

// whipGuest is a client of WHIP or WHEP.
type whipGuest struct {
	*joinAttempt
	codecs *Codecs
	watch  mesh.Identity // the participant whose sources a viewer gets; empty: everybody's
	inside http.Handler  // forwards the client to its room's regions or to its edge; nil if it is served here
}

var (
	_ whip.Guest        = whipGuest{}
	_ whip.OfferChecker = whipGuest{}
)

func (w *WHIP) admit(r *http.Request, role whip.Role) (whip.Guest, error) {
	if enc, ok := w.encoderOf(r); ok && role == whip.Publisher {
		return w.admitEncoder(r, enc)
	}
	req, err := w.deps.Signal.Admit(r)
	if err != nil {
		return nil, whipRefusal(err)
	}
	g, err := w.newGuest(r, req)
	if err != nil {
		return nil, err
	}
	if g.inside != nil {
		return g, nil
	}
	g.req.Client.SDK = role.String()
	may, verb := &g.req.Permission.CanPublish, "publish"
	if role == whip.Viewer {
		may, verb = &g.req.Permission.CanSubscribe, "subscribe"
		g.req.SinglePC, g.req.AutoSubscribe = true, true
		g.watch = mesh.Identity(r.URL.Query().Get("participant"))
	}
	if !*may {
		return nil, httpapi.Coded(http.StatusForbidden, "forbidden", "the token does not allow to "+verb,
			"create one with that grant")
	}
	g.req.Permission.CanPublish, g.req.Permission.CanSubscribe = role == whip.Publisher, role == whip.Viewer
	return g, nil
}

// newGuest runs the steps of admission that need no offer.
func (w *WHIP) newGuest(r *http.Request, req signal.JoinRequest) (whipGuest, error) {
	g := whipGuest{joinAttempt: &joinAttempt{admitter: w.deps.Admitter, kind: joinWHIP, req: req}, codecs: w.deps.Codecs}
	if r.Method != http.MethodPost {
		g.kind = joinWHIPSession
	}
	err := g.advance(r.Context(), stepToken)
	if g.inside = handoffOf(err); g.inside != nil {
		return g, nil
	}
	if err == nil && g.kind == joinWHIP {
		if edge := w.deps.Redirector.edgeOf(r.Context(), &g.req); edge != "" {
			g.inside = w.deps.Redirector.deps.Handoff.ProxyTo(edge)
		}
	}
	return g, whipRefusal(err)
}

// whipRefusal converts the refusals of packages signal and localroom.
func whipRefusal(err error) error {
	var refused *signal.RefusedError
	if !errors.As(err, &refused) {
		return err
	}
	out := httpapi.Coded(refused.Status, "failed", refused.Text, "see the error")
	switch refused.Status {
	case http.StatusUnauthorized:
		out.Code, out.Hint = "unauthorized", "send an access token of the room as 'Authorization: Bearer …'"
	case http.StatusForbidden:
		out.Code, out.Hint = "forbidden", "use another token, or wait until somebody has left"
	case http.StatusBadRequest:
		out.Code, out.Hint = "malformed", "create another token"
	case http.StatusNotFound:
		out.Code, out.Hint = "forbidden", "create the room first, with CreateRoom of the server API"
	case http.StatusTooManyRequests:
		out.Code, out.Hint = "busy", "try again later"
	case http.StatusServiceUnavailable:
		out.Code, out.Hint = "full", "try again later"
	}
	return out
}

func readWHIPOffer(sdp string) ([]whip.Media, error) {
	offered, err := sfu.ReadOffer(sdp)
	out := make([]whip.Media, len(offered))
	for i, m := range offered {
		out[i] = whip.Media(m)
	}
	return out, err
}

// Who implements whip.Guest.
func (g whipGuest) Who() (mesh.RoomName, mesh.Identity, netip.Addr) {
	return g.req.Room, g.req.Identity, g.req.RemoteAddr
}

// Elsewhere implements whip.Guest: while the node drains, or is outside the room's regions, another one serves new
// clients.
func (g whipGuest) Elsewhere(ctx context.Context) http.Handler {
	if g.inside != nil {
		return g.inside
	}
	return handoffOf(g.advance(ctx, stepDrain))
}

// whipParticipant is the participant of such a client.
type whipParticipant struct{ *localroom.PeerSession }

// ICEServers implements whip.Participant.
func (p whipParticipant) ICEServers() (out []whip.ICEServer) {
	for _, s := range p.PeerSession.ICEServers() {
		out = append(out, whip.ICEServer(s))
	}
	return out
}

// Join implements whip.Guest.
func (g whipGuest) Join(ctx context.Context, media []whip.Media, c whip.Client) (whip.Participant, error) {
	p, err := g.join(ctx, media, localroom.PeerTerms{Watch: g.watch}, c)
	if err != nil {
		return nil, err // not p: a nil pointer in the interface would not be nil
	}
	return whipParticipant{p}, nil
}

func (g whipGuest) join(
	ctx context.Context, media []whip.Media, terms localroom.PeerTerms, c whip.Client,
) (p *localroom.PeerSession, err error) {
	for _, m := range media {
		if g.req.Permission.CanPublish {
			terms.Publish = append(terms.Publish, sfu.OfferedMedia(m))
		}
	}
	err = g.enter(ctx, func(req signal.JoinRequest) (err error) {
		p, err = g.admitter.deps.Rooms.JoinPeer(ctx, req, terms, c)
		return err
	})
	return p, whipRefusal(err)
}

// CheckOffer refuses a client of WHIP that offers a track in no enabled codec. Such a client cannot be asked to take
// another.
func (g whipGuest) CheckOffer(offer string) error {
	id, rule := g.req.Room.Project(), "rooms.enabled_codecs"
	enabled := description.Enabled(g.codecs.Enabled(id))
	if enabled.Suffice(offer) {
		return nil
	}
	if len(g.codecs.projects.Current().Of(id).Settings.Codecs) > 0 {
		rule = "project " + id.String()
	}
	return httpapi.Coded(http.StatusUnprocessableEntity, "unsupported",
		"the offer has a track in none of the codecs that "+rule+" allows: "+strings.Join(enabled, ", "),
		"change the client's settings")
}
