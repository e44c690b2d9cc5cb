package input

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"
	"github.com/bluenviron/gortmplib/pkg/handshake"
	"github.com/bluenviron/gortmplib/pkg/message"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// lingerTime is how long an encoder has to read its last status. Closing a socket with unread bytes resets it.
const lingerTime = 500 * time.Millisecond

// ServeRTMP serves encoders until ctx ends, by RTMPS if config is set. It closes the listener, and returns after the last handler.
// refused gets the connections that fail at TLS, on their own goroutines. Its error has the way out, and is or wraps a constant one.
func ServeRTMP(ctx context.Context, l net.Listener, config *tls.Config, handle Handler, refused func(*Encoder, error)) error {
	var handlers sync.WaitGroup
	defer handlers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = l.Close() })
	var pending lobby
	for {
		conn, err := l.Accept()
		switch {
		case err == nil:
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("input: accept RTMP: %w", err)
		default: // such as too many open files
			_ = wait.Sleep(ctx, 100*time.Millisecond)
			continue
		}
		e := &Encoder{Protocol: RTMP, Remote: addrPort(conn.RemoteAddr())}
		if e.place = pending.enter(e.Remote.Addr(), conn); e.place == nil {
			_ = conn.Close()
			continue
		}
		handlers.Go(func() {
			defer e.place.leave()
			defer func() { _ = conn.Close() }()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			if config != nil {
				e.Protocol = RTMPS
			}
			_ = conn.SetDeadline(time.Now().Add(handshakeTimeout))
			if opened, err := greet(ctx, conn, config); err == nil {
				serveRTMP(ctx, opened, e, handle)
			} else if !errors.Is(err, errNoGreeting) {
				refused(e, err)
			}
		})
	}
}

func serveRTMP(ctx context.Context, conn net.Conn, e *Encoder, handle Handler) {
	c := newRTMPConn(conn)
	if contain(func() (err error) { e.Key, err = c.awaitPublish(); return err }) != nil {
		return
	}
	e.place.keep()
	_ = conn.SetDeadline(time.Time{})
	e.demux = func(s *stream) error {
		context.AfterFunc(s.ctx, func() { _ = conn.SetReadDeadline(time.Now()) })
		if err := c.send(&message.UserControlStreamBegin{StreamID: 1}, onStatus("status", "NetStream.Publish.Start", "publishing")); err != nil {
			return err
		}
		return c.media(s, func(cmd command) (bool, error) {
			return cmd.name == "FCUnpublish" || cmd.name == "deleteStream" || cmd.name == "closeStream", nil
		})
	}
	if err := e.serve(ctx, handle); err != nil && !errors.Is(err, io.EOF) {
		code := "NetStream.Failed"
		if errors.Is(err, ErrKey) || errors.Is(err, ErrConflict) {
			code = "NetStream.Publish.BadName"
		} else if errors.Is(err, ErrForbidden) || errors.Is(err, ErrOverload) {
			code = "NetStream.Publish.Denied"
		}
		_ = c.send(onStatus("error", code, fmt.Sprintf("%.500s", err)))
	}
	if half, ok := conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = conn.SetReadDeadline(time.Now().Add(lingerTime))
		_, _ = io.CopyN(io.Discard, conn, maxUnfinishedBytes)
	}
}

// awaitPublish holds the server's part of RTMP §7.3.1 up to the stream key. That is the stream's name, or else the last element of the
// application, for encoders that have one field for both.
func (c *rtmpConn) awaitPublish() (key string, err error) {
	if rc4, _, err := handshake.DoServer(c.counted, false); err != nil || rc4 != nil {
		return "", errors.Join(err, malformed("the handshake is not that of plain RTMP"))
	}
	var app string
	for err == nil {
		var cmd command
		if _, cmd, err = c.next(); err != nil {
			break
		}
		result := func(arguments ...any) message.Message {
			return &message.CommandAMF0{ChunkStreamID: 3, Name: "_result", CommandID: cmd.id, Arguments: arguments}
		}
		switch cmd.name {
		case "connect":
			app, _ = argument[amf0.Object](cmd, 0).GetString("app")
			err = c.send(&message.SetWindowAckSize{Value: windowBytes}, &message.SetPeerBandwidth{Value: windowBytes, Type: 2}, &message.SetChunkSize{Value: 4096},
				result(amf0.Object{{Key: "fmsVer", Value: "FMS/3,0,1,123"}, {Key: "capabilities", Value: 31.0}},
					append(status("status", "NetConnection.Connect.Success", "connected"), amf0.ObjectEntry{Key: "objectEncoding", Value: 0.0})))
		case "releaseStream", "FCPublish":
			if cmd.id != 0 {
				err = c.send(result(nil))
			}
		case "createStream":
			err = c.send(result(nil, 1.0))
		case "play":
			return "", errors.Join(errors.New("not an encoder"), c.send(onStatus("error", "NetStream.Play.Failed", "this server only takes streams")))
		case "publish":
			path, _, _ := strings.Cut(argument[string](cmd, 1), "?")
			if path == "" {
				path, _, _ = strings.Cut(app, "?")
			}
			path = strings.Trim(path, "/ ")
			return path[strings.LastIndex(path, "/")+1:], nil
		}
	}
	return "", err
}

func onStatus(level, code, description string) message.Message {
	return &message.CommandAMF0{ChunkStreamID: 5, MessageStreamID: firstStream, Name: "onStatus", Arguments: []any{nil, status(level, code, description)}}
}
