package input

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	// handshakeTimeout is how long a connection may take to name its stream key.
	handshakeTimeout = 5 * time.Second
	// A listener has at most so many connections that have not been accepted yet.
	maxPending           = 1024
	maxPendingPerAddress = 32
)

// Protocol is the scheme of the URL that an encoder sends to.
type Protocol string

// The protocols that encoders push with.
const (
	RTMP  Protocol = "rtmp"
	RTMPS Protocol = "rtmps"
	SRT   Protocol = "srt"
)

// A Handler's refusal may wrap one of these, which selects the protocol's code. Any other error counts as a failure of the server.
var (
	ErrKey       = errors.New("the stream key is not valid") // NetStream.Publish.BadName; SRT 1401
	ErrForbidden = errors.New("publishing is not allowed")   // NetStream.Publish.Denied; SRT 1403
	ErrConflict  = errors.New("the stream key is in use")    // NetStream.Publish.BadName; SRT 1409
	ErrOverload  = errors.New("no capacity")                 // NetStream.Publish.Denied; SRT 1402
)

// Handler serves an encoder that has named its stream key, on a goroutine of its own. It refuses by returning an error without calling
// Accept; a caller of SRT waits 3 s for that decision. The connection ends when the handler returns, and an RTMP encoder is told the
// error's text then, also after Accept. ctx ends when the server stops.
type Handler func(ctx context.Context, e *Encoder) error

// Encoder is a connection that asks to publish. None of its media has been read.
type Encoder struct {
	Protocol Protocol
	Key      string // a secret
	Remote   netip.AddrPort

	demux func(*stream) error // begins with the protocol's consent
	place *place              // until Accept
	input frame.Input
}

// Accept lets the encoder publish, and waits for its first frames. ctx bounds only that wait. The error says why the stream never began,
// and may wrap frame.ErrSilent, frame.ErrCodec or frame.ErrBitrate. Only the Handler may call it, and once.
func (e *Encoder) Accept(ctx context.Context) (_ frame.Input, err error) {
	e.place.leave()
	e.input, err = open(ctx, e.demux)
	return e.input, err
}

func (e *Encoder) serve(ctx context.Context, handle Handler) error {
	err := handle(ctx, e)
	if e.input != nil {
		e.input.Close()
	}
	return err
}

// lobby has the connections that have not been accepted yet. A /64 of IPv6 counts as one address.
type lobby struct {
	mu     sync.Mutex
	places []*place // guarded by mu; the oldest first
}

type place struct {
	lobby *lobby
	from  netip.Prefix
	evict io.Closer // guarded by lobby.mu; nil: it stays
}

// enter makes room by closing the oldest connection that has named no key, so that silent ones lock no encoder out. It returns nil if
// there is none.
func (l *lobby) enter(a netip.Addr, evict io.Closer) *place {
	p := &place{lobby: l, evict: evict}
	p.from, _ = a.Prefix(min(a.BitLen(), 64))
	var oldest io.Closer
	defer func() {
		if oldest != nil {
			_ = oldest.Close()
		}
	}()
	l.mu.Lock()
	defer l.mu.Unlock()
	same := 0
	for _, other := range l.places {
		if other.from == p.from {
			same++
		}
	}
	if crowded := same >= maxPendingPerAddress; crowded || len(l.places) >= maxPending {
		i := slices.IndexFunc(l.places, func(other *place) bool { return other.evict != nil && (!crowded || other.from == p.from) })
		if i < 0 {
			return nil
		}
		oldest = l.places[i].evict
		l.places = slices.Delete(l.places, i, i+1)
	}
	l.places = append(l.places, p)
	return p
}

// keep is called when the connection has named its key.
func (p *place) keep() {
	p.lobby.mu.Lock()
	defer p.lobby.mu.Unlock()
	p.evict = nil
}

// leave may be called many times.
func (p *place) leave() {
	p.lobby.mu.Lock()
	defer p.lobby.mu.Unlock()
	p.lobby.places = slices.DeleteFunc(p.lobby.places, func(other *place) bool { return other == p })
}

func addrPort(a net.Addr) netip.AddrPort {
	at, _ := netip.ParseAddrPort(a.String())
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}
