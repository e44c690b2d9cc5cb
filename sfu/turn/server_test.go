package turn

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/pion/logging"
	"github.com/pion/turn/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const (
	participant mesh.ParticipantID = "PA_test"
	apiKey                         = token.DevKey // has two secrets for access tokens
	apiSecret                      = token.DevLongSecret
	limit                          = 8e6 // bits per second
)

// media is where the node of these tests has its media port.
var media = netip.MustParseAddrPort("203.0.113.10:7882")

// echo is a media port that returns each packet of its client.
type echo struct {
	net.PacketConn // nil
	packets        chan []byte
	done           chan struct{}
}

func (e *echo) LocalAddr() net.Addr { return &net.UDPAddr{IP: net.IPv4(192, 0, 0, 8), Port: 1} }

func (e *echo) WriteTo(b []byte, to net.Addr) (int, error) {
	if to.String() != media.String() {
		return 0, io.ErrClosedPipe
	}
	e.packets <- append([]byte(nil), b...)
	return len(b), nil
}

func (e *echo) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case p := <-e.packets:
		return copy(b, p), net.UDPAddrFromAddrPort(media), nil
	case <-e.done:
		return 0, nil, net.ErrClosed
	}
}

func (e *echo) Close() error { close(e.done); return nil }

// start serves HTTP and TURN on one port until the test ends.
func start(t *testing.T, config *tls.Config) (*Server, net.Addr) {
	t.Helper()
	s, err := New(Config{URLs: []string{"turn:test"}, Bitrate: limit, UDP: netip.MustParseAddrPort("127.0.0.1:0")}, Deps{
		Relay: func(bool) (net.PacketConn, error) {
			return &echo{packets: make(chan []byte, 64), done: make(chan struct{})}, nil
		},
		Addresses: func() []netip.Addr { return []netip.Addr{media.Addr()} },
		Keys:      func() token.Keys { return token.Keys{apiKey: apiSecret} },
	}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(t, err)
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, end := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	web := &http.Server{TLSConfig: config, ReadHeaderTimeout: testneed.Patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Proto)
	})}
	go func() { _ = web.Serve(Listen(tcp, config, s.Take)) }()
	t.Cleanup(func() {
		end()
		require.NoError(t, <-ended)
		require.NoError(t, web.Close())
	})
	return s, tcp.Addr()
}

// dial returns a TURN client over conn, with the credentials of a participant.
func dial(t *testing.T, s *Server, conn net.Conn) *turn.Client {
	t.Helper()
	return newClientOf(t, s, turn.NewSTUNConn(conn), conn.RemoteAddr())
}

func newClientOf(t *testing.T, s *Server, conn net.PacketConn, server net.Addr) *turn.Client {
	t.Helper()
	own := s.Servers(participant, apiKey)[0]
	c, err := turn.NewClient(&turn.ClientConfig{
		STUNServerAddr: server.String(), TURNServerAddr: server.String(), Conn: conn,
		Username: own.Username, Password: own.Credential, Realm: realm, LoggerFactory: &logging.DefaultLoggerFactory{Writer: io.Discard},
	})
	require.NoError(t, err)
	require.NoError(t, c.Listen())
	t.Cleanup(c.Close)
	return c
}

func certificate() *tls.Config {
	https := httptest.NewUnstartedServer(nil)
	https.EnableHTTP2 = true
	https.StartTLS()
	defer https.Close()
	return https.TLS
}

// One port serves HTTP/2, HTTP/1.1 without ALPN, and TURN over TLS and TCP.
func TestOnePortForHTTPAndTURN(t *testing.T) {
	s, at := start(t, certificate())
	trusting := &tls.Config{InsecureSkipVerify: true} // #nosec G402 -- the test's own server
	for protocol, transport := range map[string]*http.Transport{
		"HTTP/2.0": {TLSClientConfig: trusting.Clone(), ForceAttemptHTTP2: true},
		"HTTP/1.1": {DialTLSContext: func(context.Context, string, string) (net.Conn, error) { return tls.Dial("tcp", at.String(), trusting) }},
	} {
		r, err := (&http.Client{Transport: transport}).Get("https://" + at.String())
		require.NoError(t, err)
		body, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		require.Equal(t, protocol, string(body))
		require.NoError(t, r.Body.Close())
		transport.CloseIdleConnections()
	}
	r, err := http.Get("http://" + at.String())
	require.NoError(t, err)
	require.Equal(t, http.StatusBadRequest, r.StatusCode, "net/http tells clients that they need TLS")
	require.NoError(t, r.Body.Close())

	secure, err := tls.Dial("tcp", at.String(), trusting)
	require.NoError(t, err)
	plain, err := net.Dial("tcp", at.String())
	require.NoError(t, err)
	for _, conn := range []net.Conn{secure, plain} {
		requireEcho(t, dial(t, s, conn))
	}
	require.EqualValues(t, 2, testutil.ToFloat64(s.metrics.allocations))
}

// The optional UDP port relays like the port of HTTP, and a participant's allocations there end when it leaves.
func TestRelayOverUDP(t *testing.T) {
	s, _ := start(t, nil)
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	requireEcho(t, newClientOf(t, s, conn, s.udp.(familyConn).PacketConn.LocalAddr()))
	require.EqualValues(t, 1, testutil.ToFloat64(s.metrics.allocations))
	s.Revoke(participant)
	require.Zero(t, testutil.ToFloat64(s.metrics.allocations))
}

// requireEcho allocates a relay, and exchanges packets with the media port.
func requireEcho(t *testing.T, c *turn.Client) {
	t.Helper()
	relayed, err := c.Allocate()
	require.NoError(t, err)
	for _, packet := range []string{"the first packet", "the second packet", "the third packet"} {
		_, err = relayed.WriteTo([]byte(packet), net.UDPAddrFromAddrPort(media))
		require.NoError(t, err)
		b := make([]byte, 100)
		n, from, err := relayed.ReadFrom(b)
		require.NoError(t, err)
		require.Equal(t, packet, string(b[:n]))
		require.Equal(t, media.String(), from.String())
	}
}

// A participant who has left is no longer relayed, and cannot allocate again.
func TestRevoke(t *testing.T) {
	s, at := start(t, nil)
	conn, err := net.Dial("tcp", at.String())
	require.NoError(t, err)
	client := dial(t, s, conn)
	_, err = client.Allocate()
	require.NoError(t, err)
	s.Revoke(participant)
	require.Zero(t, testutil.ToFloat64(s.metrics.allocations))
	again, err := net.Dial("tcp", at.String())
	require.NoError(t, err)
	client = dial(t, s, again)
	s.Revoke(participant)
	_, err = client.Allocate()
	require.Error(t, err)
	require.EqualValues(t, 1, testutil.ToFloat64(s.metrics.refused[refusedCredentials]))
}

// Refusals are counted by the kind of destination.
func TestKindsOfDestinations(t *testing.T) {
	for to, kind := range map[string]string{
		"169.254.169.254": refusedMetadata, "127.0.0.1": refusedLoopback, "169.254.1.1": refusedLinkLocal, "10.1.2.3": refusedPrivate, "198.51.100.7": refusedOther,
	} {
		require.Equal(t, kind, kindOf(netip.MustParseAddr(to)), to)
	}
}

// Clients reach the media port only. After a refusal they are still relayed.
func TestOtherDestinationsAreRefused(t *testing.T) {
	s, at := start(t, nil)
	conn, err := net.Dial("tcp", at.String())
	require.NoError(t, err)
	client := dial(t, s, conn)
	relayed, err := client.Allocate()
	require.NoError(t, err)
	require.ErrorContains(t, client.CreatePermission(&net.UDPAddr{IP: net.ParseIP("198.51.100.7"), Port: int(media.Port())}), "403")
	require.EqualValues(t, 1, testutil.ToFloat64(s.metrics.refused[refusedOther]))
	_, err = relayed.WriteTo([]byte("to another port of the node"), &net.UDPAddr{IP: media.Addr().AsSlice(), Port: 22})
	require.NoError(t, err) // the client only learns that there is no answer
	_, err = relayed.WriteTo([]byte("media"), net.UDPAddrFromAddrPort(media))
	require.NoError(t, err)
	b := make([]byte, 100)
	n, _, err := relayed.ReadFrom(b)
	require.NoError(t, err)
	require.Equal(t, "media", string(b[:n]))
	require.EqualValues(t, 1, testutil.ToFloat64(s.metrics.refused[refusedPort]))
}

func TestBucket(t *testing.T) {
	b, now := newClient(mesh.DefaultProject, 8000).up, time.Unix(1e9, 0)
	require.True(t, b.Allow(1000, now), "a second's worth at once")
	require.False(t, b.Allow(1, now))
	require.True(t, b.Allow(500, now.Add(500*time.Millisecond)))
	require.False(t, b.Allow(500, now.Add(600*time.Millisecond)))
}

// coturn accepts these credentials: draft-uberti-behave-turn-rest-00 §2.2.
func TestExternalServers(t *testing.T) {
	s, err := New(Config{External: []External{{URLs: []string{"turn:a"}, Secret: "north"}, {URLs: []string{"stun:b"}}}}, Deps{
		Addresses: func() []netip.Addr { return nil },
	}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(t, err)
	list := s.Servers(participant, apiKey)
	require.Len(t, list, 2)
	require.Regexp(t, `^\d{10}:PA_test$`, list[0].Username)
	require.Equal(t, password("north", list[0].Username), list[0].Credential)
	require.Equal(t, "RqMvcGPYTJMGThVLSi4amT4zFtI=", password("north", "1433895918:alice"))
	require.Empty(t, list[1].Username)
}

func TestExternalCredentialsEnd(t *testing.T) {
	for ttl, want := range map[time.Duration]time.Duration{0: credentialLife, time.Minute: time.Minute} {
		s, err := New(Config{External: []External{{URLs: []string{"turn:a"}, Secret: "north", TTL: ttl}}}, Deps{
			Addresses: func() []netip.Addr { return nil },
		}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
		require.NoError(t, err)
		before := time.Now()
		name := s.Servers(participant, apiKey)[0].Username
		require.GreaterOrEqual(t, name, username(before.Add(want), string(participant)))
		require.LessOrEqual(t, name, username(time.Now().Add(want), string(participant)))
	}
}

func TestExternalValidate(t *testing.T) {
	for text, e := range map[string]External{
		"name at least one":     {},
		"is not the address":    {URLs: []string{"turn:"}},
		"must begin with turn:": {URLs: []string{"https:turn.example.org"}},
		"needs a secret":        {URLs: []string{"turns:turn.example.org"}},
		"give both":             {URLs: []string{"turn:turn.example.org"}, Username: "a"},
		"either a secret, or":   {URLs: []string{"turn:turn.example.org"}, Username: "a", Credential: "b", Secret: "c"},
	} {
		require.ErrorContains(t, e.Validate(), text)
	}
}

// Whoever has a project's secret can compute credentials, and must not use up the relay of another project's participant with them.
func TestCredentialsAreOfTheParticipantsProject(t *testing.T) {
	shopKey, shopSecret := token.NewKey("shop")
	s, err := New(Config{URLs: []string{"turn:test"}, Bitrate: limit}, Deps{
		Keys: func() token.Keys { return token.Keys{apiKey: apiSecret, shopKey: shopSecret} },
	}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(t, err)
	keyOf := map[mesh.ParticipantID]string{"PA_default": apiKey, "PA_shop": shopKey}
	for p, own := range keyOf {
		s.Servers(p, own)
		for _, key := range keyOf {
			_, _, ok := s.authenticate(&turn.RequestAttributes{Username: username(time.Now().Add(time.Hour), string(p)+":"+key), Realm: realm})
			require.Equal(t, key == own, ok, "%s with %s", p, key)
		}
	}
}
