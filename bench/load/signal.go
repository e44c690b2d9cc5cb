package load

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Client information sent to the server.
const (
	clientProtocol = "16"
	clientSDK      = "go"
	clientVersion  = "2.16.7"
	maxMessage     = 4 << 20
	pingInterval   = 5 * time.Second // if the server does not say
)

// RefusedError is a server's answer with an error status.
type RefusedError struct {
	Status     int
	RetryAfter string // the header; empty without it
	Text       string
}

func (e *RefusedError) Error() string { return e.Text }

// signalling is one client's WebSocket.
type signalling struct {
	ws   *websocket.Conn
	join *livekit.JoinResponse

	bill   *bill // gets the time from joined to the end; may be nil
	joined time.Time
	ended  atomic.Bool

	mu sync.Mutex // serializes writes
}

// credentials identifies a client and its room.
type credentials struct {
	url, key, secret, room, identity string
	publishes, autoSubscribe, hidden bool
	bill                             *bill // may be nil
}

// dial connects and waits for the server's first message.
func dial(ctx context.Context, c credentials) (*signalling, error) {
	subscribes := !c.publishes
	jwt, err := token.Mint(c.key, c.secret, token.Claims{
		Identity: mesh.Identity(c.identity), Name: c.identity,
		Grant: token.Grant{RoomJoin: true, Room: c.room, CanPublish: &c.publishes, CanSubscribe: &subscribes, Hidden: c.hidden},
	}, time.Hour, time.Now())
	if err != nil {
		return nil, fmt.Errorf("load: token: %w", err)
	}
	auto := "0"
	if c.autoSubscribe {
		auto = "1"
	}
	query := url.Values{
		"protocol": {clientProtocol}, "sdk": {clientSDK}, "version": {clientVersion}, "auto_subscribe": {auto},
	}
	ws, res, err := websocket.Dial(ctx, strings.TrimRight(c.url, "/")+"/rtc?"+query.Encode(), &websocket.DialOptions{
		HTTPHeader: http.Header{"Authorization": {"Bearer " + jwt}},
	})
	if res != nil && res.Body != nil {
		if refusal, _ := io.ReadAll(res.Body); err != nil && len(refusal) > 0 { // the library has kept its first kilobyte
			err = &RefusedError{res.StatusCode, res.Header.Get("Retry-After"), fmt.Sprintf("%s: %s", res.Status, bytes.TrimSpace(refusal))}
		}
		_ = res.Body.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("load: connect to %s: %w", c.url, err)
	}
	ws.SetReadLimit(maxMessage)
	s := &signalling{ws: ws}
	first, err := s.receive(ctx)
	if err == nil && first.GetJoin() == nil {
		err = fmt.Errorf("load: %s answered %T instead of a join response", c.url, first.GetMessage())
	}
	if err != nil {
		_ = ws.CloseNow()
		return nil, err
	}
	s.join, s.bill, s.joined = first.GetJoin(), c.bill, time.Now()
	return s, nil
}

// send writes one message. It is safe for concurrent use.
func (s *signalling) send(ctx context.Context, m *livekit.SignalRequest) error {
	b, err := proto.Marshal(m)
	if err != nil {
		return fmt.Errorf("load: encode message: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ws.Write(ctx, websocket.MessageBinary, b)
}

func (s *signalling) receive(ctx context.Context) (*livekit.SignalResponse, error) {
	_, b, err := s.ws.Read(ctx)
	if err != nil {
		s.close()
		return nil, fmt.Errorf("load: signalling: %w", err)
	}
	m := new(livekit.SignalResponse)
	if err := proto.Unmarshal(b, m); err != nil {
		return nil, fmt.Errorf("load: decode message: %w", err)
	}
	return m, nil
}

// ping sends pings until ctx ends, as often as the server asks for and in both forms, like browsers.
func (s *signalling) ping(ctx context.Context) {
	interval := pingInterval
	if asked := s.join.GetPingInterval(); asked > 0 {
		interval = time.Duration(asked) * time.Second
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			now := time.Now().UnixMilli()
			former := &livekit.SignalRequest{Message: &livekit.SignalRequest_Ping{Ping: now}}
			m := &livekit.SignalRequest{Message: &livekit.SignalRequest_PingReq{PingReq: &livekit.Ping{Timestamp: now}}}
			if s.send(ctx, former) != nil || s.send(ctx, m) != nil {
				return
			}
		}
	}
}

// leave sends a leave message and closes the connection.
func (s *signalling) leave() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = s.send(ctx, &livekit.SignalRequest{Message: &livekit.SignalRequest_Leave{Leave: &livekit.LeaveRequest{
		Reason: livekit.DisconnectReason_CLIENT_INITIATED, Action: livekit.LeaveRequest_DISCONNECT,
	}}})
	s.close()
}

// close ends the connection and the client's time. It is idempotent.
func (s *signalling) close() {
	if !s.ended.Swap(true) && s.bill != nil {
		s.bill.connected.Add(int64(time.Since(s.joined)))
	}
	_ = s.ws.CloseNow()
}
