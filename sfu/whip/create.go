package whip

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Media types of request bodies.
const (
	typeSDP      = "application/sdp"
	typeFragment = "application/trickle-ice-sdpfrag" // RFC 8840 §9
)

const (
	maxOfferBytes  = 256 << 10 // a browser's offer has 6 kB, and 3 kB more for each further m-line
	maxViewerLines = 64
	answerTimeout  = 10 * time.Second
)

// create handles an offer for a new session.
func (s *Server) create(w http.ResponseWriter, r *http.Request, role Role, base string) (err error) {
	guest, err := s.deps.Admit(r, role)
	if err != nil {
		return err
	}
	if other := guest.Elsewhere(r.Context()); other != nil {
		other.ServeHTTP(w, r)
		return nil
	}
	x := newSession(s, role, guest)
	defer func() {
		if observer, ok := guest.(RefusalObserver); ok && err != nil {
			observer.Refused(err)
		}
		if err != nil {
			x.leave()
		}
	}()
	offer, err := readBody(w, r, typeSDP, maxOfferBytes)
	if err != nil {
		return err
	}
	media, err := s.deps.ReadOffer(offer)
	if checker, ok := guest.(OfferChecker); ok && err == nil {
		err = checker.CheckOffer(offer)
	}
	if refused, ok := httpError(err); ok {
		return refused
	}
	if err != nil {
		return httpapi.Coded(http.StatusBadRequest, "malformed", err.Error(), "send the SDP offer of a WebRTC client")
	}
	if err := check(media, role); err != nil {
		return err
	}
	raw, _ := token.FromRequest(r)
	x.token = sha256.Sum256([]byte(raw))
	x.offer = setDirections(offer, role)
	if err := s.add(x); err != nil {
		return err
	}
	answer, err := x.begin(r.Context(), guest, media)
	if err != nil {
		return err
	}
	h := w.Header()
	for _, server := range x.participant.ICEServers() {
		for _, link := range server.links() {
			h.Add("Link", link)
		}
	}
	h.Set("Location", base+"/"+x.id)
	h.Set("ETag", x.etag)
	h.Set("Accept-Patch", typeFragment)
	h.Set("Content-Type", typeSDP)
	w.WriteHeader(http.StatusCreated)
	_, _ = io.WriteString(w, answer) // if the client is gone, the session ends by itself
	s.metrics.count(role, "created")
	return nil
}

// begin joins the room and returns the answer to the offer.
func (x *session) begin(ctx context.Context, guest Guest, media []Media) (answer string, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	p, err := guest.Join(ctx, media, x)
	if err != nil {
		x.Ended() // it never entered the room
		return "", err
	}
	x.enter(p)
	x.negotiating <- struct{}{}
	defer func() { <-x.negotiating }()
	return x.negotiate(ctx, x.offer)
}

// check refuses offers that a session cannot satisfy completely (RFC 9725 §4.4.2 and §4.4.3).
func check(media []Media, role Role) error {
	unsupported := func(format string, args ...any) error {
		return httpapi.Coded(http.StatusUnprocessableEntity, "unsupported", fmt.Sprintf(format, args...), "change the client's settings")
	}
	if len(media) == 0 {
		return unsupported("the offer has neither audio nor video")
	}
	count := map[mesh.MediaKind]int{}
	for _, m := range media {
		name := kindName(m.Kind)
		count[m.Kind]++
		switch {
		case role == Publisher && m.Direction != "sendonly" && m.Direction != "sendrecv":
			return unsupported("the %s m-line is %q: a WHIP client must send on it", name, m.Direction)
		case role == Viewer && m.Direction != "recvonly" && m.Direction != "sendrecv":
			return unsupported("the %s m-line is %q: a WHEP client must receive on it", name, m.Direction)
		case m.Codec == "":
			return unsupported("the %s m-line has no codec that this node supports (VP8, VP9, AV1, H.264, H.265; Opus, PCMU, PCMA)", name)
		case role == Publisher && count[m.Kind] > 1:
			return unsupported("the offer has several %s tracks, and WHIP allows one", name)
		}
	}
	if len(media) > maxViewerLines {
		return unsupported("the offer has %d m-lines, and at most %d are allowed", len(media), maxViewerLines)
	}
	return nil
}

func kindName(k mesh.MediaKind) string {
	if k == mesh.Audio {
		return "audio"
	}
	return "video"
}

// setDirections replaces "sendrecv", which clients may offer although media flows one way only: the answer must have a single direction
// (RFC 9725 §4.2).
func setDirections(offer string, role Role) string {
	direction := "a=sendonly"
	if role == Viewer {
		direction = "a=recvonly"
	}
	lines := strings.Split(offer, "\n")
	for i, line := range lines {
		if strings.TrimRight(line, "\r") == "a=sendrecv" {
			lines[i] = strings.Replace(line, "a=sendrecv", direction, 1)
		}
	}
	return strings.Join(lines, "\n")
}

// readBody returns the body of a request if it has the type and is not too large.
func readBody(w http.ResponseWriter, r *http.Request, want string, limit int64) (string, error) {
	if got, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || got != want {
		return "", httpapi.Coded(http.StatusUnsupportedMediaType, "media_type", fmt.Sprintf("the content type is %q", r.Header.Get("Content-Type")), "send "+want)
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(readTimeout)) // not supported by every connection
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	_ = control.SetReadDeadline(time.Time{})
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		return "", httpapi.Coded(http.StatusRequestEntityTooLarge, "too_large", fmt.Sprintf("the body is larger than %d bytes", limit), "send the description only")
	case err != nil:
		return "", httpapi.Coded(http.StatusBadRequest, "malformed", "the body did not arrive completely", "try again")
	case len(body) == 0:
		return "", httpapi.Coded(http.StatusBadRequest, "malformed", "the body is empty", "send "+want)
	}
	return string(body), nil
}

// links returns the Link headers for the server (RFC 9725 §4.6).
func (i ICEServer) links() (out []string) {
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	for _, url := range i.URLs {
		link := "<" + url + `>; rel="ice-server"`
		if i.Credential != "" {
			link += `; username="` + quote.Replace(i.Username) + `"; credential="` + quote.Replace(i.Credential) + `"; credential-type="password"`
		}
		out = append(out, link)
	}
	return out
}
