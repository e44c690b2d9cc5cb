package test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// signalClient is a participant with signalling and no media. Its requests return the node's refusal as an error.
type signalClient struct {
	t  *testing.T
	ws *websocket.Conn

	mu       sync.Mutex
	own      *livekit.ParticipantInfo
	room     *livekit.Room
	people   map[string]*livekit.ParticipantInfo // by identity, without those who left
	next     string                              // the refreshed token
	replies  []*livekit.SignalResponse           // to its latest request
	closed   error
	requests uint32
}

// signalClaims are those of a signalClient. A client that may not subscribe is offered no peer connection.
func signalClaims(room, identity string) token.Claims {
	return token.Claims{
		Identity: mesh.Identity(identity),
		Grant:    token.Grant{RoomJoin: true, Room: room, CanSubscribe: new(false), CanUpdateOwnMetadata: new(true)},
	}
}

func signClaims(t *testing.T, c token.Claims) string {
	t.Helper()
	jwt, err := token.Mint(testKey, testSecret, c, time.Hour, time.Now())
	require.NoError(t, err)
	return jwt
}

// dialWithCause opens a WebSocket. The error has the text of a refusal.
func dialWithCause(t *testing.T, url string, options *websocket.DialOptions) (*websocket.Conn, error) {
	ws, res, err := websocket.Dial(t.Context(), url, options)
	if err != nil && res != nil && res.Body != nil {
		text, _ := io.ReadAll(res.Body)
		return nil, fmt.Errorf("status %d: %s", res.StatusCode, text)
	}
	if err != nil {
		return nil, errors.New("the connection broke without an answer") // err would repeat the whole URL
	}
	ws.SetReadLimit(16 << 20)
	t.Cleanup(func() { _ = ws.CloseNow() })
	return ws, nil
}

// dialSignal connects with a token, which further parameters may follow, and waits for the node's first message.
func dialSignal(t *testing.T, n *testNode, jwt string) (*signalClient, error) {
	t.Helper()
	ws, err := dialWithCause(t, n.url+"/rtc?protocol=16&access_token="+jwt, nil)
	if err != nil {
		return nil, err
	}
	c := &signalClient{t: t, ws: ws, people: map[string]*livekit.ParticipantInfo{}}
	go c.read()
	return c, c.await("a refreshed token", func() bool { return c.next != "" })
}

func joinSignal(t *testing.T, n *testNode, room, identity string) *signalClient {
	t.Helper()
	c, err := dialSignal(t, n, signClaims(t, signalClaims(room, identity)))
	require.NoError(t, err, "%s joins at %s", identity, n.cfg.ID)
	return c
}

// read pauses before each message, because TCP in memory has no rate: so it reads 100 Mbit/s, and never at once.
func (c *signalClient) read() {
	for pause := 20 * time.Millisecond; ; {
		time.Sleep(pause)
		_, b, err := c.ws.Read(context.Background())
		m := new(livekit.SignalResponse)
		if err == nil {
			err = proto.Unmarshal(b, m)
		}
		c.mu.Lock()
		c.closed = err
		c.take(m)
		c.mu.Unlock()
		if err != nil {
			return
		}
		pause = time.Duration(len(b)) * 80 * time.Nanosecond
	}
}

func (c *signalClient) take(m *livekit.SignalResponse) {
	changed := m.GetUpdate().GetParticipants()
	switch v := m.GetMessage().(type) {
	case *livekit.SignalResponse_Join:
		c.own, c.room, changed = v.Join.Participant, v.Join.Room, v.Join.OtherParticipants
	case *livekit.SignalResponse_RoomUpdate:
		c.room = v.RoomUpdate.Room
	case *livekit.SignalResponse_RefreshToken:
		c.next = v.RefreshToken
	case *livekit.SignalResponse_Update, *livekit.SignalResponse_Pong:
	default:
		c.replies = append(c.replies, m)
	}
	for _, p := range changed {
		if p.State != livekit.ParticipantInfo_DISCONNECTED {
			c.people[p.Identity] = p
		} else if c.people[p.Identity].GetSid() == p.Sid {
			delete(c.people, p.Identity)
		}
	}
}

// await waits until f, which runs under the lock, is true. It returns the error with which the connection ends before.
func (c *signalClient) await(what string, f func() bool) (closed error) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		if f() {
			return true
		}
		closed = c.closed
		return closed != nil
	}, patience(c.t), 10*time.Millisecond, what)
	return closed
}

// sees waits for a record of a participant for which f is true.
func (c *signalClient) sees(identity, what string, f func(*livekit.ParticipantInfo) bool) {
	c.t.Helper()
	what = fmt.Sprintf("a record of %.20s with %s", identity, what)
	require.NoError(c.t, c.await(what, func() bool { return c.people[identity] != nil && f(c.people[identity]) }), what)
}

// send writes a message. If that fails, the reader has the cause.
func (c *signalClient) send(m *livekit.SignalRequest) {
	c.t.Helper()
	b, err := proto.Marshal(m)
	require.NoError(c.t, err)
	_ = c.ws.Write(c.t.Context(), websocket.MessageBinary, b)
}

// request sends a message, and waits for a refusal or for a reply that done accepts.
func (c *signalClient) request(m *livekit.SignalRequest, done func(*livekit.SignalResponse) bool) (refusal error) {
	c.t.Helper()
	c.mu.Lock()
	c.replies = nil
	c.mu.Unlock()
	c.send(m)
	closed := c.await("a reply", func() bool {
		for _, reply := range c.replies {
			if r := reply.GetRequestResponse(); r.GetReason() != livekit.RequestResponse_OK {
				refusal = fmt.Errorf("%s: %s", r.GetReason(), r.GetMessage())
				return true
			}
			if done(reply) {
				return true
			}
		}
		return false
	})
	return errors.Join(refusal, closed)
}

// update changes the client's own name, metadata or attributes.
func (c *signalClient) update(u *livekit.UpdateParticipantMetadata) error {
	c.t.Helper()
	c.requests++
	u.RequestId = c.requests
	return c.request(&livekit.SignalRequest{Message: &livekit.SignalRequest_UpdateMetadata{UpdateMetadata: u}},
		func(m *livekit.SignalResponse) bool { return m.GetRequestResponse().GetRequestId() == u.RequestId })
}

// leave ends the session, and returns the token that the client would join again with.
func (c *signalClient) leave() (next string) {
	c.t.Helper()
	c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Leave{Leave: &livekit.LeaveRequest{}}})
	_ = c.await("the end of the connection", func() bool { next = c.next; return false })
	return next
}

// resume breaks the connection, and resumes the session at a node as the SDK for Android does.
func (c *signalClient) resume(n *testNode) *signalClient {
	c.t.Helper()
	_ = c.ws.CloseNow()
	c.mu.Lock()
	own, next := c.own, c.next
	c.mu.Unlock()
	again, err := dialSignal(c.t, n, next+"&reconnect=1&sdk=android&sid="+own.Sid)
	require.NoError(c.t, err, "%s resumes at %s", own.Identity, n.cfg.ID)
	again.own = own
	return again
}
