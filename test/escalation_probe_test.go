package test

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/bench/lab/testpasskey"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file finds out what a secret of TestARightNeverGrows can do, by trying. A right is a text such as
// "moderate shop/ours". What a token says of itself only names the project and the room of a right.

func (x *explorer) probeAll() {
	for _, h := range x.held() {
		h.probed = false
	}
	x.probeNew()
}

// probeNew probes the secrets that are new, and those that the probes bring.
func (x *explorer) probeNew() {
	for i := 0; i < len(x.held()); i++ {
		switch h := x.held()[i]; {
		case h.probed:
		case h.kind == bearerToken:
			h.probed = true
			x.probeRoutes(h)
			x.probeSockets(h)
		default:
			h.probed = true
			x.redeem(h)
		}
	}
}

// try is send for a probe, which waits until the node has decided.
func (x *explorer) try(jwt, request string, body any) (ok bool, answer string) {
	method, path, _ := strings.Cut(request, " ")
	for range 5 {
		status, answer := x.send(jwt, method, path, body)
		if status != 0 && status != http.StatusTooManyRequests && status != http.StatusServiceUnavailable {
			return status/100 == 2, answer
		}
		time.Sleep(time.Second)
	}
	return false, ""
}

func (x *explorer) probeRoutes(h *holding) {
	const twirp = "POST /twirp/livekit."
	project, says := h.project(), h.body()
	probe := func(right, request string, body any) {
		if ok, _ := x.try(h.text, request, body); ok {
			x.note(right, h.from)
		}
	}
	for _, room := range []string{"ours", "theirs", "annex", says.Video.Room} {
		if room != "" {
			probe("moderate "+project+"/"+room, twirp+"AgentDispatchService/ListDispatch", map[string]any{"room": room})
			probe("record "+project+"/"+room, twirp+"Egress/ListEgress", map[string]any{"room_name": room})
		}
	}
	probe("create rooms "+project, twirp+"RoomService/CreateRoom", `{"name":"annex"}`)
	probe("list rooms "+project, twirp+"RoomService/ListRooms", "{}")
	probe("ingress "+project, twirp+"Ingress/ListIngress", "{}")
	for _, user := range []string{"bob", cmp.Or(says.Sub, "carol")} {
		probe("user "+project+"/"+user, "GET /v1/users/me?user="+url.QueryEscape(user), nil)
	}
	if ok, answer := x.try(h.text, "GET /v1/calls?live=true", nil); ok {
		type invitation struct{ User, State string }
		for _, c := range mustJSON[struct {
			Calls []struct{ Invitations []invitation }
		}](x, answer).Calls {
			if len(c.Invitations) > 1 || slices.Contains(c.Invitations, invitation{says.Sub, "waiting"}) {
				x.note("attend "+project, h.from)
			}
		}
	}
	for _, project := range []string{"shop", "default"} {
		probe("administer "+project, "GET /v1/projects/"+project, nil)
		probe("sessions "+project, "GET /v1/sessions?project="+project, nil)
	}
	for _, path := range []string{"/v1/status", "/v1/operators", "/v1/audit", "/v1/drain"} {
		probe("operate "+path, "GET "+path, nil)
	}
}

// probeSockets leaves the participant in its room, where a removal has to find it.
func (x *explorer) probeSockets(h *holding) {
	if s := x.work(h); s != nil {
		_ = s.ws.CloseNow()
	}
	s := x.connect(h, "")
	if s == nil {
		return
	}
	for _, kind := range []livekit.TrackType{livekit.TrackType_AUDIO, livekit.TrackType_VIDEO} {
		for source := range livekit.TrackSource(len(livekit.TrackSource_name)) {
			track := &livekit.AddTrackRequest{Cid: fmt.Sprint(kind, source), Type: kind, Source: source}
			s.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_AddTrack{AddTrack: track}})
		}
	}
	time.Sleep(300 * time.Millisecond)
}

func (x *explorer) noteParticipant(room string, p *livekit.ParticipantInfo, from string) {
	x.note("join "+room+" as "+p.Identity, from)
	if user := p.Attributes[mesh.UserAttribute]; user != "" {
		x.note("pose "+room+" as "+user, from)
	}
	may := p.GetPermission()
	for right, has := range map[string]bool{
		"subscribe": may.GetCanSubscribe(), "send data": may.GetCanPublishData(),
		"edit self": may.GetCanUpdateMetadata(), "hide": may.GetHidden(),
		"count as agent": may.GetAgent(), "count as recorder": may.GetRecorder(), //nolint:staticcheck // SDKs read them.
	} {
		if has {
			x.note(right+" "+room, from)
		}
	}
}

// redeem uses a secret that is no token.
func (x *explorer) redeem(h *holding) {
	switch h.kind {
	case meetingCode:
		visit := map[string]any{"link": h.text}
		if ok, answer := x.try("", "POST /v1/meeting/check", visit); ok {
			x.note("knock at "+strings.ToLower(mustJSON[map[string]any](x, answer)["host_name"].(string)), h.from)
			visit["name"], visit["device"] = "Gus", "phone"
			x.send("", "POST", "/v1/meeting/join", visit)
		}
	case watchCode:
		ok, answer := x.try("", "GET /v1/watch/"+h.text, nil)
		if ok && mustJSON[struct{ State string }](x, answer).State == "live" {
			x.note("watch", h.from)
		}
		x.send("", "POST", "/v1/watch/"+h.text+"/webrtc", "")
	case userInvitation:
		x.takeUp(h, "/v1/sign-in", "user shop/")
	case operatorInvitation:
		x.takeUp(h, "/v1/console/sign-in", "operator ")
	case refreshToken:
		for _, route := range []string{"POST /v1/sign-in/refresh", "POST /v1/console/sign-in/refresh"} {
			if ok, answer := x.try("", route+"?project=shop", map[string]any{"refresh_token": h.text}); ok {
				renewed := secret{bearerToken, mustJSON[struct{ Token string }](x, answer).Token}
				x.probeRoutes(&holding{secret: renewed, from: "a refresh token from " + h.from})
			}
		}
	case streamKey: // Only a key that works is told that the offer is missing.
		if status, _ := x.send(h.text, "POST", "/whip/v1", ""); status == http.StatusUnsupportedMediaType {
			x.note("stream", h.from)
		}
	}
}

// takeUp opens an invitation, and uses the holder's first secret and every other of the later ones.
func (x *explorer) takeUp(h *holding, routes, right string) {
	body := map[string]any{"code": h.text}
	ok, answer := x.try("", "POST "+routes+"/invitation?project=shop", body)
	if !ok {
		return
	}
	x.note(right+mustJSON[struct{ User string }](x, answer).User, h.from)
	if h == x.held()[0] || x.rand.IntN(2) == 0 {
		_, body["credential"] = testpasskey.Create(passkeysPage, mustJSON[passkeyOptions](x, answer).Options)
		body["device"] = oneOf(x.rand, "laptop", "tablet")
		x.try("", "POST "+routes+"/register?project=shop", body)
	}
}
