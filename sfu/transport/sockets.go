package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"

	"github.com/pion/ice/v4"
	"github.com/pion/logging"

	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

// Sockets has the ports that all clients share.
type Sockets struct {
	tcp            *tcpMux                // nil if TCP is disabled
	media          map[netip.Addr]*Socket // by bound address; :: is all addresses, 0.0.0.0 all IPv4 addresses
	sessions       *iceSessions
	relay          *relay
	offered        *offeredAddresses
	udpPort        int
	tcpPort        int
	noSegmentation func()   // see Socket
	flusher        *Flusher // set by Read, before there are clients
	close          []func() error
	readers        sync.WaitGroup
}

// socketBuffer is the size in bytes of the kernel's send and receive buffer for a UDP socket.
const socketBuffer = 4 << 20

// tcpReadPackets is how many received packets may wait for each ICE-TCP connection.
const tcpReadPackets = 16

// tcpWriteBytes is how many bytes may wait to be written to each ICE-TCP connection. More are dropped, so a write never
// blocks.
const tcpWriteBytes = 4 << 20

// Open opens the sockets. One group of sockets serves all addresses, so that these may change. If addresses are
// configured, or the system does not report the destination address of packets, each address gets its own group, and
// responses leave from the address of the request.
func Open(cfg Config, log *slog.Logger, pion logging.LoggerFactory) (*Sockets, error) {
	s := &Sockets{udpPort: cfg.UDPPort, media: map[netip.Addr]*Socket{}, noSegmentation: warnNoSegmentation(log)}
	s.sessions = newICESessions(s.newPath)
	s.relay = newRelay(s)
	s.offered = &offeredAddresses{cfg: cfg, log: log, list: localAddresses}
	fail := func(err error) (*Sockets, error) {
		_ = s.Close()
		return nil, err
	}
	if len(cfg.Listen) == 0 {
		if _, err := cfg.Offer(); err != nil {
			return fail(err)
		}
		if err := s.listenEverywhere(cfg, log); err != nil {
			return fail(err)
		}
	}
	for _, a := range cfg.Listen {
		if err := s.listen(a, cfg, log); err != nil {
			return fail(err)
		}
	}
	if cfg.TCPPort < 0 {
		return s, nil
	}
	listener, err := cfg.listenTCP()
	if err != nil {
		return fail(fmt.Errorf("transport: listen for media on TCP port %d: %w", cfg.TCPPort, err))
	}
	if local, ok := listener.Addr().(*net.TCPAddr); ok {
		s.tcpPort = local.Port
	}
	tcp := newTCPMux(ice.NewTCPMuxDefault(ice.TCPMuxParams{
		Listener: anyAddressListener{listener}, Logger: pion.NewLogger("ice"), ReadBufferSize: tcpReadPackets,
		WriteBufferSize: tcpWriteBytes,
	}))
	s.tcp = tcp
	s.close = append(s.close, tcp.Close)
	return s, nil
}

// listenTCP opens the TCP port.
func (c Config) listenTCP() (net.Listener, error) {
	if c.TCPListener != nil {
		return c.TCPListener, nil
	}
	host := ""
	if len(c.Listen) == 1 {
		host = c.Listen[0].String()
	}
	return new(net.ListenConfig).Listen(context.Background(), "tcp", net.JoinHostPort(host, strconv.Itoa(c.TCPPort)))
}

// listenEverywhere opens sockets for all current and future addresses of the machine.
func (s *Sockets) listenEverywhere(cfg Config, log *slog.Logger) error {
	err := s.listen(netip.IPv6Unspecified(), cfg, log) // includes IPv4
	if errors.Is(err, errors.ErrUnsupported) {
		return s.listenEach(cfg, log)
	}
	if err != nil && !errors.Is(err, syscall.EADDRINUSE) { // the system has no IPv6
		return s.listen(netip.IPv4Unspecified(), cfg, log)
	}
	return err
}

// listenEach opens sockets for each current address of the machine.
func (s *Sockets) listenEach(cfg Config, log *slog.Logger) error {
	own, err := localAddresses()
	if err != nil {
		return err
	}
	for _, a := range own {
		if a.unready || !a.addr.IsGlobalUnicast() && (!a.addr.IsLoopback() || !cfg.IncludeLoopback) {
			continue
		}
		if err := s.listen(a.addr, cfg, log); err != nil {
			return err
		}
	}
	return nil
}

// listen opens the sockets of an address. For the unspecified address it returns errors.ErrUnsupported if the system
// does not report the destination address of packets.
func (s *Sockets) listen(a netip.Addr, cfg Config, log *slog.Logger) error {
	if cfg.UDPConn != nil {
		s.close = append(s.close, cfg.UDPConn.Close)
		s.add(a, newPlainSocket(cfg.UDPConn), cfg)
		return nil
	}
	group, err := udpbatch.Listen(netip.AddrPortFrom(a, uint16(s.udpPort)), runtime.GOMAXPROCS(0))
	if err != nil {
		return fmt.Errorf("transport: listen for media on UDP %s: %w", netip.AddrPortFrom(a, uint16(s.udpPort)), err)
	}
	for _, conn := range group {
		// Large buffers absorb keyframes to many clients. The kernel may clamp the sizes.
		_ = conn.SetReadBuffer(socketBuffer)
		_ = conn.SetWriteBuffer(socketBuffer)
		s.close = append(s.close, conn.Close)
	}
	socket, err := NewSocket(group...)
	if err != nil {
		return err
	}
	if quiet, err := udpbatch.NewQuiet(group, socketBuffer); err == nil {
		socket.readers, socket.Writers = quiet.Readers, quiet.Writers
		s.close = append(s.close, quiet.Close)
	} else {
		log.Debug("no quiet sockets: every packet wakes the node", "error", err)
	}
	for _, r := range socket.readers {
		if a.IsUnspecified() && !r.Locate() {
			err := s.Close()
			return errors.Join(errors.ErrUnsupported, err)
		}
	}
	s.add(a, socket, cfg)
	return nil
}

// add makes a socket the one of an address.
func (s *Sockets) add(a netip.Addr, socket *Socket, cfg Config) {
	socket.sessions, socket.awaits, socket.noSegmentation = s.sessions, cfg.Awaits, s.noSegmentation
	s.media[a.Unmap()], s.udpPort = socket, socket.port()
}

// newPath returns the path to a client that has not sent anything yet. Its source is the address the client was offered
// if that is a local one, otherwise the one the system selects.
func (s *Sockets) newPath(offered netip.Addr, client netip.AddrPort) (Path, error) {
	if IsRelayed(client.Addr()) {
		return Path{s.relay.socket, addressPair{offered, client}}, nil
	}
	if inside, ok := s.offered.hostOnlySource(client); ok {
		offered = inside
	}
	if p, ok := s.from(offered, client); ok {
		return p, nil
	}
	if p, ok := s.from(sourceAddress(client), client); ok {
		return p, nil
	}
	return Path{}, fmt.Errorf("%w: none for %s", errNoSocket, client)
}

// from returns the path from a local address to a client.
func (s *Sockets) from(local netip.Addr, client netip.AddrPort) (p Path, ok bool) {
	if m := s.media[local]; m != nil && !local.IsUnspecified() {
		return Path{m, addressPair{client: client}}, true
	}
	m := s.media[netip.IPv6Unspecified()]
	if m == nil && local.Is4() {
		m = s.media[netip.IPv4Unspecified()]
	}
	return Path{m, addressPair{local, client}}, m != nil && s.offered.isLocal(local)
}

// UDPPort returns the UDP port for media.
func (s *Sockets) UDPPort() int { return s.udpPort }

// TCPPort returns the TCP port for media, or 0 if TCP is disabled.
func (s *Sockets) TCPPort() int { return s.tcpPort }

// Offered returns the addresses to which clients are currently told to send media.
func (s *Sockets) Offered() []netip.Addr { return s.offered.now() }

// Watch logs changes of the offered addresses until ctx ends.
func (s *Sockets) Watch(ctx context.Context) { s.offered.watch(ctx) }

// Read starts the goroutines that read the UDP sockets.
func (s *Sockets) Read(p *Flusher) {
	s.flusher = p
	for _, m := range s.media {
		for _, r := range m.readers {
			s.readers.Go((&reader{packetReader: r, socket: m, flusher: p}).run)
		}
		if m.plain != nil {
			s.readers.Go((&reader{packetReader: udpbatch.NewPlainReader(m.plain), socket: m, flusher: p}).run)
		}
	}
}

// Close closes the ports and waits for the readers.
func (s *Sockets) Close() error {
	var errs []error
	for _, f := range slices.Backward(s.close) {
		if err := f(); err != nil && !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	s.close = nil
	s.readers.Wait()
	return errors.Join(errs...)
}
