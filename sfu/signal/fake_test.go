package signal

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/base64"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const (
	testKey    = "devkey"
	testSecret = "devsecret-devsecret-devsecret-32ch"
	patience   = testneed.Patience
)

// fakeJoiner hands out fakeSessions.
type fakeJoiner struct {
	mu       sync.Mutex
	refusal  error
	lastTest context.Context // of the last Try
	requests []JoinRequest
	session  func(JoinRequest) Session // nil makes a fakeSession
	sessions chan *fakeSession
}

func (j *fakeJoiner) Check(_ context.Context, req JoinRequest) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.requests = append(j.requests, req)
	return j.refusal
}

func (j *fakeJoiner) Join(ctx context.Context, req JoinRequest) (Session, error) {
	if err := j.Check(ctx, req); err != nil {
		return nil, err
	}
	if j.session != nil {
		return j.session(req), nil
	}
	s := &fakeSession{events: make(chan any, 1024), req: req}
	j.sessions <- s
	return s, nil
}

// Try answers with the offer.
func (j *fakeJoiner) Try(ctx context.Context, offer string, t ConnectionTest) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.refusal != nil {
		return j.refusal
	}
	j.lastTest = ctx
	t.Answer("answer to " + offer)
	t.Candidate(`{"candidate":"c"}`)
	return nil
}

func (j *fakeJoiner) last() JoinRequest {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.requests[len(j.requests)-1]
}

type (
	attached struct{ c *Conn }
	trickled struct {
		target    Target
		candidate string
		final     bool
	}
	muted struct {
		source mesh.SourceID
		muted  bool
	}
	offered  SessionDescription
	answered SessionDescription
	closed   struct{ err error }
)

// fakeSession records the calls of its methods.
type fakeSession struct {
	events chan any
	req    JoinRequest
	silent bool
}

func (s *fakeSession) Attach(c *Conn) {
	if !s.silent {
		c.SendJoin(JoinResponse{Room: mesh.Room{ID: "RM_1", Name: s.req.Room}, Participant: mesh.Participant{ID: "PA_1", Identity: s.req.Identity}})
	}
	s.events <- attached{c}
}
func (s *fakeSession) Offer(d SessionDescription)  { s.events <- offered(d) }
func (s *fakeSession) Answer(d SessionDescription) { s.events <- answered(d) }
func (s *fakeSession) Trickle(t Target, candidate string, final bool) {
	s.events <- trickled{t, candidate, final}
}
func (s *fakeSession) AddTrack(a AddTrack)                             { s.events <- a }
func (s *fakeSession) Mute(id mesh.SourceID, on bool)                  { s.events <- muted{id, on} }
func (s *fakeSession) Subscription(v Subscription)                     { s.events <- v }
func (s *fakeSession) TrackSettings(v TrackSettings)                   { s.events <- v }
func (s *fakeSession) SubscriptionPermission(v SubscriptionPermission) { s.events <- v }
func (s *fakeSession) UpdateMetadata(v UpdateMetadata)                 { s.events <- v }
func (s *fakeSession) UpdateAudioTrack(v UpdateAudioTrack)             { s.events <- v }
func (s *fakeSession) UpdateVideoTrack(v UpdateVideoTrack)             { s.events <- v }
func (s *fakeSession) SyncState(v SyncState)                           { s.events <- v }
func (s *fakeSession) PublishData(v PublishData)                       { s.events <- v }
func (s *fakeSession) UnpublishData(handle uint32)                     { s.events <- handle }
func (s *fakeSession) DataSubscription(v []DataSubscription)           { s.events <- v }
func (s *fakeSession) Simulate(v Scenario)                             { s.events <- v }
func (s *fakeSession) Leave(r LeaveReason)                             { s.events <- r }
func (s *fakeSession) Closed(err error)                                { s.events <- closed{err}; close(s.events) }

// next waits for the next event and returns it.
func (s *fakeSession) next(t *testing.T) any {
	t.Helper()
	select {
	case e, ok := <-s.events:
		require.True(t, ok, "no more events")
		return e
	case <-time.After(patience):
		require.Fail(t, "no event")
		return nil
	}
}

// conn requires that the next event is Attach, and returns its Conn.
func (s *fakeSession) conn(t *testing.T) *Conn {
	t.Helper()
	e, ok := s.next(t).(attached)
	require.True(t, ok)
	return e.c
}

// waitClosed waits for Closed, skips earlier events, and requires that no event follows.
func (s *fakeSession) waitClosed(t *testing.T) error {
	t.Helper()
	for {
		if e, ok := s.next(t).(closed); ok {
			_, more := <-s.events
			require.False(t, more)
			return e.err
		}
	}
}

type fixture struct {
	joiner  *fakeJoiner
	server  *Server
	http    *httptest.Server
	client  *http.Client
	connect func(ctx context.Context, network, address string) (net.Conn, error)
	reg     *prometheus.Registry
	stop    func() error // ends Run
}

// newFixture runs a server: on the network of the test's bubble, or else on loopback.
func newFixture(t *testing.T, change ...func(*Config)) *fixture {
	t.Helper()
	cfg := DefaultConfig()
	cfg.NodeID, cfg.Region, cfg.SoftwareVersion = "n1", "eu-west", "0.1.0"
	cfg.QuietInterval, cfg.LossyInterval = time.Hour, time.Hour // the test clients read one message at a time
	if !testbubble.Inside(t) {
		cfg.JoinTimeout, cfg.WriteTimeout, cfg.ReadTimeout = patience, patience, patience
	}
	for _, f := range change {
		f(&cfg)
	}
	f := &fixture{joiner: &fakeJoiner{sessions: make(chan *fakeSession, 16)}, reg: prometheus.NewRegistry()}
	var err error
	keys := token.Keys{testKey: testSecret, keyOf("shop"): testSecret, keyOf("suspended"): testSecret, keyOf(mesh.DefaultProject): testSecret}
	f.server, err = New(cfg, func() token.Keys { return keys }, f.joiner, slog.New(slog.DiscardHandler), f.reg)
	require.NoError(t, err)
	if testbubble.Inside(t) {
		f.http, f.client, f.connect = testbubble.Serve(t, f.server), testbubble.Client(t), testbubble.NewHost(t).DialContext
	} else {
		f.http = httptest.NewServer(f.server)
		f.client, f.connect = f.http.Client(), new(net.Dialer).DialContext
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- f.server.Run(ctx) }()
	f.stop = sync.OnceValue(func() error { cancel(); return <-done })
	t.Cleanup(func() {
		require.NoError(t, f.stop())
		f.http.Close()
	})
	return f
}

// keyOf returns an API key of a project.
func keyOf(id mesh.Project) string { return "mpk_" + id.String() + "_Ab3dEf6hJk9m" }

func (f *fixture) session(t *testing.T) *fakeSession {
	t.Helper()
	select {
	case s := <-f.joiner.sessions:
		return s
	case <-time.After(patience):
		require.Fail(t, "no client joined")
		return nil
	}
}

// metric returns the value of a counter or gauge with the given label values.
func (f *fixture) metric(t *testing.T, name string, labels ...string) float64 {
	t.Helper()
	families, err := f.reg.Gather()
	require.NoError(t, err)
	for _, fam := range families {
		if fam.GetName() != "meridian_signal_"+name {
			continue
		}
	metrics:
		for _, m := range fam.GetMetric() {
			for i, l := range m.GetLabel() {
				if l.GetValue() != labels[i] {
					continue metrics
				}
			}
			return m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
	}
	require.Fail(t, "no such metric", "%s %v", name, labels)
	return 0
}

func grant(t *testing.T, change ...func(*token.Claims)) string {
	t.Helper()
	c := token.Claims{Identity: "alice", Name: "Alice", Metadata: "m", Attributes: map[string]string{"k": "v"}, Grant: token.Grant{RoomJoin: true, Room: "r"}}
	for _, f := range change {
		f(&c)
	}
	raw, err := token.Mint(testKey, testSecret, c, time.Hour, time.Now())
	require.NoError(t, err)
	return raw
}

// queryV0 returns parameters as a browser sends them.
func queryV0(t *testing.T, more ...string) url.Values {
	q := url.Values{"access_token": {grant(t)}, "auto_subscribe": {"1"}, "sdk": {"js"}, "version": {"2.23.0"}, "protocol": {"17"}, "client_protocol": {"2"}}
	for i := 0; i+1 < len(more); i += 2 {
		q.Set(more[i], more[i+1])
	}
	return q
}

func wrap(t testing.TB, r *livekit.JoinRequest, zip bool) string {
	b, err := proto.Marshal(r)
	require.NoError(t, err)
	w := &livekit.WrappedJoinRequest{JoinRequest: b}
	if zip {
		var buf bytes.Buffer
		z := gzip.NewWriter(&buf)
		_, err = z.Write(b)
		require.NoError(t, err)
		require.NoError(t, z.Close())
		w.Compression, w.JoinRequest = livekit.WrappedJoinRequest_GZIP, buf.Bytes()
	}
	b, err = proto.Marshal(w)
	require.NoError(t, err)
	return base64.URLEncoding.EncodeToString(b)
}

type client struct {
	t  *testing.T
	ws *websocket.Conn
}

func (f *fixture) dial(t *testing.T, path string, q url.Values, opts ...*websocket.DialOptions) *client {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	o := new(websocket.DialOptions)
	if len(opts) > 0 {
		o = opts[0]
	}
	o.HTTPClient = cmp.Or(o.HTTPClient, f.client)
	ws, resp, err := websocket.Dial(ctx, "ws"+strings.TrimPrefix(f.http.URL, "http")+path+"?"+q.Encode(), o)
	require.NoError(t, err)
	require.Equal(t, http.StatusSwitchingProtocols, resp.StatusCode)
	if o.CompressionMode == websocket.CompressionDisabled {
		require.Empty(t, resp.Header.Get("Sec-WebSocket-Extensions"))
	}
	ws.SetReadLimit(-1)
	t.Cleanup(func() { _ = ws.CloseNow() })
	return &client{t, ws}
}

// join dials /rtc and returns both ends, the JoinResponse read.
func (f *fixture) join(t *testing.T) (*client, *fakeSession, *Conn) {
	t.Helper()
	c := f.dial(t, "/rtc", queryV0(t))
	s := f.session(t)
	require.NotNil(t, c.recv().GetJoin())
	return c, s, s.conn(t)
}

func (c *client) send(m *livekit.SignalRequest) {
	c.t.Helper()
	b, err := proto.Marshal(m)
	require.NoError(c.t, err)
	c.write(websocket.MessageBinary, b)
}

func (c *client) write(typ websocket.MessageType, b []byte) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	require.NoError(c.t, c.ws.Write(ctx, typ, b))
}

func (c *client) read() (websocket.MessageType, []byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return c.ws.Read(ctx)
}

func (c *client) recv() *livekit.SignalResponse {
	c.t.Helper()
	typ, b, err := c.read()
	require.NoError(c.t, err)
	require.Equal(c.t, websocket.MessageBinary, typ)
	m := new(livekit.SignalResponse)
	require.NoError(c.t, proto.Unmarshal(b, m))
	return m
}

// closeError reads on until the connection ends.
func (c *client) closeError() websocket.CloseError {
	c.t.Helper()
	for {
		if _, _, err := c.read(); err != nil {
			var ce websocket.CloseError
			require.ErrorAs(c.t, err, &ce)
			return ce
		}
	}
}
