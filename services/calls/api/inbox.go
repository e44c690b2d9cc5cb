package api

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

const (
	maxDeviceMessage = 1 << 10
	pingInterval     = 30 * time.Second // proxies and NATs close connections that are idle for a minute
	deviceTimeout    = 15 * time.Second // for a pong, and for taking a message
	never            = math.MaxInt64
)

// Close codes of an inbox besides those of RFC 6455.
const (
	closeExpired   websocket.StatusCode = 4401
	closeSignedOut websocket.StatusCode = 4403
	closeErased    websocket.StatusCode = 4410
)

// message is what an inbox sends. send adds its call.
type message struct {
	Type      string         `json:"type"`
	ID        string         `json:"id,omitempty"`
	At        time.Time      `json:"at,omitzero"`
	Call      *call.Call     `json:"-"`
	User      string         `json:"user,omitempty"`      // who answered
	Elsewhere bool           `json:"elsewhere,omitempty"` // it was another device of this user
	Prepare   Connection     `json:"prepare,omitzero"`
	RingsFor  int64          `json:"rings_for_ms,omitempty"` // needs no clock that agrees with the node's
	Presence  *user.Presence `json:"presence,omitempty"`
	Settings  *userBody      `json:"settings,omitempty"`
}

// socket is the WebSocket of one device. Only its reader is a lasting goroutine, because the garbage collector scans the stacks of all devices.
type socket struct {
	api          *API
	conn         *websocket.Conn
	inbox        *calls.Inbox
	calls        *calls.Service
	user, device string
	signer       signer
	key, secret  string       // API key that signed the device's token; empty for a guest, and for a token of an identity provider
	token        user.TokenID // may be empty
	issued       time.Time    // of the token
	edge         destination
	expires      time.Time

	wakeUps atomic.Int32 // since flush has last looked; flush runs unless it is 0
	pings   *time.Timer  // calls ping
	stalled *time.Timer  // closes the connection if a message is not taken
}

// inbox connects a device. The inbox is open before the WebSocket is, so a device that sees it open can be called.
func (a *API) inbox(r *request) (any, error) {
	device := r.URL.Query().Get("device")
	if err := user.CheckID("the parameter device, which names this installation,", device); err != nil {
		return nil, calls.Invalid(err)
	}
	if err := r.ownDevice(device); err != nil {
		return nil, err
	}
	if !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		return nil, httpapi.Coded(http.StatusUpgradeRequired, "invalid", "the inbox is a WebSocket", "open it with ws:// or wss://; a proxy must pass Upgrade on")
	}
	edge, err := a.destinationOf(r)
	if err != nil {
		return nil, calls.Invalid(err)
	}
	s := &socket{api: a, calls: r.calls, user: r.who.User, device: strings.Clone(device), signer: r.signer(), edge: edge, expires: r.id.Expires}
	s.token, s.issued = r.token, r.id.Issued
	if r.id.GuestOf == "" { // A guest is in a call already, and cannot get another token.
		s.key, s.secret = r.id.Key, a.Keys()[r.id.Key]
	}
	if s.inbox, err = a.connect(r, s.device); errors.Is(err, calls.ErrSignedOut) {
		refuseSignedOut(r)
		return written{}, nil
	} else if err != nil {
		return nil, err
	}
	if s.conn, err = websocket.Accept(r.w, r.Request, anyOrigin); err != nil {
		s.inbox.Close()
		return written{}, nil //nolint:nilerr // Accept has answered
	}
	s.start()
	return written{}, nil
}

// anyOrigin accepts all pages, because the token decides.
var anyOrigin = &websocket.AcceptOptions{InsecureSkipVerify: true}

// refuseSignedOut opens the WebSocket only to close it, because a page cannot read the status of a refused one.
func refuseSignedOut(r *request) {
	if conn, err := websocket.Accept(r.w, r.Request, anyOrigin); err == nil {
		_ = conn.Close(closeSignedOut, calls.ErrSignedOut.Error()) // the device may be gone
	}
}

// start serves the device until it disconnects or its inbox is closed.
func (s *socket) start() {
	s.conn.SetReadLimit(maxDeviceMessage)
	s.stalled = time.AfterFunc(never, func() { _ = s.conn.CloseNow() })
	s.pings = time.AfterFunc(never, s.ping)
	s.pings.Reset(min(pingInterval, time.Until(s.expires)))
	flush := s.flush
	s.inbox.Notify(func() {
		if s.wakeUps.Add(1) == 1 {
			s.api.senders.Go(flush)
		}
	})
	go func() {
		defer s.inbox.Close()
		s.read()
	}()
}

// flush sends the waiting messages. It closes the connection after the inbox, and then never runs again.
func (s *socket) flush() {
	for n := s.wakeUps.Load(); n > 0; n = s.wakeUps.Add(-n) {
		messages, err := s.inbox.Take()
		if err == nil && (s.withdrawn() || s.tokenEnded()) { // A ring has a fresh token for its room.
			err = errNoKey
		}
		for _, m := range messages {
			if err == nil {
				s.stalled.Reset(deviceTimeout)
				err = s.send(context.Background(), s.describe(m))
			}
		}
		if s.stalled.Stop(); err != nil {
			s.close(err)
			return
		}
	}
}

func (s *socket) close(why error) {
	s.pings.Stop()
	s.inbox.Close()
	code, reason := websocket.StatusGoingAway, ""
	switch {
	case errors.Is(why, calls.ErrErased):
		code, reason = closeErased, why.Error()
	case errors.Is(why, calls.ErrSignedOut):
		code, reason = closeSignedOut, why.Error()
	case errors.Is(why, calls.ErrStopping), errors.Is(why, calls.ErrBehind), errors.Is(why, calls.ErrSuspended):
		code, reason = websocket.StatusTryAgainLater, why.Error()
	case errors.Is(why, calls.ErrRestored):
		code, reason = closeExpired, why.Error()
	case !time.Now().Before(s.expires):
		code, reason = closeExpired, "the token has expired: connect with a new one"
	case s.withdrawn():
		code, reason = closeExpired, "the token's API key was withdrawn: connect with a new token"
	case s.tokenEnded():
		code, reason = closeExpired, "a device that used the token was signed out: connect with a new one"
	}
	_ = s.conn.Close(code, reason) // the device may be gone
}

// withdrawn reports whether the key of the device's token is gone, or has another secret. A sign-in also ends with its project's passkeys.
func (s *socket) withdrawn() bool {
	return s.signer.signIn != "" && s.api.siteOf(s.signer.project).URL == "" || s.key != "" && (s.secret == "" || s.api.Keys()[s.key] != s.secret)
}

func (s *socket) tokenEnded() bool {
	return s.token != "" && s.calls.TokenEnded(s.user, s.token, s.issued)
}

// ping checks that the device is still there, and its token still valid.
func (s *socket) ping() {
	left := time.Until(s.expires)
	if left <= 0 || s.withdrawn() || s.tokenEnded() || s.inbox.Err() != nil {
		s.inbox.Close()
		return
	}
	s.pings.Reset(min(pingInterval, left))
	ctx, cancel := context.WithTimeout(context.Background(), deviceTimeout)
	defer cancel()
	if s.conn.Ping(ctx) != nil {
		_ = s.conn.CloseNow()
		return
	}
	s.inbox.Heard()
}

func (s *socket) send(ctx context.Context, m *message) error {
	text := takeBuffer()
	defer buffers.Put(text)
	if err := json.NewEncoder(text).Encode(m); err != nil {
		return err
	}
	text.Truncate(text.Len() - len("}\n"))
	if m.Call != nil {
		text.WriteString(`,"call":{`)
		text.Write(append(m.Call.AppendFields(text.AvailableBuffer()), '}'))
	}
	text.WriteByte('}')
	return s.conn.Write(ctx, websocket.MessageText, text.Bytes())
}

func (s *socket) describe(m calls.Message) *message {
	if m.Presence != nil {
		return &message{Type: "presence", Presence: m.Presence}
	}
	if m.Settings != nil {
		return &message{Type: "settings", Settings: new(describeUser(m.Settings))}
	}
	out := &message{Type: string(m.Event.Type), ID: m.Event.ID, At: m.Event.At, Call: m.Call.ForUser(s.user), User: m.Event.User}
	switch own := m.Call.Of(s.user); {
	case m.Event.Type == call.Ring:
		out.RingsFor = max(1, own.RingsUntil.Sub(s.calls.Now()).Milliseconds())
		// Without it the device connects when it accepts.
		out.Prepare, _ = s.api.connection(s.edge, s.signer, m.Call, own, m.Call.PreparedIdentity(s.user, s.device))
	case m.Event.User == s.user:
		out.Elsewhere = own.Device != m.Call.Tag(s.device)
	}
	return out
}

// read handles the messages of the device. Those of unknown types are ignored.
func (s *socket) read() {
	for {
		m, ok := s.receive()
		if !ok {
			return
		}
		if m.Type == "ack" && s.inbox.Acknowledge(m.ID) {
			continue
		}
		if err := s.calls.Allow(s.user); err != nil {
			_ = s.conn.Close(websocket.StatusPolicyViolation, err.Error())
			return
		}
		switch s.inbox.Heard(); m.Type {
		case "presence":
			s.inbox.SetAway(m.Away)
		case "ping": // pages cannot see the pings of a WebSocket
			ctx, cancel := context.WithTimeout(context.Background(), deviceTimeout)
			err := s.send(ctx, &message{Type: "pong"})
			if cancel(); err != nil {
				return
			}
		}
	}
}

// deviceMessage is what a device sends.
type deviceMessage struct {
	Type, ID string
	Away     bool
}

// receive waits for the next message of the device. It returns false when the connection has ended.
func (s *socket) receive() (m deviceMessage, ok bool) {
	_, body, err := s.conn.Reader(context.Background())
	if err != nil {
		return m, false
	}
	text := takeBuffer()
	defer buffers.Put(text)
	if _, err := text.ReadFrom(body); err != nil {
		return m, false
	}
	if json.Unmarshal(text.Bytes(), &m) != nil {
		_ = s.conn.Close(websocket.StatusInvalidFramePayloadData, `messages are JSON, such as {"type":"ack","id":"…"}`)
		return m, false
	}
	return m, true
}
