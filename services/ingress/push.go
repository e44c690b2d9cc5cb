package ingress

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/services/ingress/internal/input"
)

// listeners are the ports for encoders. Those that are off are nil.
type listeners struct {
	rtmp, rtmps net.Listener
	srt         *input.SRTServer
}

func (l *listeners) bind(cfg *Config, listen func(netip.AddrPort) (net.Listener, error)) (err error) {
	taken := func(key string) error { return fmt.Errorf("%s: %w (is another program using the port?)", key, err) }
	if cfg.RTMP.IsValid() {
		if l.rtmp, err = listen(cfg.RTMP); err != nil {
			return taken("ingress.rtmp")
		}
	}
	if cfg.RTMPS.IsValid() {
		if l.rtmps, err = listen(cfg.RTMPS); err != nil {
			return taken("ingress.rtmps")
		}
	}
	if cfg.SRT.IsValid() {
		if l.srt, err = input.ListenSRT(cfg.SRT.String()); err != nil {
			return taken("ingress.srt")
		}
	}
	return nil
}

func (l *listeners) close() {
	for _, tcp := range []net.Listener{l.rtmp, l.rtmps} {
		if tcp != nil {
			_ = tcp.Close()
		}
	}
	if l.srt != nil {
		l.srt.Close()
	}
}

// servers returns a function that serves each port.
func (l *listeners) servers(secure func() *tls.Config, handle input.Handler, refused func(*input.Encoder, error)) (all []func(context.Context) error) {
	if l.rtmp != nil {
		all = append(all, func(ctx context.Context) error { return input.ServeRTMP(ctx, l.rtmp, nil, handle, refused) })
	}
	if l.rtmps != nil {
		all = append(all, func(ctx context.Context) error { return input.ServeRTMP(ctx, l.rtmps, secure(), handle, refused) })
	}
	if l.srt != nil {
		all = append(all, func(ctx context.Context) error { return l.srt.Serve(ctx, handle) })
	}
	return all
}

// url returns the URL of the first of RTMPS, RTMP and SRT that is on, or "".
func (l *listeners) url(host string) string {
	port := func(a net.Addr) uint16 { at, _ := netip.ParseAddrPort(a.String()); return at.Port() }
	switch {
	case l.rtmps != nil:
		return urlAt("rtmps", host, port(l.rtmps.Addr()), "/live")
	case l.rtmp != nil:
		return urlAt("rtmp", host, port(l.rtmp.Addr()), "/live")
	case l.srt != nil:
		return urlAt("srt", host, port(l.srt.Addr()), "")
	}
	return ""
}

// serveEncoder is the input.Handler.
func (s *Service) serveEncoder(ctx context.Context, enc *input.Encoder) error {
	session, err := s.Open(ctx, Encoder{Protocol: string(enc.Protocol), Key: enc.Key, Addr: enc.Remote.Addr()})
	if err != nil {
		s.logRefusal(&s.refusals, enc, describe(err), err) // An encoder of SRT gets only a number.
		return refusal{err}
	}
	if err = s.checkPin(session.entry); err == nil {
		err = session.enterAndPublish(ctx, enc.Accept)
	}
	session.End(err)
	return refusal{session.cause()}
}

// refuseHandshake notes a connection that has failed before it could name a key. The details of its error are a stranger's, and so no part
// of the cause.
func (s *Service) refuseHandshake(enc *input.Encoder, err error) {
	s.metrics.refused(err)
	s.logRefusal(&s.handshakes, enc, cmp.Or(errors.Unwrap(err), err).Error(), err)
}

// logRefusal logs each cause once for an address.
func (s *Service) logRefusal(known *logonce.Problems, enc *input.Encoder, cause string, err error) {
	if known.IsNew(enc.Remote.Addr().String(), cause) {
		s.log.Warn("encoder refused", "protocol", enc.Protocol, "addr", enc.Remote.Addr(), "err", describe(err))
	}
}

// refusal is an error as an encoder gets it.
type refusal struct{ cause error }

func (r refusal) Error() string { return describe(r.cause) }

// Unwrap adds the error that selects the protocol's code.
func (r refusal) Unwrap() []error {
	kind := input.ErrOverload
	if e := (*httpapi.Error)(nil); errors.As(r.cause, &e) {
		switch e.Status {
		case http.StatusUnauthorized:
			kind = input.ErrKey
		case http.StatusForbidden:
			kind = input.ErrForbidden
		case http.StatusConflict:
			kind = input.ErrConflict
		}
	}
	return []error{r.cause, kind}
}
