package admission

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/whip"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file admits WHIP encoders that have the stream key of an ingress in place of an access token.

// encoderOf returns the encoder of a request whose token is no JWT.
func (w *WHIP) encoderOf(r *http.Request) (_ ingress.Encoder, ok bool) {
	key, ok := token.FromRequest(r)
	if !ok || strings.Contains(key, ".") {
		return ingress.Encoder{}, false
	}
	return ingress.Encoder{Protocol: ingress.WHIP, Key: key, Addr: w.deps.ClientAddr(r)}, true
}

// encoderGuest is a WHIP client with a stream key.
type encoderGuest struct {
	whipGuest
	ingresses *ingress.Service
	encoder   ingress.Encoder
	opened    bool             // Service.Open was called, which notes its own refusals.
	session   *ingress.Session // nil until that has succeeded
}

var _ whip.RefusalObserver = (*encoderGuest)(nil)

func (w *WHIP) admitEncoder(r *http.Request, enc ingress.Encoder) (whip.Guest, error) {
	g := &encoderGuest{ingresses: w.deps.Ingresses, encoder: enc}
	who, err := w.deps.Ingresses.Check(r.Context(), enc)
	if err == nil {
		req := joinRequestOf(who)
		req.Claims.APIKey, _ = w.deps.Keys().SignerFor(who.Room.Project(), "") // for the credentials of TURN
		g.whipGuest, err = w.newGuest(r, req)
	}
	if err != nil {
		if r.Method == http.MethodPost {
			g.Refused(err)
		}
		return nil, encoderRefusal(err)
	}
	return g, nil
}

// Join implements whip.Guest.
func (g *encoderGuest) Join(ctx context.Context, media []whip.Media, c whip.Client) (_ whip.Participant, err error) {
	g.opened = true
	if g.session, err = g.ingresses.Open(ctx, g.encoder); err != nil {
		return nil, encoderRefusal(err)
	}
	who := g.session.Request()
	if who.Room != g.req.Room || who.Identity != g.req.Identity {
		return nil, httpapi.Coded(http.StatusServiceUnavailable, "failed", "the ingress has just been updated", "try again")
	}
	g.req.Claims.Name, g.req.Metadata, g.req.Attributes = who.Name, who.Metadata, who.Attributes
	receiver := ingress.NewReceiver(g.session)
	terms := localroom.PeerTerms{
		Observer: receiver, Withhold: g.session.Transcodes(), Audio: localroom.PeerTrack{Stereo: true},
	}
	terms.Audio.Name, terms.Audio.Type = receiver.Track(mesh.Audio)
	terms.Video.Name, terms.Video.Type = receiver.Track(mesh.Video)
	p, err := g.join(ctx, media, terms, c)
	if err != nil {
		return nil, err
	}
	receiver.Start(p.Member())
	return whipParticipant{p}, nil
}

// Refused implements whip.RefusalObserver: the ingress's state names the cause.
func (g *encoderGuest) Refused(err error) {
	switch {
	case g.session != nil:
		g.session.End(err)
	case !g.opened:
		g.ingresses.NoteRefusal(g.encoder.Key, err)
	}
}

// encoderRefusal converts the refusal of a project that is not active. The other errors of package ingress are
// responses already.
func encoderRefusal(err error) error {
	if _, ok := errors.AsType[*httpapi.Error](err); ok {
		return err
	}
	return httpapi.Coded(http.StatusForbidden, "forbidden", "not admitted: "+err.Error(), "ask the operator")
}
