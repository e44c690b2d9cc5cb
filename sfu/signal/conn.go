package signal

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// CloseCode is the reason for closing a WebSocket (RFC 6455 §7.4.1).
type CloseCode uint16

// The codes this package uses.
const (
	CloseNormal         CloseCode = 1000
	CloseGoingAway      CloseCode = 1001
	CloseAbnormal       CloseCode = 1006 // the socket is closed without a Close frame, as if the node had failed
	CloseInvalidPayload CloseCode = 1007 // a frame that is no valid message
	ClosePolicy         CloseCode = 1008 // a message that exceeds a limit
	CloseTooBig         CloseCode = 1009
	CloseInternal       CloseCode = 1011
)

// The errors that Session.Closed gets when this server ends a connection.
var (
	ErrSlowClient  = errors.New("signal: client reads too slowly")
	ErrReadTimeout = errors.New("signal: nothing received from the client in time")
	ErrMalformed   = errors.New("signal: malformed message")
	ErrShutdown    = errors.New("signal: server shuts down")
)

// Conn sends messages to one client. Its methods are safe for concurrent use, never block, and do nothing after Close. Messages are sent in
// the order of the calls; arguments must not be changed afterwards.
type Conn struct {
	cfg *Config
	m   *metrics
	ws  *websocket.Conn
	raw *socket // under ws; closing it is the only way to interrupt a close handshake

	pingInterval time.Duration      // of the client
	patient      atomic.Bool        // the client was given Config.PatientPingTimeout
	pingsTwice   atomic.Bool        // the client sends ping_req, and the answer to its ping may wait for that to its ping_req
	text         atomic.Bool        // the client's last frame was text, so it is answered in JSON
	lastReceived atomic.Int64       // when the last frame came from the client, in Unix nanoseconds
	loss         lossDetector       // owned by the reader
	short        [64]byte           // owned by the reader; memory for a message such as a ping
	pong         [maxPongBytes]byte // owned by the writer
	guard        *lossGuard
	pace         pace
	regions      regionScreen
	publishable  publishable
	viewer       bool         // the client watches by a link
	lossyUntil   atomic.Int64 // the link counts as lossy until then, in Unix nanoseconds
	wake         chan struct{}
	ctx          context.Context // ends when the socket has to be closed at once
	cancel       context.CancelFunc
	wg           sync.WaitGroup

	mu      sync.Mutex
	queue   sendQueue // guarded by mu
	closing bool      // guarded by mu
	code    CloseCode // guarded by mu
	reason  string    // guarded by mu
	cause   error     // guarded by mu; nil if the session closed the connection
	timer   *time.Timer
}

// newConn starts the writer and the keepalive of an upgraded connection. The caller runs the reader.
func newConn(cfg *Config, m *metrics, guard *lossGuard, ws *websocket.Conn, raw *socket, req *JoinRequest) *Conn {
	c := &Conn{cfg: cfg, pace: newPace(cfg), m: m, guard: guard, ws: ws, raw: raw, pingInterval: cfg.pingInterval(req.Client.SDK), wake: make(chan struct{}, 1)}
	c.viewer = req.watches()
	c.publishable = newPublishable(req.Identity, cfg.codecs(req.Room.Project()))
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.wg.Go(c.writeLoop)
	c.wg.Go(c.keepalive)
	return c
}

// Close sends the queued messages and then closes the connection with the code and reason (cut to 123 bytes), all within
// Config.CloseTimeout. Only the first call has an effect.
func (c *Conn) Close(code CloseCode, reason string) { c.closeBecause(code, reason, nil) }

// Done returns a channel that is closed when the connection is given up. Messages still in the queue are lost then.
func (c *Conn) Done() <-chan struct{} { return c.ctx.Done() }

// shutDown tells the client to reconnect, and closes the connection in the same step. Some clients reply with a leave, which must not reach the session.
func (c *Conn) shutDown() {
	c.closeBecause(CloseGoingAway, "server shutdown", ErrShutdown, outgoing{msg: leaveRequest(LeaveServerShutdown, ActionReconnect)})
}

// closeBecause is Close with a cause, and with last messages, which do not count towards the queue's limits.
func (c *Conn) closeBecause(code CloseCode, reason string, cause error, last ...outgoing) {
	if len(reason) > 123 {
		reason = reason[:123]
	}
	c.mu.Lock()
	if c.closing {
		c.mu.Unlock()
		return
	}
	c.closing, c.code, c.reason, c.cause = true, code, reason, cause
	for _, o := range last {
		c.queue.push(o)
	}
	c.timer = time.AfterFunc(c.cfg.CloseTimeout, c.cancel)
	c.mu.Unlock()
	wait.Wake(c.wake)
}

// abort closes the socket at once. It reports false if the connection was already closing, for another cause.
func (c *Conn) abort(cause error) bool {
	c.mu.Lock()
	first := !c.closing
	if first {
		c.closing, c.cause = true, cause
	}
	c.queue = sendQueue{}
	c.mu.Unlock()
	c.cancel()
	return first
}

// abortSlow ends the connection to a client that does not read its messages. reason is the label value for the metric.
func (c *Conn) abortSlow(reason string, err error) {
	if c.abort(errors.Join(ErrSlowClient, err)) {
		c.m.slowCloses.WithLabelValues(reason).Inc()
	}
}

func (c *Conn) isClosing() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closing
}

// wait returns after the last goroutine of the connection, with the cause of its end.
func (c *Conn) wait() error {
	c.wg.Wait()
	_ = c.ws.CloseNow() // releases the buffers; the socket is closed already
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer != nil {
		c.timer.Stop()
	}
	return c.cause
}

func (c *Conn) send(msg *livekit.SignalResponse) {
	size := maxPongBytes
	if msg.GetPong() == 0 && msg.GetPongResp() == nil { // see pong.go
		size = proto.Size(msg)
	}
	c.enqueue(outgoing{msg: msg, size: size})
}

// enqueue queues a message. If the queue is full, the connection is ended.
func (c *Conn) enqueue(o outgoing) {
	c.mu.Lock()
	if c.closing {
		c.mu.Unlock()
		return
	}
	c.queue.push(o)
	fits := c.queue.fit(c.cfg)
	c.mu.Unlock()
	if !fits {
		c.abortSlow(closeQueue, nil)
		return
	}
	if o.msg.GetPong() == 0 || !c.pingsTwice.Load() { // both answers then share a write
		wait.Wake(c.wake)
	}
}

// next returns the next message to write, and whether another one follows. If there is none, it reports whether to close the connection.
func (c *Conn) next() (o outgoing, more, closing bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	o, more = c.queue.pop()
	return o, more, o.msg == nil && c.closing
}

// writeLoop writes the queued messages, and unsolicited pongs while there are none. If nothing is received from the client any more, the
// pongs stop, so that the client notices the broken connection and resumes.
func (c *Conn) writeLoop() {
	defer c.cancel()
	idle := time.NewTimer(0)
	idle.Stop() // started by the first message, which the session sends
	defer idle.Stop()
	for {
		select {
		case <-c.wake:
		case due := <-idle.C:
			c.guard.woke(due, time.Now(), max(c.cfg.ClientPingInterval, c.cfg.RarePingInterval))
			if time.Since(time.Unix(0, c.lastReceived.Load())) < c.pingInterval+c.pingTimeout()-c.cfg.ClientPingInterval {
				if err := c.writeMessage(outgoing{msg: &livekit.SignalResponse{Message: &livekit.SignalResponse_Pong{Pong: time.Now().UnixMilli()}}}, false); err != nil {
					c.writeFailed(err)
					return
				}
			}
			idle.Reset(c.untilPong())
			continue
		case <-c.ctx.Done():
			return
		}
		wrote := false
		for c.ctx.Err() == nil {
			o, more, closing := c.next()
			if closing {
				c.mu.Lock()
				code, reason := c.code, c.reason
				c.mu.Unlock()
				if code != CloseAbnormal { // otherwise the end of the context closes the socket
					_ = c.ws.Close(websocket.StatusCode(code), reason) // a missing answer to the close does not matter
				}
				return
			}
			if o.msg == nil {
				break
			}
			if err := c.writeMessage(o, more); err != nil {
				c.writeFailed(err)
				return
			}
			wrote = true
		}
		if wrote { // also discards a time that became due while the client was slow to read
			idle.Reset(c.untilPong())
		}
	}
}

// writeFailed ends the connection after a failed write: the client has disconnected, or it reads too slowly.
func (c *Conn) writeFailed(err error) {
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) {
		c.abort(fmt.Errorf("signal: write: %w", err))
		return
	}
	c.abortSlow(closeWrite, err)
}

// writeMessage writes a message within Config.WriteTimeout for each MiB. With more, it may wait in the socket for the next one.
func (c *Conn) writeMessage(o outgoing, more bool) error {
	c.raw.more.Store(more)
	timeout := c.cfg.WriteTimeout * time.Duration(1+o.size>>20)
	_ = c.raw.SetWriteDeadline(time.Now().Add(timeout)) // fails only on a closed socket, as the write will
	var err error
	frame, kind := appendPong(c.pong[:0], o.msg)
	if kind != "" && !c.text.Load() {
		err = c.raw.writeShortFrame(frame)
	} else {
		kind, err = kindOf(o.msg.ProtoReflect(), responseOneof), c.encodeAndWrite(o)
	}
	if err != nil {
		return err
	}
	if !more {
		_ = c.raw.SetWriteDeadline(time.Time{}) // the library's control frames have their own timeouts
	}
	c.m.out[kind].Inc()
	return nil
}

func (c *Conn) encodeAndWrite(o outgoing) (err error) {
	var b []byte
	typ := websocket.MessageBinary
	switch {
	case c.text.Load():
		typ = websocket.MessageText
		b, err = protojson.Marshal(o.whole())
	case o.shared == nil:
		b, err = proto.Marshal(o.msg)
	case o.size < compressFrom && o.shared.others == nil:
		b, err = o.shared.bytes()
	default:
		frame, err := o.frame(c.raw.compresses)
		if err != nil {
			return err
		}
		return c.raw.writeFrame(frame)
	}
	if err != nil {
		return err
	}
	return c.ws.Write(context.Background(), typ, b) // see readFrame
}

// keepalive sends WebSocket pings to a client that is silent, and closes the socket when the connection is given up.
func (c *Conn) keepalive() {
	ticker := time.NewTicker(c.cfg.PingInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if time.Since(time.Unix(0, c.lastReceived.Load())) < c.cfg.PingInterval/2 {
				continue
			}
			ctx, cancel := context.WithTimeout(c.ctx, c.cfg.PingInterval)
			_ = c.ws.Ping(ctx) // a missing pong is noticed by the read deadline
			cancel()
		case <-c.ctx.Done():
			_ = c.raw.Close()
			return
		}
	}
}
