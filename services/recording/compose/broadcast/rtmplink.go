package broadcast

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"sync"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"
	"github.com/bluenviron/gortmplib/pkg/bytecounter"
	"github.com/bluenviron/gortmplib/pkg/handshake"
	"github.com/bluenviron/gortmplib/pkg/message"

	"github.com/meridian-sfu/meridian/internal/streamurl"
)

const (
	chunkBytes = 4096
	// firstStream is message stream 1 in the byte order of package message, and the only one that gortmplib's Writer sends on.
	firstStream = 0x1000000
	// maxUnreadable is the number of messages in a row that may be malformed before the connection counts as broken.
	maxUnreadable = 4
	closeTimeout  = 2 * time.Second
)

// rtmpLink is a connection on which a stream has been published. It takes the place of gortmplib's Client, which gives up at the short
// onFCPublish that ffmpeg's server sends, and cannot answer pings while another goroutine writes.
type rtmpLink struct {
	conn    net.Conn
	counted *bytecounter.ReadWriter
	reader  *message.Reader

	mu     sync.Mutex
	writer *message.Writer // guarded by mu
}

func dialLink(ctx context.Context, tcp *net.Dialer, u *url.URL) (*rtmpLink, error) {
	dial, port := tcp.DialContext, "1935"
	if u.Scheme == "rtmps" {
		dial, port = (&tls.Dialer{NetDialer: tcp}).DialContext, "443"
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)))
	if err != nil {
		return nil, err
	}
	l := &rtmpLink{conn: conn, counted: bytecounter.NewReadWriter(conn)}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	err = l.publish(u)
	if stop(); errors.Is(err, io.EOF) {
		err = errors.New("the server closed the connection: check the URL and the stream key")
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return l, nil
}

// publish holds the dialogue of RTMP §7.3.1, with the two further commands that services know from Adobe's encoder.
func (l *rtmpLink) publish(u *url.URL) error {
	if _, _, err := handshake.DoClient(l.counted, false, false); err != nil {
		return err
	}
	l.writer = &message.Writer{BW: l.counted, BCW: l.counted.Writer}
	l.writer.Initialize()
	acknowledge := func(n uint32) error { return l.Write(&message.Acknowledge{Value: n}) }
	l.reader = &message.Reader{BR: l.counted, BCR: l.counted.Reader, OnAckNeeded: acknowledge}
	l.reader.Initialize()
	app, key := streamurl.SplitRTMP(u)
	target := amf0.Object{
		{Key: "app", Value: app},
		{Key: "type", Value: "nonprivate"},
		{Key: "flashVer", Value: "FMLE/3.0 (compatible; Meridian)"},
		{Key: "tcUrl", Value: u.Scheme + "://" + u.Host + "/" + app},
	}
	if err := l.Write(&message.SetChunkSize{Value: chunkBytes}); err != nil {
		return err
	}
	for i, step := range []struct {
		name      string
		arguments []any
		stream    uint32
		answer    string // "": none is awaited
	}{
		{"connect", []any{target}, 0, "_result"},
		{"releaseStream", []any{nil, key}, 0, ""},
		{"FCPublish", []any{nil, key}, 0, ""},
		{"createStream", []any{nil}, 0, "_result"},
		{"publish", []any{nil, key, "live"}, firstStream, "onStatus"},
	} {
		command := &message.CommandAMF0{ChunkStreamID: 3, MessageStreamID: step.stream, Name: step.name, CommandID: i + 1, Arguments: step.arguments}
		err := l.Write(command)
		if err == nil && step.answer != "" {
			err = l.await(command, step.answer)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// await reads until the answer to a command, or its refusal.
func (l *rtmpLink) await(command *message.CommandAMF0, answer string) error {
	for {
		m, err := l.Read()
		if err != nil {
			return err
		}
		c, ok := m.(*message.CommandAMF0)
		if !ok || c.CommandID != command.CommandID && c.Name != "onStatus" {
			continue
		}
		var status amf0.Object
		if len(c.Arguments) > 1 {
			status, _ = c.Arguments[1].(amf0.Object)
		}
		if level, _ := status.GetString("level"); level == "error" || c.Name == "_error" {
			code, _ := status.GetString("code")
			description, _ := status.GetString("description")
			return fmt.Errorf("the server refused to %s: %s %s", command.Name, code, description)
		}
		if c.Name == answer {
			return nil
		}
	}
}

// Read implements gortmplib.Conn. It passes over messages that it cannot read, and answers pings. Once the stream is
// published, only the goroutine of gortmplib's Writer calls it.
func (l *rtmpLink) Read() (m message.Message, err error) {
	for range maxUnreadable {
		if m, err = l.reader.Read(); err == nil {
			break
		}
	}
	if ping, ok := m.(*message.UserControlPingRequest); ok {
		err = l.Write(&message.UserControlPingResponse{ServerTime: ping.ServerTime})
	}
	return m, err
}

// Write implements gortmplib.Conn.
func (l *rtmpLink) Write(m message.Message) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	return l.writer.Write(m)
}

// BytesReceived implements gortmplib.Conn.
func (l *rtmpLink) BytesReceived() uint64 { return l.counted.Reader.Count() }

// BytesSent implements gortmplib.Conn.
func (l *rtmpLink) BytesSent() uint64 { return l.counted.Writer.Count() }

// close lets the server read to the end first: closing a socket with unread bytes resets it.
// drained returns when the server has closed the connection.
func (l *rtmpLink) close(drained func() error) {
	defer time.AfterFunc(closeTimeout, func() { _ = l.conn.Close() }).Stop()
	_ = l.Write(&message.CommandAMF0{ChunkStreamID: 3, Name: "deleteStream", Arguments: []any{nil, float64(1)}})
	if half, ok := l.conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_ = drained()
	_ = l.conn.Close()
}
