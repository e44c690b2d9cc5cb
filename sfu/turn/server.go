package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pion/logging"
	"github.com/pion/stun/v4"
	"github.com/pion/turn/v5"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// realm is part of the hashed credentials (RFC 8489 §9.2). It has no other meaning here.
const realm = "meridian"

// maxAllocations bounds the allocations of a participant. A browser needs one for each peer connection, network interface and address of
// the server, and twice as many while ICE restarts.
const maxAllocations = 32

// Deps contains what the server needs of the node. All but URLs are required.
type Deps struct {
	Relay     func(ipv6 bool) (net.PacketConn, error) // connects a client with the node's media port
	Addresses func() []netip.Addr                     // where clients find that port
	URLs      func() []string                         // the present form of Config.URLs, if these have an address that changes
	Keys      func() token.Keys                       // the API keys in force
}

// Server is the TURN server of a node. It is safe for concurrent use.
type Server struct {
	cfg     Config
	deps    Deps
	log     *slog.Logger
	metrics *metrics
	refuser refuser
	streams *streams // connections over TCP and TLS
	udp     net.PacketConn

	mu      sync.Mutex
	clients map[mesh.ParticipantID]*client // guarded by mu; participants on this node
}

// New binds the UDP port, if there is one, so that a port in use is reported here.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*Server, error) {
	s := &Server{cfg: cfg, deps: deps, log: log, streams: newStreams(deps.Addresses), clients: map[mesh.ParticipantID]*client{}}
	s.metrics = newMetrics(reg)
	s.refuser = refuser{log: log, metrics: s.metrics, lines: ratelimit.New(ratelimit.Per(1, refusalInterval))}
	if cfg.UDP.IsValid() {
		conn, err := new(net.ListenConfig).ListenPacket(context.Background(), "udp", cfg.UDP.String())
		if err != nil {
			return nil, fmt.Errorf("turn: %w (is another program using the port?)", err)
		}
		s.udp = familyConn{conn, deps.Addresses}
	}
	return s, nil
}

// Run serves clients until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	generator := relayGenerator{s}
	cfg := turn.ServerConfig{
		Realm: realm, AuthHandler: s.authenticate,
		LoggerFactory: &logging.DefaultLoggerFactory{Writer: io.Discard}, // Pion's messages are about the behaviour of single clients.
		EventHandler: turn.EventHandler{
			OnAllocationCreated: func(from, _ net.Addr, _, _, _ string, relayed net.Addr, _ int) { s.streams.allocated(from, relayed) },
			OnAllocationDeleted: func(from, _ net.Addr, _, _, _ string) { s.streams.idle(from) },
			OnAllocationError:   func(from, _ net.Addr, _, why string) { s.log.Debug("TURN request failed", "client", from, "err", why) },
		},
		ListenerConfigs: []turn.ListenerConfig{{Listener: s.streams, RelayAddressGenerator: generator, PermissionHandler: s.permit}},
	}
	if s.udp != nil {
		cfg.PacketConnConfigs = []turn.PacketConnConfig{{PacketConn: s.udp, RelayAddressGenerator: generator, PermissionHandler: s.permit}}
	}
	server, err := turn.NewServer(cfg)
	if err != nil {
		return fmt.Errorf("turn: %w", err)
	}
	<-ctx.Done()
	return server.Close()
}

// Close releases the UDP port of a server that never ran.
func (s *Server) Close() error {
	if s.udp == nil {
		return nil
	}
	return s.udp.Close()
}

// Take serves a TURN client over TCP or TLS. It never blocks.
func (s *Server) Take(c net.Conn) {
	if !s.streams.take(c) {
		s.metrics.refused[refusedBusy].Inc()
		_ = c.Close()
	}
}

// Servers admits a participant to the relay, and returns the servers for its client. apiKey is the key that signed its access token.
func (s *Server) Servers(p mesh.ParticipantID, apiKey string) []ICEServer {
	var list []ICEServer
	expires := time.Now().Add(credentialLife)
	if len(s.cfg.URLs) > 0 {
		s.mu.Lock()
		if s.clients[p] == nil {
			s.clients[p] = newClient(token.ProjectOf(apiKey), s.cfg.Bitrate)
		}
		s.mu.Unlock()
		keys := s.deps.Keys()
		key, _ := keys.SignerFor(token.ProjectOf(apiKey), apiKey) // another one if apiKey was removed
		user := username(expires, string(p)+":"+key)
		urls := s.cfg.URLs
		if s.deps.URLs != nil {
			urls = s.deps.URLs()
		}
		list = append(list, ICEServer{URLs: urls, Username: user, Credential: password(meshSecret(keys[key]), user)})
	}
	for _, e := range s.cfg.External {
		one := ICEServer{URLs: e.URLs, Username: e.Username, Credential: e.Credential}
		if e.Secret != "" {
			one.Username = username(time.Now().Add(cmp.Or(e.TTL, credentialLife)), string(p))
			one.Credential = password(e.Secret, one.Username)
		}
		list = append(list, one)
	}
	return list
}

// Revoke ends the credentials and the relayed connections of a participant who has left this node.
func (s *Server) Revoke(p mesh.ParticipantID) {
	s.mu.Lock()
	c := s.clients[p]
	delete(s.clients, p)
	s.mu.Unlock()
	if c != nil {
		c.close()
	}
}

func (s *Server) client(p mesh.ParticipantID) *client {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clients[p]
}

// authenticate implements turn.AuthHandler. An allocation outlives the time in its credentials, as calls may, but not the participant's stay.
func (s *Server) authenticate(r *turn.RequestAttributes) (user string, key []byte, ok bool) {
	expires, p, apiKey, ok := parseUsername(r.Username)
	secret, known := s.deps.Keys()[apiKey]
	if c := s.client(p); !ok || !known || c == nil || c.project != token.ProjectOf(apiKey) || r.Method == stun.MethodAllocate && time.Now().After(expires) {
		s.metrics.refused[refusedCredentials].Inc()
		return "", nil, false
	}
	return string(p), turn.GenerateAuthKey(r.Username, r.Realm, password(meshSecret(secret), r.Username)), true
}

// permit implements turn.PermissionHandler: clients reach the media addresses of this node only.
func (s *Server) permit(from net.Addr, to net.IP) bool {
	a, _ := netip.AddrFromSlice(to)
	if a = a.Unmap(); slices.Contains(s.deps.Addresses(), a) {
		return true
	}
	s.refuser.refuse(from.String(), netip.AddrPortFrom(a, 0))
	return false
}

var (
	errUnknown = errors.New("turn: this participant is not on this node")
	errNoTCP   = errors.New("turn: media is relayed over UDP only")
)

// relayGenerator implements turn.RelayAddressGenerator with the node's media port.
type relayGenerator struct{ server *Server }

// Validate implements turn.RelayAddressGenerator.
func (relayGenerator) Validate() error { return nil }

// AllocatePacketConn implements turn.RelayAddressGenerator.
func (g relayGenerator) AllocatePacketConn(r turn.AllocateListenerConfig) (net.PacketConn, net.Addr, error) {
	s := g.server
	c := s.client(mesh.ParticipantID(r.UserID))
	if c == nil {
		return nil, nil, errUnknown
	}
	inner, err := s.deps.Relay(r.Network == "udp6")
	if err != nil {
		s.metrics.refused[refusedBusy].Inc()
		return nil, nil, err
	}
	relayed := &allocation{PacketConn: inner, server: s, client: c, participant: r.UserID}
	if err := c.add(relayed); err != nil {
		s.metrics.refused[refusedBusy].Inc()
		return nil, nil, errors.Join(err, inner.Close())
	}
	s.streams.expect(relayed)
	s.metrics.allocations.Inc()
	return relayed, inner.LocalAddr(), nil
}

// AllocateListener implements turn.RelayAddressGenerator. It always fails.
func (relayGenerator) AllocateListener(turn.AllocateListenerConfig) (net.Listener, net.Addr, error) {
	return nil, nil, errNoTCP
}

// AllocateConn implements turn.RelayAddressGenerator. It always fails.
func (relayGenerator) AllocateConn(turn.AllocateConnConfig) (net.Conn, error) { return nil, errNoTCP }
