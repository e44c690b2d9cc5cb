package whip

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Bounds on sessions that have not connected yet. A client connects within a second or two, so these allow some hundred new sessions a second.
const (
	maxConnecting          = 1000
	maxConnectingPerClient = 100 // an office behind one address
	connectTimeout         = 30 * time.Second
)

// session is a client that publishes or watches. It implements Client.
type session struct {
	server   *Server
	id       string
	role     Role
	room     mesh.RoomName
	identity mesh.Identity
	addr     netip.Addr // by which connecting sessions are counted
	token    [sha256.Size]byte
	offer    string

	negotiating chan struct{} // capacity 1: holds a value while an offer is being answered
	answers     chan answer   // capacity 1

	mu          sync.Mutex
	participant Participant // guarded by mu; nil until the client has joined
	etag        string      // guarded by mu; names the ICE session (RFC 9725 §4.3.1)
	ufrag       string      // guarded by mu; the client's in that ICE session
	left        bool        // guarded by mu; leave was called
	connecting  bool        // guarded by Server.mu
	timeout     *time.Timer
}

var _ Client = (*session)(nil)

type answer struct {
	sdp string
	err error
}

func newSession(s *Server, role Role, guest Guest) *session {
	x := &session{
		server: s, role: role, id: rand.Text() + "-" + string(s.node), etag: newETag(),
		negotiating: make(chan struct{}, 1), answers: make(chan answer, 1),
	}
	x.room, x.identity, x.addr = guest.Who()
	if x.addr.Is6() && !x.addr.Is4In6() {
		prefix, _ := x.addr.Prefix(64) // one client may have all of it
		x.addr = prefix.Addr()
	}
	return x
}

func newETag() string { return `"` + rand.Text() + `"` }

// add registers a session, which ends by itself unless it connects in time.
func (s *Server) add(x *session) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.perClient[x.addr] >= maxConnectingPerClient:
		return httpapi.Coded(http.StatusTooManyRequests, "busy", "too many sessions from your address are still connecting", "try again in "+retryAfter+" seconds")
	case s.connecting >= maxConnecting:
		return httpapi.Coded(http.StatusServiceUnavailable, "full", "too many sessions are still connecting", "try again in "+retryAfter+" seconds")
	}
	s.sessions[x.id] = x
	s.connecting++
	s.perClient[x.addr]++
	s.metrics.sessions.WithLabelValues(x.role.String()).Inc()
	x.connecting = true
	x.timeout = time.AfterFunc(connectTimeout, func() {
		s.log.Info("session did not connect in time", "protocol", x.role.String(), "room", x.room,
			"participant", x.participantID())
		x.leave()
	})
	return nil
}

// connected stops counting a session as connecting. The caller holds mu.
func (s *Server) connected(x *session) {
	if !x.connecting {
		return
	}
	x.connecting = false
	x.timeout.Stop()
	s.connecting--
	if s.perClient[x.addr]--; s.perClient[x.addr] == 0 {
		delete(s.perClient, x.addr)
	}
}

// Connected implements Client.
func (x *session) Connected() {
	x.server.mu.Lock()
	defer x.server.mu.Unlock()
	x.server.connected(x)
}

// Ended implements Client.
func (x *session) Ended() {
	s := x.server
	s.mu.Lock()
	if s.sessions[x.id] == x {
		delete(s.sessions, x.id)
		s.connected(x)
		s.metrics.sessions.WithLabelValues(x.role.String()).Dec()
	}
	s.mu.Unlock()
	x.reply(answer{err: httpapi.Coded(http.StatusConflict, "failed", "the participant was removed from the room", "another client may have joined with the same identity")})
}

// Answered implements Client.
func (x *session) Answered(sdp string) { x.reply(answer{sdp: sdp}) }

// Refused implements Client.
func (x *session) Refused(err error) {
	x.reply(answer{err: httpapi.Coded(http.StatusUnprocessableEntity, "unsupported", "the offer could not be answered: "+err.Error(), "change the client's settings")})
}

// reply keeps the latest answer for negotiate.
func (x *session) reply(a answer) {
	select {
	case <-x.answers:
	default:
	}
	select {
	case x.answers <- a:
	default:
	}
}

// participantID is empty until the client has joined.
func (x *session) participantID() mesh.ParticipantID {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.participant == nil {
		return ""
	}
	return x.participant.ID()
}

// enter stores the participant, which leaves at once if the session has ended meanwhile.
func (x *session) enter(p Participant) {
	x.mu.Lock()
	x.participant = p
	left := x.left
	x.mu.Unlock()
	if left {
		p.Leave()
	}
}

// leave ends the session.
func (x *session) leave() {
	x.mu.Lock()
	x.left = true
	p := x.participant
	x.mu.Unlock()
	if p != nil {
		p.Leave() // calls Ended
	}
}

// negotiate sends an offer to the room and waits for the answer. The caller occupies negotiating.
func (x *session) negotiate(ctx context.Context, offer string) (string, error) {
	select {
	case <-x.answers: // to an offer whose request was given up
	default:
	}
	x.participant.Offer(offer)
	select {
	case a := <-x.answers:
		if a.err == nil {
			x.mu.Lock()
			x.ufrag = attribute(offer, "ice-ufrag")
			x.mu.Unlock()
		}
		return a.sdp, a.err
	case <-ctx.Done():
		return "", errTooSlow
	}
}

// authorize checks that a request comes from the client of the session: with the token that created it, which may have expired, or another one
// for the same participant.
func (s *Server) authorize(r *http.Request, x *session) error {
	if raw, ok := token.FromRequest(r); ok {
		if hash := sha256.Sum256([]byte(raw)); subtle.ConstantTimeCompare(hash[:], x.token[:]) == 1 {
			return nil
		}
	}
	guest, err := s.deps.Admit(r, x.role)
	if err != nil {
		return err
	}
	if room, identity, _ := guest.Who(); room != x.room || identity != x.identity {
		return httpapi.Coded(http.StatusForbidden, "forbidden", "the session belongs to another participant", "send the token with which it was created")
	}
	return nil
}
