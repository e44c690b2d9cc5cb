package signal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/coder/websocket"
)

// touch records that something was received from the client, and extends the read deadline. Only the reader may call it.
func (c *Conn) touch() {
	now := time.Now()
	c.lastReceived.Store(now.UnixNano())
	_ = c.raw.SetReadDeadline(now.Add(c.cfg.ReadTimeout)) // fails only on a closed socket, as the next read will
}

// readLoop passes the client's messages to the session until the connection ends. Before it returns, it records the cause.
func (c *Conn) readLoop(s Session) {
	for !c.isClosing() {
		frame, text, err := c.readFrame()
		if err != nil {
			c.readFailed(err)
			return
		}
		if c.isClosing() {
			return // closed by the session, which expects no more calls
		}
		c.await(len(frame))
		c.text.Store(text)
		req, kind, err := decodeRequest(frame, text)
		if err != nil {
			c.m.malformed.WithLabelValues(malformedDecode).Inc()
			c.closeBecause(CloseInvalidPayload, "message cannot be decoded", ErrMalformed)
			return
		}
		c.m.in[kind].Inc()
		c.observePing(req)
		leaves, err := dispatch(req, s, c, time.Now)
		if err != nil {
			c.m.malformed.WithLabelValues(malformedLimit).Inc()
			c.closeBecause(ClosePolicy, err.Error(), fmt.Errorf("%w: %w", ErrMalformed, err))
			return
		}
		if leaves {
			// The Go SDK leaves without a reason before a full reconnect, which a reply would cancel.
			if LeaveReason(req.GetLeave().GetReason()) != LeaveUnknown {
				c.SendLeave(LeaveClientInitiated, ActionDisconnect)
			}
			c.Close(CloseNormal, "")
			return
		}
	}
}

// errTooBig is returned for a message over Config.MaxMessageBytes. The library's own limit would close the socket with unread data, and the
// client would see a connection reset instead of the reason.
var errTooBig = errors.New("signal: message is too large")

// readFrame returns the next message, which is valid until the next call.
func (c *Conn) readFrame() (frame []byte, text bool, err error) {
	c.touch()
	typ, r, err := c.ws.Reader(context.Background()) // keepalive closes the socket when c.ctx ends; watching that here would cost time for each message
	if err != nil {
		return nil, false, err
	}
	c.touch()
	for frame = c.short[:0]; ; frame = slices.Grow(frame, 1) {
		n, err := r.Read(frame[len(frame):min(int64(cap(frame)), c.cfg.MaxMessageBytes+1)])
		switch frame = frame[:len(frame)+n]; {
		case int64(len(frame)) > c.cfg.MaxMessageBytes:
			return nil, false, errTooBig
		case err == io.EOF: // a wrapped one is the end of the connection
			return frame, typ == websocket.MessageText, nil
		case err != nil:
			return nil, false, err
		}
	}
}

func (c *Conn) readFailed(err error) {
	switch {
	case errors.Is(err, errTooBig):
		c.m.malformed.WithLabelValues(malformedSize).Inc()
		c.closeBecause(CloseTooBig, fmt.Sprintf("message is larger than %d bytes", c.cfg.MaxMessageBytes), fmt.Errorf("%w: %w", ErrMalformed, err))
	case c.isClosing():
		// This side has closed the connection; the writer completes the close handshake.
	case errors.Is(err, os.ErrDeadlineExceeded):
		c.m.timeouts.Inc()
		c.abort(ErrReadTimeout)
	case errors.Is(err, net.ErrClosed):
		c.abortSlow(closeWrite, err) // a write that timed out has closed the socket
	default:
		c.abort(fmt.Errorf("signal: read: %w", err))
	}
}
