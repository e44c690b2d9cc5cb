package sfu

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
	"github.com/meridian-sfu/meridian/sfu/media"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// certificateLife is how long a DTLS certificate is used for new connections. The certificate is valid for a month.
const certificateLife = 7 * 24 * time.Hour

// ErrFull is returned when MaxEndpoints clients are connected.
var ErrFull = errors.New("sfu: no room for another endpoint")

// SFU is the Selective Forwarding Middlebox of a node. It is safe for concurrent use.
type SFU struct {
	cfg     Config
	log     *slog.Logger
	metrics *metrics
	sockets *transport.Sockets
	apis    apis
	media   *media.Forwarder

	backlogs backlogs

	mu        sync.Mutex
	endpoints map[*Endpoint]struct{} // guarded by mu
	closed    bool                   // guarded by mu
	cert      webrtc.Certificate     // guarded by mu
	certUntil time.Time              // guarded by mu
}

// New binds the media ports and starts to read them. It returns an error if a port is in use.
func New(cfg Config, log *slog.Logger, reg prometheus.Registerer) (*SFU, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	sockets, err := transport.Open(cfg.transport(), log, pionLog{log})
	if err != nil {
		return nil, err
	}
	apis, err := newAPIs(cfg, sockets, pionLog{log})
	if err != nil {
		return nil, errors.Join(err, sockets.Close())
	}
	s := &SFU{
		cfg: cfg, log: log, sockets: sockets, apis: apis, endpoints: map[*Endpoint]struct{}{},
		media: media.NewForwarder(media.Config{
			KeyframeInterval: cfg.KeyframeInterval, KeyframeJoinInterval: cfg.KeyframeJoinInterval, EgressPackets: cfg.EgressPackets,
			ConsentInterval: cfg.ICEKeepalive,
		}, reg),
	}
	s.metrics = newMetrics(reg, s.media)
	sockets.ReportOffloads(log, reg)
	sockets.Read(s.media.Flusher())
	return s, nil
}

// UDPPort returns the UDP port for media.
func (s *SFU) UDPPort() int { return s.sockets.UDPPort() }

// TCPPort returns the TCP port for media, or 0 if TCP is disabled.
func (s *SFU) TCPPort() int { return s.sockets.TCPPort() }

// Relay connects a client of the node's TURN server with the media port (package transport).
func (s *SFU) Relay(ipv6 bool) (net.PacketConn, error) {
	c, err := s.sockets.Relay(ipv6)
	if err != nil {
		return nil, err // not c: a nil pointer in the interface would not be nil
	}
	return c, nil
}

// EgressBytes returns the total bytes of RTP sent to clients.
func (s *SFU) EgressBytes() uint64 { return s.media.SentBytes() }

// Stalled returns for how long the process has not run although it had clients.
func (s *SFU) Stalled() time.Duration { return s.media.Stalled() }

// Addresses returns the addresses to which clients are currently told to send media.
func (s *SFU) Addresses() []netip.Addr { return s.sockets.Offered() }

// Run sends media to clients until ctx ends. Then it closes every endpoint and the ports.
func (s *SFU) Run(ctx context.Context) error {
	work, stop := context.WithCancel(context.Background())
	defer stop()
	var wg sync.WaitGroup
	wg.Go(func() { s.media.Run(work) })
	wg.Go(func() { s.sockets.Watch(work) })
	<-ctx.Done()
	s.mu.Lock()
	s.closed = true
	var all []*Endpoint
	for e := range s.endpoints {
		all = append(all, e)
	}
	s.mu.Unlock()
	for _, e := range all {
		e.Close()
	}
	for _, e := range all {
		<-e.Done()
	}
	stop()
	err := s.sockets.Close() // unblocks a worker that waits for room in a socket
	wg.Wait()
	return err
}

// Now returns the time on the clock of rtpstream.Packet.Arrival.
func (s *SFU) Now() time.Duration { return s.now() }

// NewEndpoint creates the endpoint of a client, which begins to call its Handler. It returns ErrFull if there are too
// many clients, and ErrClosed after Run has ended.
func (s *SFU) NewEndpoint(cfg EndpointConfig, h Handler) (*Endpoint, error) {
	e := newEndpoint(s, cfg, h)
	s.mu.Lock()
	switch {
	case s.closed:
		s.mu.Unlock()
		return nil, ErrClosed
	case len(s.endpoints) >= s.cfg.MaxEndpoints:
		s.mu.Unlock()
		return nil, ErrFull
	}
	s.endpoints[e] = struct{}{}
	s.mu.Unlock()
	s.metrics.endpoints.Inc()
	e.run()
	return e, nil
}

// SetCeilings calls f for each client with the bits per second that it gets and wants, and lets its video have only what fits under the ceiling that f
// returns. 0 is none. The rates are known only for a client with a ceiling.
func (s *SFU) SetCeilings(f func(p mesh.Project, used, wish int64) (ceiling int64)) {
	s.mu.Lock()
	all := slices.Collect(maps.Keys(s.endpoints))
	s.mu.Unlock()
	for _, e := range all {
		used, wish := e.down.UnderCeiling()
		e.down.SetCeiling(bwe.Bitrate(f(e.cfg.Project, int64(used), int64(wish))))
	}
}

// removeEndpoint is called by an endpoint's last goroutine.
func (s *SFU) removeEndpoint(e *Endpoint) {
	s.mu.Lock()
	delete(s.endpoints, e)
	s.mu.Unlock()
	s.metrics.endpoints.Dec()
}

// now returns the time by the clock of the media.
func (s *SFU) now() time.Duration { return s.media.Now() }

// certificate returns the DTLS certificate for a new connection. Connections share one, because creating a certificate
// is the most expensive part of a join.
func (s *SFU) certificate() (webrtc.Certificate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.certUntil) {
		return s.cert, nil
	}
	cert, err := newCertificate()
	if err == nil {
		s.cert, s.certUntil = cert, time.Now().Add(certificateLife)
	}
	return cert, err
}

func newCertificate() (webrtc.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return webrtc.Certificate{}, fmt.Errorf("sfu: generate key: %w", err)
	}
	cert, err := webrtc.GenerateCertificate(key)
	if err != nil {
		return webrtc.Certificate{}, fmt.Errorf("sfu: generate certificate: %w", err)
	}
	return *cert, nil
}

func newPeerConnection(api *webrtc.API, certificate func() (webrtc.Certificate, error)) (*webrtc.PeerConnection, error) {
	cert, err := certificate()
	if err != nil {
		return nil, err
	}
	pc, err := api.NewPeerConnection(webrtc.Configuration{
		RTPHeaderEncryptionPolicy: webrtc.RTPHeaderEncryptionPolicyDisable, // package srtp does not know Cryptex (RFC 9335)
		Certificates:              []webrtc.Certificate{cert}, BundlePolicy: webrtc.BundlePolicyMaxBundle,
	})
	if err != nil {
		return nil, fmt.Errorf("sfu: new peer connection: %w", err)
	}
	return pc, nil
}
