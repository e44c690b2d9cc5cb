package whip

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// Role is what a client does in the room.
type Role uint8

// The roles.
const (
	Publisher Role = iota // WHIP
	Viewer                // WHEP
)

// paths are the paths of the endpoints, by Role. A session is below its endpoint.
var paths = [...]string{Publisher: "/whip/v1", Viewer: "/whep/v1"}

// String returns the name of the role's protocol.
func (r Role) String() string { return paths[r][1:5] }

// Guest is a client whose access token was checked.
type Guest interface {
	// Who returns the room and identity in the token, and the client's address, which may be invalid.
	Who() (mesh.RoomName, mesh.Identity, netip.Addr)
	// Elsewhere returns a handler that has another node serve the client, or nil if this node does.
	Elsewhere(ctx context.Context) http.Handler
	// Join adds the client to its room. An offer has to follow. The error is a *Refusal if the client is to blame.
	Join(ctx context.Context, media []Media, c Client) (Participant, error)
}

// OfferChecker is a Guest that may not make every valid offer.
type OfferChecker interface {
	// CheckOffer returns a *Refusal if the guest may not make the offer.
	CheckOffer(sdp string) error
}

// RefusalObserver is a Guest that learns why its offer was refused.
type RefusalObserver interface {
	// Refused is called before a participant that has joined leaves again.
	Refused(err error)
}

// Client receives the events of a participant. Its methods do not block.
type Client interface {
	Answered(sdp string) // with the node's candidates
	Refused(err error)   // the latest offer cannot be answered
	Connected()
	Ended() // the participant is no longer in the room
}

// Participant is a client in its room.
type Participant interface {
	ID() mesh.ParticipantID
	Offer(sdp string)
	Candidate(json string) // an RTCIceCandidateInit
	ICEServers() []ICEServer
	Leave()
}

// Media is an m-line of audio or video in an offer.
type Media struct {
	Kind      mesh.MediaKind
	Direction string
	Codec     string // MIME type of the first format that the node supports; empty without one
	Track     string // name of the track; unique in the offer
}

// ICEServer is a STUN or TURN server.
type ICEServer struct {
	URLs                 []string
	Username, Credential string // empty for STUN
}

// Deps contains the functions of other parts of the node. All are required.
type Deps struct {
	// Admit checks the access token of a request. The error is a *Refusal.
	Admit func(*http.Request, Role) (Guest, error)
	// Project returns the project of a request's access token, or false if it has no valid one. Nil: there is only one project.
	Project func(*http.Request) (mesh.Project, bool)
	// ReadOffer returns the m-lines of an offer, or an error if it is invalid.
	ReadOffer func(sdp string) ([]Media, error)
	// Forward returns a handler that has another node serve a request, or nil if the node is unknown or is this one, or if the request comes
	// from another node already.
	Forward func(context.Context, mesh.NodeID) http.Handler
}

// Server serves WHIP and WHEP. It is safe for concurrent use.
type Server struct {
	node    mesh.NodeID
	deps    Deps
	log     *slog.Logger
	metrics *metrics

	mu         sync.Mutex
	sessions   map[string]*session // guarded by mu; by ID
	connecting int                 // guarded by mu; sessions that have not connected yet
	perClient  map[netip.Addr]int  // guarded by mu; the same by the client's address
}

// New returns a server for the node with that ID.
func New(node mesh.NodeID, deps Deps, log *slog.Logger, reg prometheus.Registerer) *Server {
	return &Server{node: node, deps: deps, log: log, metrics: newMetrics(reg), sessions: map[string]*session{}, perClient: map[netip.Addr]int{}}
}

// Paths returns the paths at which to mount the server.
func (s *Server) Paths() (out []string) {
	for _, p := range paths {
		out = append(out, p, p+"/")
	}
	return out
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	role := Publisher
	id, ok := strings.CutPrefix(r.URL.Path, paths[Publisher])
	if !ok {
		role = Viewer
		id, _ = strings.CutPrefix(r.URL.Path, paths[Viewer])
	}
	id, base := strings.Trim(id, "/"), paths[role]
	if role == Publisher {
		var key string
		if key, id = splitKey(r.Method, id); key != "" {
			base += "/" + url.PathEscape(key)
		}
		r = withBearer(r, key)
	}
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	h.Set("Access-Control-Allow-Origin", "*") // pages of any origin: access depends on tokens
	h.Set("Access-Control-Expose-Headers", "Location, ETag, Link, Accept-Post, Accept-Patch, Retry-After, Warning")
	if r.Method == http.MethodOptions {
		h.Set("Access-Control-Allow-Methods", "GET, HEAD, POST, PATCH, DELETE, OPTIONS")
		h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, If-Match, *")
		h.Set("Access-Control-Max-Age", "7200")
		h.Set("Accept-Post", typeSDP)
		w.WriteHeader(http.StatusOK)
		return
	}
	serve := func() error { return s.serveSession(w, r, role, id) }
	if id == "" {
		serve = func() error { return s.serveEndpoint(w, r, role, base) }
	}
	if err := serve(); err != nil {
		s.refuse(w, role, err)
	}
}

// serveEndpoint serves the URL at which sessions are created. Their URLs are below base.
func (s *Server) serveEndpoint(w http.ResponseWriter, r *http.Request, role Role, base string) error {
	switch r.Method {
	case http.MethodPost:
		known := []string{"access_token"}
		if role == Viewer {
			known = append(known, "participant")
		}
		if err := userinput.CheckQuery(w.Header(), r.URL.Query(), known...); err != nil {
			return httpapi.Coded(http.StatusBadRequest, "malformed", err.Error(), "correct the URL")
		}
		return s.create(w, r, role, base)
	case http.MethodGet, http.MethodHead: // players recognise an endpoint by the type (draft-ietf-wish-whep-03 §4.2)
		w.Header().Set("Content-Type", typeSDP)
		w.WriteHeader(http.StatusOK)
		return nil
	}
	w.Header().Set("Allow", "POST, GET, HEAD, OPTIONS")
	return httpapi.Coded(http.StatusMethodNotAllowed, "method", "method not allowed", "send the offer with POST")
}

// serveSession serves the URL of a session.
func (s *Server) serveSession(w http.ResponseWriter, r *http.Request, role Role, id string) error {
	s.mu.Lock()
	x := s.sessions[id]
	s.mu.Unlock()
	if _, node, _ := strings.Cut(id, "-"); x == nil && node != "" {
		if other := s.deps.Forward(r.Context(), mesh.NodeID(node)); other != nil {
			other.ServeHTTP(w, r)
			return nil
		}
	}
	if x == nil || x.role != role || s.isStranger(r, x) {
		return httpapi.Coded(http.StatusNotFound, "unknown", "there is no such session", "it has ended: send a new offer with POST "+paths[role])
	}
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		w.WriteHeader(http.StatusNoContent) // RFC 9725 §4.1: the resource has no representation
		return nil
	}
	if err := s.authorize(r, x); err != nil {
		return err
	}
	switch r.Method {
	case http.MethodPatch:
		return s.patch(w, r, x)
	case http.MethodDelete:
		x.leave()
		s.metrics.count(role, "deleted")
		w.WriteHeader(http.StatusOK)
		return nil
	}
	w.Header().Set("Allow", "PATCH, DELETE, GET, HEAD, OPTIONS")
	return httpapi.Coded(http.StatusMethodNotAllowed, "method", "method not allowed", "use PATCH or DELETE")
}

// isStranger reports whether a request comes from another project than a session. For that project the session does not exist.
func (s *Server) isStranger(r *http.Request, x *session) bool {
	if s.deps.Project == nil {
		return false
	}
	p, known := s.deps.Project(r)
	return known && p != x.room.Project()
}

// Refusal is the reason for which Deps or a Guest refuse a request. Within this module an *httpapi.Error does the same, with the Reason as its Code.
type Refusal struct {
	Status int    // HTTP status
	Reason string // label of the metric: one of reasons
	Text   string // for the client
	Hint   string // what the client can do
}

// Error implements error.
func (e *Refusal) Error() string { return e.Text }

// httpError returns the response that an error asks for, if any.
func httpError(err error) (*httpapi.Error, bool) {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return httpapi.Coded(r.Status, r.Reason, r.Text, r.Hint), true
	}
	return errors.AsType[*httpapi.Error](err)
}

var errTooSlow = httpapi.Coded(http.StatusServiceUnavailable, "failed", "the offer was not answered in time", "try again")

// retryAfter is what clients are told if the node is busy, in seconds.
const retryAfter = "5"

func (s *Server) refuse(w http.ResponseWriter, role Role, err error) {
	refusal, ok := httpError(err)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		refusal = errTooSlow
	} else if !ok {
		s.log.Warn("request failed", "protocol", role.String(), "err", err)
		refusal = httpapi.Coded(http.StatusInternalServerError, "failed", "internal error", "try again")
	}
	s.metrics.count(role, refusal.Code)
	switch refusal.Status {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		w.Header().Set("Retry-After", retryAfter)
	case http.StatusUnsupportedMediaType:
		w.Header().Set("Accept-Post", typeSDP)
		w.Header().Set("Accept-Patch", typeFragment)
	}
	httpapi.JSON.Write(w, refusal)
}

// readTimeout is how long a client may take to send a request's body.
const readTimeout = 10 * time.Second
