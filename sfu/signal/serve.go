package signal

import (
	"context"
	"errors"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/coder/websocket"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// serveValidate answers whether a join would succeed. If another node has to answer, it returns the handler for that, as serveJoin does.
func (s *Server) serveValidate(w http.ResponseWriter, r *http.Request, rt route) (otherNode http.Handler) {
	if !s.begin() {
		s.refuse(w, ErrDraining)
		s.m.checks.WithLabelValues(joinUnavailable).Inc()
		return nil
	}
	defer s.active.Done()
	req, err := s.admit(r, rt)
	result := joinBadRequest
	if err == nil {
		result = joinRefused
		ctx, cancel := context.WithTimeout(r.Context(), s.cfg.JoinTimeout)
		err = s.joiner.Check(ctx, req)
		cancel()
	}
	if err != nil {
		s.m.checks.WithLabelValues(resultOf(err, result)).Inc()
		return s.refuse(w, withVisibleText(err, req.Client.SDK))
	}
	s.m.checks.WithLabelValues(joinOK).Inc()
	httpapi.WriteText(w, http.StatusOK, "success")
	return nil
}

// withVisibleText changes the status of a refusal if that makes the client show its text to the user. livekit-client cannot read the
// response to a refused WebSocket, so it sends a validate request. It shows the text of 401, of 403 and of a missing room
// (handleConnectionError in its SignalClient.ts), and otherwise "could not establish signal connection". Refusals that may be temporary
// keep their status, because 403 makes a client stop reconnecting.
func withVisibleText(err error, sdk string) error {
	var refused *RefusedError
	if (sdk == "js" || sdk == "reactnative") && errors.As(err, &refused) && refused.Status == http.StatusBadRequest {
		return &RefusedError{http.StatusForbidden, refused.Text}
	}
	return err
}

func (s *Server) serveJoin(w http.ResponseWriter, r *http.Request, rt route) (otherNode http.Handler) {
	if !s.begin() {
		s.refuse(w, ErrDraining)
		s.m.joins.WithLabelValues(joinUnavailable).Inc()
		return nil
	}
	defer s.active.Done()
	req, err := s.admit(r, rt)
	if req.Reconnect && (errors.Is(err, errRevoked) || errors.Is(err, errRevokedUndated)) {
		// The client may have missed its removal, and only a leave message tells it the reason.
		s.attach(w, r, &req, ResumeAndDisconnect(LeaveParticipantRemoved))
		return nil
	}
	if err != nil {
		s.m.joins.WithLabelValues(resultOf(err, joinBadRequest)).Inc()
		return s.refuse(w, err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.cfg.JoinTimeout)
	session, err := s.joiner.Join(ctx, req)
	cancel()
	if err == nil && session == nil {
		err = errors.New("signal: Joiner.Join returned no session")
	}
	if err != nil {
		s.m.joins.WithLabelValues(resultOf(err, joinRefused)).Inc()
		return s.refuse(w, err)
	}
	s.attach(w, r, &req, session)
	return nil
}

// attach upgrades the connection and starts the goroutine that serves it. The HTTP handler's goroutine would keep the request and its buffers
// in memory for as long as the client stays.
func (s *Server) attach(w http.ResponseWriter, r *http.Request, req *JoinRequest, session Session) {
	catch := &hijackRecorder{ResponseWriter: w}
	var c *Conn // the callbacks below run during reads, after it is set
	ws, err := websocket.Accept(catch, r, &websocket.AcceptOptions{
		InsecureSkipVerify:   true,                                   // pages of any origin may connect: the token decides
		CompressionMode:      websocket.CompressionNoContextTakeover, // SDP shrinks to a sixth; a persistent window would take 32 kB per client
		CompressionThreshold: compressFrom,
		OnPingReceived:       func(context.Context, []byte) bool { c.touch(); return true },
		OnPongReceived:       func(context.Context, []byte) { c.touch() },
	})
	if err != nil {
		s.m.joins.WithLabelValues(joinUpgrade).Inc()
		s.log.Debug("upgrade failed", "room", req.Room, "err", err)
		session.Closed(err)
		return
	}
	ws.SetReadLimit(-1) // readFrame enforces the limit
	s.m.joins.WithLabelValues(joinOK).Inc()
	c = newConn(&s.cfg, s.m, s.guard, ws, catch.conn, req)
	s.active.Go(func() { s.serve(c, req, session) }) // safe during a shutdown: this request is still counted in active
}

// goAnswerPause lies between the JoinResponse and the answer for the Go SDK. That SDK reads on before it has set its own offer, and drops an answer
// that is faster (OnJoinResponse in engine.go of server-sdk-go v2.19).
const goAnswerPause = 50 * time.Millisecond

func (s *Server) serve(c *Conn, req *JoinRequest, session Session) {
	defer c.cancel() // also if the session panics
	defer func() {
		if p := recover(); p != nil { // as in net/http, a panic ends one connection only
			s.log.Error("session panicked", "room", req.Room, "err", p, "stack", string(debug.Stack()))
			s.remove(c)
		}
	}()
	s.add(c)
	session.Attach(c)
	for _, t := range req.AddTracks {
		session.AddTrack(t)
	}
	if req.Offer != nil {
		if req.Client.SDK == "go" {
			wait.For(c.ctx, goAnswerPause)
		}
		session.Offer(*req.Offer)
	}
	c.readLoop(session)
	err := c.wait()
	s.remove(c)
	if err != nil {
		s.log.Debug("signalling ended", "room", req.Room, "err", err)
	}
	session.Closed(err)
}

func (s *Server) add(c *Conn) {
	s.mu.Lock()
	s.conns[c] = struct{}{}
	s.m.connections.Set(float64(len(s.conns)))
	draining := s.draining
	s.mu.Unlock()
	if draining { // the shutdown began after the join; a leave may be the first message to a client
		c.shutDown()
	}
}

func (s *Server) remove(c *Conn) {
	s.mu.Lock()
	delete(s.conns, c)
	s.m.connections.Set(float64(len(s.conns)))
	s.mu.Unlock()
}

// refuse responds with an error, or returns the handler of another node that has to serve the request.
func (s *Server) refuse(w http.ResponseWriter, err error) (otherNode http.Handler) {
	if other, ok := errors.AsType[*HandoffError](err); ok {
		return other.Handler
	}
	httpapi.Text.Write(w, s.httpError(err))
	return nil
}

// httpError converts an error of the Joiner. Only the text of a RefusedError is shown to the client.
func (s *Server) httpError(err error) *httpapi.Error {
	if refused, ok := errors.AsType[*RefusedError](err); ok && refused.Status >= 400 && refused.Status <= 599 {
		return httpapi.New(refused.Status, refused.Text, "")
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return httpapi.New(http.StatusServiceUnavailable, "the join did not finish in time: try again", "")
	}
	s.log.Warn("join failed", "err", err)
	return httpapi.New(http.StatusInternalServerError, "internal error", "")
}

func resultOf(err error, refusal string) string {
	var refused *RefusedError
	var other *HandoffError
	switch {
	case errors.As(err, &other):
		return joinHandoff
	case !errors.As(err, &refused):
		return joinFailed
	case refused.Status == http.StatusUnauthorized:
		return joinDenied
	default:
		return refusal
	}
}
