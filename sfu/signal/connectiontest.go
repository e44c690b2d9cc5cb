package signal

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/coder/websocket"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file lets a page test its connection to the node without joining a room. Both directions carry text frames with JSON:
//
//	client ─ {"offer": SDP} ─▶ node
//	       ◀─ {"answer": SDP}, {"candidate": RTCIceCandidateInit}… ─
//
// The client can remove candidates from the answer to test only one transport. It may also send nothing, and just learn whether a WebSocket
// opens. The request needs an access token, like a call.

const (
	connectionTestTimeout = 20 * time.Second
	maxTestOfferBytes     = 64 << 10
	maxConnectionTests    = 32 // at a time
	testQueueMessages     = 32 // for each client
)

// ConnectionTest sends a client the node's half of the negotiation. Its methods do not block.
type ConnectionTest interface {
	Answer(sdp string)
	Candidate(candidateJSON string)
}

type testMessage struct {
	Offer     string          `json:"offer,omitempty"`
	Answer    string          `json:"answer,omitempty"`
	Candidate json.RawMessage `json:"candidate,omitempty"`
}

// testReplies is a ConnectionTest that queues the messages to the client.
type testReplies chan testMessage

func (t testReplies) Answer(sdp string) { t.send(testMessage{Answer: sdp}) }
func (t testReplies) Candidate(candidate string) {
	t.send(testMessage{Candidate: json.RawMessage(candidate)})
}

func (t testReplies) send(m testMessage) {
	select {
	case t <- m:
	default: // dropped: no node has that many addresses
	}
}

// beginTest takes a place for a test, if there is one. A project besides the default one gets at most as many as remain free.
func (s *Server) beginTest(in mesh.Project) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	free := maxConnectionTests
	for _, n := range s.tests {
		free -= n
	}
	if free == 0 || in != mesh.DefaultProject && s.tests[in] >= free {
		return false
	}
	s.tests[in]++
	return true
}

func (s *Server) endTest(in mesh.Project) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tests[in]--; s.tests[in] == 0 {
		delete(s.tests, in)
	}
}

// serveConnectionTest serves a client that tests its connection, for at most connectionTestTimeout.
func (s *Server) serveConnectionTest(w http.ResponseWriter, r *http.Request) {
	if !s.begin() {
		s.refuse(w, ErrDraining)
		return
	}
	defer s.active.Done()
	claims, err := s.authenticate(r)
	if err == nil && s.cfg.Admit != nil {
		err = s.cfg.Admit(claims.Project)
	}
	if err != nil {
		s.refuse(w, err)
		return
	}
	tester, ok := s.joiner.(Tester)
	if !ok {
		s.refuse(w, &RefusedError{http.StatusNotImplemented, "this server does not test connections"})
		return
	}
	if !s.beginTest(claims.Project) {
		s.refuse(w, &RefusedError{http.StatusServiceUnavailable, "too many clients are testing their connection; try again later"})
		return
	}
	defer s.endTest(claims.Project)
	ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{InsecureSkipVerify: true, CompressionMode: websocket.CompressionDisabled}) // any origin, as for a call
	if err != nil {
		return
	}
	defer func() { _ = ws.CloseNow() }() // does nothing after a regular close
	ctx, cancel := context.WithTimeout(s.ctx, connectionTestTimeout)
	defer cancel()
	ws.SetReadLimit(maxTestOfferBytes)
	_, frame, err := ws.Read(ctx)
	if err != nil {
		return // the client only tested whether a WebSocket opens
	}
	var m testMessage
	if err := json.Unmarshal(frame, &m); err != nil || m.Offer == "" {
		_ = ws.Close(websocket.StatusInvalidFramePayloadData, `not {"offer": SDP}`)
		return
	}
	messages := make(testReplies, testQueueMessages)
	ctx = ws.CloseRead(ctx) // ends when the client closes the connection
	if err := tester.Try(ctx, m.Offer, messages); err != nil {
		s.log.Debug("connection test not started", "err", err)
		_ = ws.Close(websocket.StatusTryAgainLater, "media is not available now")
		return
	}
	for {
		select {
		case m := <-messages:
			b, err := json.Marshal(m)
			if err == nil {
				err = ws.Write(ctx, websocket.MessageText, b)
			}
			if err != nil {
				return
			}
		case <-ctx.Done():
			_ = ws.Close(websocket.StatusNormalClosure, "")
			return
		}
	}
}
