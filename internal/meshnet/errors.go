package meshnet

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/quic-go/quic-go"
)

// Errors that callers branch on. They are wrapped: test with errors.Is.
var (
	// ErrForeignCertificate: the peer's certificate was not signed by this mesh's CA.
	ErrForeignCertificate = errors.New("certificate of another mesh")
	// ErrExpiredCertificate: a certificate is not valid now, because it was not renewed or a clock is wrong.
	ErrExpiredCertificate = errors.New("certificate expired or not yet valid")
	// ErrNamelessCertificate: a certificate does not name a node.
	ErrNamelessCertificate = errors.New("certificate names no node")
	// ErrWrongNode: another node of the mesh answered at the address.
	ErrWrongNode = errors.New("another node answers at this address")
	// ErrCertificateRefused: the peer refused our certificate.
	ErrCertificateRefused = errors.New("peer refused our certificate")
	// ErrALPN: the peer does not support the requested protocol.
	ErrALPN = errors.New("peer does not support this protocol")
	// ErrTimeout: no answer in time.
	ErrTimeout = errors.New("no answer in time")
	// ErrUnknownNode: the resolver has no address for the node.
	ErrUnknownNode = errors.New("unknown node")
	// ErrUnknownService: the peer has no such service.
	ErrUnknownService = errors.New("peer has no such service")
	// ErrForgotten: the peer does not know the connection, usually because it has restarted (RFC 9000 §10.3).
	ErrForgotten = errors.New("peer has forgotten the connection")
	// ErrClosed: the network, connection or stream was closed by this side.
	ErrClosed = fmt.Errorf("meshnet: %w", net.ErrClosed)
	// ErrMessageTooLarge: a message exceeds the given limit.
	ErrMessageTooLarge = errors.New("message too large")
	// ErrDatagramTooLarge: a datagram exceeds Conn.MaxDatagramBytes.
	ErrDatagramTooLarge = errors.New("datagram too large")
)

// Codes of connections and streams closed by this package. Services use codes from 16 on.
const (
	CodeOK             = 0
	CodeUnknownService = 1
	CodeBadHeader      = 2
	CodeBusy           = 3
	CodeShutdown       = 4
	CodeUntrusted      = 5
	codeUnanswered     = 6
)

// ResetError reports that a stream was reset, by which side and with which code.
type ResetError struct {
	Code   uint64
	Remote bool
}

// Error implements error.
func (e *ResetError) Error() string {
	side := "this side"
	if e.Remote {
		side = "the peer"
	}
	return fmt.Sprintf("stream reset by %s (code %d)", side, e.Code)
}

// Is implements the matches for errors.Is(err, ErrUnknownService) and errors.Is(err, ErrClosed).
func (e *ResetError) Is(target error) bool {
	switch target {
	case ErrUnknownService:
		return e.Remote && e.Code == CodeUnknownService
	case ErrClosed, net.ErrClosed:
		return !e.Remote
	}
	return false
}

// streamError converts an error of a quic-go stream.
func streamError(err error) error {
	if se, ok := errors.AsType[*quic.StreamError](err); ok {
		return &ResetError{Code: uint64(se.ErrorCode), Remote: se.Remote}
	}
	return connError(err)
}

// TLS alerts as QUIC transport error codes (RFC 9001 §4.8: 0x100 + alert).
const (
	alertBadCertificate     = 0x100 + 42
	alertCertificateExpired = 0x100 + 45
	alertCertificateUnknown = 0x100 + 46
	alertUnknownCA          = 0x100 + 48
	alertNoALPN             = 0x100 + 120
)

// connError wraps an error of a quic-go connection in the matching error of this package. The cause stays in the chain.
func connError(err error) error {
	if err == nil {
		return nil
	}
	if te, ok := errors.AsType[*quic.TransportError](err); ok {
		switch te.ErrorCode {
		case alertNoALPN:
			return fmt.Errorf("%w: %w", ErrALPN, err)
		case alertBadCertificate, alertCertificateExpired, alertCertificateUnknown, alertUnknownCA:
			if te.Remote {
				return fmt.Errorf("%w: %w", ErrCertificateRefused, err)
			}
		}
		return err
	}
	if _, ok := errors.AsType[*quic.StatelessResetError](err); ok {
		return fmt.Errorf("%w: %w", ErrForgotten, err)
	}
	_, idle := errors.AsType[*quic.IdleTimeoutError](err)
	_, shake := errors.AsType[*quic.HandshakeTimeoutError](err)
	closed, ok := errors.AsType[*quic.ApplicationError](err)
	if idle || shake || ok && closed.ErrorCode == codeUnanswered || errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", ErrTimeout, err)
	}
	return err
}

// certificateError wraps an error of crypto/x509 in the matching error of this package.
func certificateError(err error, now time.Time) error {
	if ce, ok := errors.AsType[x509.CertificateInvalidError](err); ok && ce.Reason == x509.Expired && ce.Cert != nil {
		clock := now.UTC().Format("2006-01-02 15:04 UTC") // without seconds: callers that retry log an error again when its text changes
		if early := ce.Cert.NotBefore.Sub(now); early > 0 {
			return fmt.Errorf("%w: that of %s begins in %s; this machine's clock says %s: set the clock that is wrong, here or where it was made",
				ErrExpiredCertificate, ce.Cert.Subject.CommonName, roughly(early), clock)
		}
		return fmt.Errorf("%w: that of %s ended %s ago; this machine's clock says %s",
			ErrExpiredCertificate, ce.Cert.Subject.CommonName, roughly(now.Sub(ce.Cert.NotAfter)), clock)
	}
	return fmt.Errorf("%w: %w", ErrForeignCertificate, err)
}

// roughly formats a duration in whole days, hours or minutes.
func roughly(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%d days", d/(24*time.Hour))
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d hours", d/time.Hour)
	}
	return fmt.Sprintf("%d minutes", (d+time.Minute-1)/time.Minute)
}

// failureReason returns the metric label for a failed handshake.
func failureReason(err error) string {
	switch {
	case errors.Is(err, ErrRevoked):
		return reasonRevoked
	case errors.Is(err, ErrForeignCertificate):
		return reasonForeignCA
	case errors.Is(err, ErrExpiredCertificate):
		return reasonExpired
	case errors.Is(err, ErrWrongNode):
		return reasonWrongNode
	case errors.Is(err, ErrALPN):
		return reasonALPN
	case errors.Is(err, ErrTimeout):
		return reasonTimeout
	}
	return reasonOther
}
