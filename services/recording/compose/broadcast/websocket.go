package broadcast

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/coder/websocket"
)

// WebSocket sends sound to a ws[s]:// URL until its source ends: each packet of samples as a binary message, and each change of
// Packet.Muted as the text {"muted":true} or {"muted":false}.
func WebSocket(ctx context.Context, s Stream) error { return send(ctx, s, dialWebSocket) }

type webSocketConnection struct {
	conn    *websocket.Conn
	drained chan struct{} // closed when the connection has ended
	muted   bool
}

func dialWebSocket(ctx context.Context, u *url.URL, s Stream, _ Packet) (connection, error) {
	conn, _, err := websocket.Dial(ctx, u.String(), &websocket.DialOptions{ //nolint:bodyclose // the library closes it
		HTTPHeader: http.Header{"Content-Type": {"audio/x-raw"}},
		// The sound goes to the address of the request, and to no other.
		HTTPClient: &http.Client{Transport: s.httpTransport(), CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
	})
	if err != nil {
		return nil, err
	}
	c := &webSocketConnection{conn: conn, drained: make(chan struct{})}
	conn.SetReadLimit(-1)
	go c.discard(context.WithoutCancel(ctx))
	return c, nil
}

// discard reads what the server sends, such as its transcripts, which also answers its pings.
func (c *webSocketConnection) discard(ctx context.Context) {
	defer close(c.drained)
	for {
		_, message, err := c.conn.Reader(ctx)
		if err == nil {
			_, err = io.Copy(io.Discard, message)
		}
		if err != nil {
			return
		}
	}
}

func (c *webSocketConnection) write(p Packet) error {
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	if p.Muted != c.muted {
		c.muted = p.Muted
		if err := c.conn.Write(ctx, websocket.MessageText, fmt.Appendf(nil, `{"muted":%t}`, p.Muted)); err != nil {
			return err
		}
	}
	return c.conn.Write(ctx, websocket.MessageBinary, p.Data)
}

func (c *webSocketConnection) close() {
	_ = c.conn.Close(websocket.StatusNormalClosure, "")
	<-c.drained
}
