package rings

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/bench/load"
)

const (
	maxConnections = 200 // to one node
	requestTimeout = time.Minute
	maxIdle        = time.Minute // a node closes a connection after two
)

// client sends HTTP requests to one node, each in the goroutine of its caller. The load shares the processors with the nodes, and net/http's client,
// with its two goroutines for each connection, would take a third of what they need.
type client struct {
	host   string
	secure bool          // by TLS
	slots  chan struct{} // has an element for each request in progress

	mu   sync.Mutex
	idle []*connection // guarded by mu; the one used last is taken first
}

type connection struct {
	net.Conn
	in     *bufio.Reader
	text   bytes.Buffer // of the request, and then of the response
	usedAt time.Time
}

func newClient(url string, connections int) *client {
	scheme, host, _ := strings.Cut(url, "://")
	return &client{host: host, secure: scheme == "https", slots: make(chan struct{}, connections)}
}

// do sends a request, and passes the body of a successful response to take, which must not keep it.
func (c *client) do(ctx context.Context, method, path, token, body string, take func([]byte) error) error {
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	conn, err := c.connection(ctx)
	if err != nil {
		return err
	}
	conn.text.Reset()
	fmt.Fprintf(&conn.text, "%s %s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s", method, path, c.host, token, len(body), body)
	res, err := conn.exchange() //nolint:bodyclose // exchange does
	reusable := err == nil && !res.Close
	switch {
	case err != nil:
	case res.StatusCode >= http.StatusMultipleChoices:
		err = &load.RefusedError{
			Status: res.StatusCode, RetryAfter: res.Header.Get("Retry-After"), Text: fmt.Sprintf("%s %s: %s", method, path, bytes.TrimSpace(conn.text.Bytes())),
		}
	default:
		err = take(conn.text.Bytes())
	}
	if !reusable {
		_ = conn.Close()
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idle = append(c.idle, conn)
	return err
}

func (c *client) connection(ctx context.Context) (*connection, error) {
	c.mu.Lock()
	for n := len(c.idle); n > 0; n-- {
		conn := c.idle[n-1]
		if c.idle = c.idle[:n-1]; time.Since(conn.usedAt) < maxIdle {
			c.mu.Unlock()
			return conn, nil
		}
		_ = conn.Close()
	}
	c.mu.Unlock()
	dial, port := new(net.Dialer).DialContext, ":80"
	if c.secure {
		dial, port = new(tls.Dialer).DialContext, ":443"
	}
	if _, _, err := net.SplitHostPort(c.host); err == nil {
		port = ""
	}
	conn, err := dial(ctx, "tcp", c.host+port)
	return &connection{Conn: conn, in: bufio.NewReader(conn)}, err
}

// exchange sends text, and replaces it by the body of the response.
func (c *connection) exchange() (*http.Response, error) {
	c.usedAt = time.Now()
	_ = c.SetDeadline(c.usedAt.Add(requestTimeout)) // fails only if the write does
	if _, err := c.text.WriteTo(c.Conn); err != nil {
		return nil, err
	}
	res, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	_, err = c.text.ReadFrom(res.Body)
	return res, err
}

// close closes the connections. No request may be in progress.
func (c *client) close() {
	for _, conn := range c.idle {
		_ = conn.Close()
	}
}
