package input

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/headers"
	"github.com/bluenviron/gortsplib/v5/pkg/liberrors"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

// rtspQueue packets wait for the demuxer, and for the answer to PLAY, which a server may send after them.
const rtspQueue = 1024

type rtspEvent struct {
	track  *rtpTrack
	at     time.Time
	packet *rtp.Packet
	report *rtcp.SenderReport
}

// rtsp plays a camera (RFC 2326). The media is interleaved in the TCP connection, so no address that the server names in Transport,
// Content-Base or its SDP is ever used. A redirect is dialed through the guard.
func (p *puller) rtsp(s *stream) error {
	plain := *p.url
	plain.Fragment, plain.RawFragment = "", ""
	dials := 0
	c := &gortsplib.Client{
		Scheme: plain.Scheme, Host: plain.Host, Protocol: new(gortsplib.ProtocolTCP), TLSConfig: p.pinned(), UserAgent: "Meridian",
		ReadTimeout: 2 * silenceTimeout, WriteTimeout: writeTimeout,
		OnTransportSwitch: func(error) {}, OnPacketsLost: func(uint64) {}, OnDecodeError: func(error) {},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			if dials++; dials > maxRedirects+1 {
				return nil, errors.New("too many redirects")
			}
			conn, err := p.guard.Dial(connectTimeout)(ctx, network, address)
			if err != nil {
				return nil, err
			}
			context.AfterFunc(s.ctx, func() { _ = conn.SetReadDeadline(time.Now()) }) // The client cannot end a TLS handshake.
			return countedConn{conn, s}, nil
		},
	}
	if err := c.Start(); err != nil {
		return p.explain(err)
	}
	stopped := make(chan error, 1)
	go func() { stopped <- c.Wait() }()
	context.AfterFunc(s.ctx, c.Close)

	session, _, err := c.Describe((*base.URL)(&plain))
	if err != nil {
		return p.explainRTSP(err)
	}
	tracks, err := chooseRTP(s, session.Medias)
	if err != nil {
		return err
	}
	events := make(chan rtspEvent, rtspQueue)
	post := func(e rtspEvent) {
		select {
		case events <- e:
		case <-s.ctx.Done():
		}
	}
	for _, t := range tracks.all() {
		if _, err := c.Setup(session.BaseURL, t.media, 0, 0); err != nil {
			return p.explainRTSP(err)
		}
		c.OnPacketRTP(t.media, t.format, func(packet *rtp.Packet) { post(rtspEvent{track: t, at: time.Now(), packet: packet}) })
		c.OnPacketRTCP(t.media, func(packet rtcp.Packet) {
			if report, ok := packet.(*rtcp.SenderReport); ok {
				post(rtspEvent{track: t, report: report})
			}
		})
	}
	response, err := c.Play(nil)
	if err != nil {
		return p.explainRTSP(err)
	}
	var info headers.RTPInfo
	if info.Unmarshal(response.Header["RTP-Info"]) == nil {
		for _, t := range tracks.all() {
			t.readInfo(info)
		}
	}
	for {
		select {
		case e := <-events:
			if err := tracks.take(e); err != nil {
				return err
			}
		case err := <-stopped:
			for len(events) > 0 && tracks.take(<-events) == nil {
				continue
			}
			return p.explainRTSP(err)
		}
	}
}

// readInfo finds the timestamp that the track has at the start of the play range. Servers differ in the rest of the URL.
func (t *rtpTrack) readInfo(info headers.RTPInfo) {
	control := t.media.Control[strings.LastIndex(t.media.Control, "/")+1:]
	i := slices.IndexFunc(info, func(e *headers.RTPInfoEntry) bool { return strings.HasSuffix("/"+e.URL, "/"+control) })
	if i >= 0 && info[i].Timestamp != nil {
		t.start = &rtpReference{timestamp: t.extend(*info[i].Timestamp)}
	}
}

func (p *puller) pinned() *tls.Config {
	want := fingerprint(p.url)
	if want == nil {
		return p.tls
	}
	return &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(state tls.ConnectionState) error { // #nosec G402 -- pinned
		if sum := sha256.Sum256(state.PeerCertificates[0].Raw); !bytes.Equal(sum[:], want) {
			return errors.New("the certificate has another fingerprint than the URL says")
		}
		return nil
	}}
}

func (p *puller) explainRTSP(err error) error {
	if refused, ok := errors.AsType[liberrors.ErrClientBadStatusCode](err); ok {
		advice := map[base.StatusCode]string{
			base.StatusUnauthorized:         ": check the user and the password in the URL",
			base.StatusNotFound:             ": check the path of the URL",
			base.StatusUnsupportedTransport: ": let it send RTP over TCP",
		}
		return fmt.Errorf("%s: the camera answered %d%s", Redact(p.url.String()), refused.Code, advice[refused.Code])
	}
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		return fmt.Errorf("%w: to trust the camera's own certificate, end the URL with #sha256= and its fingerprint", p.explain(err))
	}
	return p.explain(err)
}

// countedConn ends its stream above the bitrate limit.
type countedConn struct {
	net.Conn
	s *stream
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err := c.s.count(n); err != nil {
		c.s.cancel(err)
	}
	return n, err
}
