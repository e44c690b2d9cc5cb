package input

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	srt "github.com/datarhei/gosrt"
	"github.com/datarhei/gosrt/packet"

	"github.com/meridian-sfu/meridian/internal/streamurl"
)

// srtLatency is the least time that a packet waits for retransmissions. The higher of both sides' values holds, so the sender decides.
const srtLatency = 20 * time.Millisecond

// SRTServer is a UDP port for encoders that send MPEG-TS by SRT.
type SRTServer struct{ listener srt.Listener }

// ListenSRT opens a port.
func ListenSRT(address string) (*SRTServer, error) {
	config := srt.DefaultConfig()
	config.ReceiverLatency, config.PeerLatency, config.PeerIdleTimeout = srtLatency, srtLatency, silenceTimeout+time.Second
	if at, err := net.ResolveUDPAddr("udp", address); err == nil { // The library takes no name.
		if at.IP.Equal(net.IPv6unspecified) { // It would take that as IPv6 alone, and other listeners do not.
			at.IP = nil
		}
		address = at.String()
	}
	listener, err := srt.Listen("srt", address, config)
	if err != nil {
		return nil, fmt.Errorf("input: SRT: %w", err)
	}
	return &SRTServer{listener}, nil
}

// Addr returns the address of the port.
func (l *SRTServer) Addr() net.Addr { return l.listener.Addr() }

// Close closes the port of a server that will not Serve.
func (l *SRTServer) Close() { l.listener.Close() }

// Serve serves encoders until ctx ends. It closes the port, and returns after the last handler.
func (l *SRTServer) Serve(ctx context.Context, handle Handler) error {
	var handlers sync.WaitGroup
	defer handlers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, l.Close)
	var pending lobby
	for {
		var request srt.ConnRequest
		var failure error
		if contain(func() error { request, failure = l.listener.Accept2(); return nil }) != nil { // at a handshake that is cut short
			continue
		}
		if failure != nil && ctx.Err() == nil {
			return fmt.Errorf("input: accept SRT: %w", failure)
		} else if request == nil {
			return nil
		}
		e := &Encoder{Protocol: SRT, Key: srtKey(request.StreamId()), Remote: addrPort(request.RemoteAddr())}
		if e.place = pending.enter(e.Remote.Addr(), nil); e.place == nil {
			request.Reject(packet.REJ_BACKLOG)
			continue
		}
		handlers.Go(func() {
			defer e.place.leave()
			serveSRT(ctx, request, e, handle)
		})
	}
}

// srtKey returns the stream key of a stream ID, which is the key or has it as the resource of SRT's access control: #!::r=KEY,m=publish.
func srtKey(id string) string {
	pairs, structured := strings.CutPrefix(id, "#!::")
	if !structured {
		return id
	}
	for pair := range strings.SplitSeq(pairs, ",") {
		if key, ok := strings.CutPrefix(pair, "r="); ok {
			return key
		}
	}
	return ""
}

func serveSRT(ctx context.Context, request srt.ConnRequest, e *Encoder, handle Handler) {
	var answer sync.Once
	e.demux = func(s *stream) error {
		var conn srt.Conn
		err := errClosed
		answer.Do(func() {
			if request.IsEncrypted() && contain(func() error { return request.SetPassphrase(e.Key) }) != nil {
				request.Reject(packet.REJ_BADSECRET)
				err = errors.New("the SRT passphrase is wrong: set it to the stream key, or leave it out")
				return
			}
			conn, err = request.Accept()
		})
		if err != nil {
			return err
		}
		s.closeWith(conn)
		return demuxSRT(s, conn)
	}
	err := e.serve(ctx, handle)
	var reason packet.RejectionReason
	for refusal, code := range map[error]packet.RejectionReason{
		ErrKey: packet.REJX_UNAUTHORIZED, ErrOverload: packet.REJX_OVERLOAD,
		ErrForbidden: packet.REJX_FORBIDDEN, ErrConflict: packet.REJX_CONFLICT,
	} {
		if errors.Is(err, refusal) {
			reason = code
		}
	}
	answer.Do(func() { request.Reject(cmp.Or(reason, packet.REJX_ISE)) })
}

func (p *puller) srt(s *stream) error {
	config, err := streamurl.SRTConfig(p.url)
	if err != nil {
		return err
	}
	config.PeerIdleTimeout = silenceTimeout + time.Second
	if !strings.Contains(p.url.RawQuery+p.url.Fragment, "latency=") {
		config.ReceiverLatency, config.PeerLatency = srtLatency, srtLatency
	}
	conn, err := streamurl.DialSRT(s.ctx, p.guard, p.url, config)
	if err != nil {
		return p.explain(err)
	}
	defer func() { _ = conn.Close() }()
	s.closeWith(conn)
	return demuxSRT(s, conn)
}

// demuxSRT takes every end of the connection for orderly: its own timeout is longer than that of the stream.
func demuxSRT(s *stream, conn io.Reader) error {
	ts := newTS(s, &unwrapper{})
	ts.eager = true
	for buffer := make([]byte, srt.MAX_MSS_SIZE); ; {
		n, err := conn.Read(buffer)
		if err != nil {
			return ts.flush()
		}
		if err := s.count(n); err != nil {
			return err
		}
		if _, err := ts.Write(buffer[:n]); err != nil {
			return err
		}
	}
}
