package broadcast

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/meridian-sfu/meridian/internal/dialguard"
	"github.com/meridian-sfu/meridian/internal/streamurl"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	connectTimeout = 15 * time.Second
	writeTimeout   = 10 * time.Second
	// redialTime is how long a service may be away.
	redialTime  = 30 * time.Second
	redialPause = time.Second
	stableAfter = 5 * time.Second // a service that took this much of the stream is back
	// cushion delays every packet, so that a source which hesitates for less does not disturb the pace.
	cushion = time.Second
)

// Packet is a picture or a piece of sound.
type Packet struct {
	At       time.Duration // a little below zero for the first sound, which primes the decoder
	Video    bool
	Keyframe bool // always set for sound
	Data     []byte
	Muted    bool // the source of the sound is muted; only WebSocket passes that on
}

// Source returns packets in the order of time, and then io.EOF.
type Source func(ctx context.Context) (Packet, error)

// Stream says what to send where.
type Stream struct {
	URL          string
	Video, Audio bool
	Source       Source
	Sent         func(bytes int, at time.Duration) // is called for each packet, with its time since the first
	SampleRate   int                               // of AAC, in Hz; 0: that of AACConfig
	Redialed     func()                            // if set, is called before each attempt to connect again

	// MayReach, if set, is asked before each connection, and for each ICE candidate of WHIP.
	MayReach func(netip.Addr) bool
	// MayProxy lets WHIP and WebSocket use the environment's HTTP proxy in spite of MayReach.
	MayProxy bool
}

func (s *Stream) guard() dialguard.Guard { return dialguard.Only(s.MayReach) }

func (s *Stream) httpTransport() http.RoundTripper {
	if s.MayReach == nil {
		return http.DefaultTransport
	}
	t := s.guard().Transport(connectTimeout)
	t.IdleConnTimeout = time.Second // closes a connection that a refused request leaves behind
	if s.MayProxy {
		return s.guard().OrProxy(t, http.DefaultTransport)
	}
	return t
}

// connection is a session with a service.
type connection interface {
	write(p Packet) error // the time of the first is 0
	close()
}

type dialer func(ctx context.Context, u *url.URL, s Stream, first Packet) (connection, error)

// sender is the state that outlasts a connection.
type sender struct {
	Stream
	first  time.Duration // the time of the first packet
	origin time.Time     // when the first packet was due; zero before
	taken  time.Duration // the length of what the latest connection took
	broken bool          // the latest error was the connection's, not the source's
}

func send(ctx context.Context, s Stream, dial dialer) error {
	u, err := url.Parse(s.URL)
	if err != nil {
		return errors.New("the URL is malformed")
	}
	out := &sender{Stream: s}
	for lost := (time.Time{}); ; {
		err := out.session(ctx, u, dial)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case !out.broken && errors.Is(err, io.EOF):
			return nil
		case !out.broken:
			return err
		case lost.IsZero() || out.taken >= stableAfter:
			lost = time.Now()
		}
		if errors.Is(err, dialguard.ErrPrivate) {
			return fmt.Errorf("%s: %w: ask the operator to add its network to recording.webhook_networks",
				Redact(s.URL), dialguard.ErrPrivate)
		}
		if out.origin.IsZero() || time.Since(lost) >= redialTime {
			return fmt.Errorf("%s: %s", Redact(s.URL), streamurl.Scrub(err, u))
		}
		if err := wait.Sleep(ctx, redialPause); err != nil {
			return err
		}
		if s.Redialed != nil {
			s.Redialed()
		}
	}
}

// session sends from the next keyframe until the source or the connection ends. It leaves out what fell due while the service was
// away, since that would reach the viewers in a burst and keep them behind.
func (s *sender) session(ctx context.Context, u *url.URL, dial dialer) error {
	s.broken, s.taken = false, 0
	stale := time.Now().Add(-cushion)
	p, err := s.Source(ctx)
	for err == nil && (s.Video && (!p.Video || !p.Keyframe) || !s.origin.IsZero() && s.origin.Add(p.At-s.first).Before(stale)) {
		p, err = s.Source(ctx)
	}
	if err != nil {
		return err
	}
	dialing, cancel := context.WithTimeout(ctx, connectTimeout)
	conn, err := dial(dialing, u, s.Stream, p)
	if err != nil && dialing.Err() != nil {
		err = fmt.Errorf("no connection within %v", connectTimeout)
	}
	if cancel(); err != nil {
		s.broken = true
		return err
	}
	defer conn.close()
	start, origin := p.At, time.Now().Add(cushion)
	if s.origin.IsZero() {
		s.first, s.origin = start, origin
	}
	for ; err == nil; p, err = s.Source(ctx) {
		at := p.At - s.first
		if err := wait.Sleep(ctx, time.Until(s.origin.Add(at))); err != nil {
			return err
		}
		p.At -= start
		if err := conn.write(p); err != nil {
			s.broken = true
			return err
		}
		s.taken = p.At
		s.Sent(len(p.Data), at)
	}
	return err
}

// Redact returns a URL without what may be secret. Of the path, only the application of an RTMP URL stays.
func Redact(raw string) string { return streamurl.Redact(raw) }
