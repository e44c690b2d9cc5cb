package input

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
)

// The first byte of a client.
const (
	rtmpVersion  = 3  // RTMP §5.2.2
	tlsHandshake = 22 // RFC 8446 §5.1
)

var (
	errNoGreeting = errors.New("the connection has sent nothing, as a health check does, or the server has closed it")
	errNeedsTLS   = errors.New("plain RTMP came to the port of RTMPS: begin the encoder's URL with rtmps://, or use the port of ingress.rtmp")
	errNeedsPlain = errors.New("TLS came to the port of plain RTMP: begin the encoder's URL with rtmp://, or use the port of ingress.rtmps")
	errTLS        = errors.New("the TLS handshake failed: the encoder needs TLS 1.2 or later, and a certificate (http.tls) that it trusts for the host in its URL")
)

// greet returns the connection that carries RTMP, which is TLS if config is set.
func greet(ctx context.Context, conn net.Conn, config *tls.Config) (net.Conn, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, errNoGreeting
	}
	conn = rewoundConn{conn, io.MultiReader(bytes.NewReader(first), conn)}
	switch {
	case config == nil && first[0] == tlsHandshake:
		return nil, errNeedsPlain
	case config == nil:
		return conn, nil
	case first[0] == rtmpVersion:
		return nil, errNeedsTLS
	}
	secure := tls.Server(conn, config)
	switch err := secure.HandshakeContext(ctx); {
	case err == nil:
		return secure, nil
	case ctx.Err() != nil || errors.Is(err, net.ErrClosed):
		return nil, errNoGreeting
	default:
		return nil, fmt.Errorf("%w (%.200s)", errTLS, err.Error())
	}
}

// rewoundConn is a connection whose first byte is read again.
type rewoundConn struct {
	net.Conn
	all io.Reader
}

func (c rewoundConn) Read(p []byte) (int, error) { return c.all.Read(p) }

func (c rewoundConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
