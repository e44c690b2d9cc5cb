package input

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"
	"github.com/bluenviron/gortmplib/pkg/bytecounter"
	"github.com/bluenviron/gortmplib/pkg/message"
	"github.com/bluenviron/gortmplib/pkg/rawmessage"
)

const (
	// maxDialogueBytes may arrive before the media.
	maxDialogueBytes = 64 << 10
	// maxUnfinishedBytes bounds the messages whose chunks are still arriving.
	maxUnfinishedBytes = maxFrameBytes + 2<<20
	minChunkBytes      = 64
	windowBytes        = 2_500_000
	writeTimeout       = 2 * time.Second
	// firstStream is message stream 1 in the byte order of package message.
	firstStream = 0x1000000
)

// rtmpConn is RTMP's chunk stream, with its control messages. It takes the place of gortmplib's ServerConn, Client and Reader, which
// hold back the first two seconds of a stream, cannot give a reason for a refusal, and parse AMF of any depth from strangers.
type rtmpConn struct {
	conn       net.Conn
	counted    *bytecounter.ReadWriter
	reader     *rawmessage.Reader
	stream     *stream // nil before the media
	chunkBytes uint32
	unfinished int // bytes that were read, and are in no finished message

	mu     sync.Mutex
	writer *message.Writer // guarded by mu
}

func newRTMPConn(conn net.Conn) *rtmpConn {
	c := &rtmpConn{conn: conn, chunkBytes: 128}
	c.counted = bytecounter.NewReadWriter(c)
	c.writer = &message.Writer{BW: c.counted, BCW: c.counted.Writer}
	c.writer.Initialize()
	acknowledge := func(n uint32) error { return c.send(&message.Acknowledge{Value: n}) }
	c.reader = &rawmessage.Reader{BR: c.counted, BCR: c.counted.Reader, OnAckNeeded: acknowledge}
	c.reader.Initialize()
	return c
}

// Read applies the limits to the bytes of the connection.
func (c *rtmpConn) Read(p []byte) (int, error) {
	n, err := c.conn.Read(p)
	c.unfinished += n
	switch {
	case err != nil:
	case c.stream == nil && c.counted.Reader.Count() > maxDialogueBytes:
		err = malformed("too much data before the stream began")
	case c.unfinished > maxUnfinishedBytes:
		err = errFrameTooLarge
	case c.stream != nil:
		err = c.stream.count(n)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		n = 0 // io.ReadFull drops an error that comes with enough bytes.
	}
	return n, err
}

func (c *rtmpConn) Write(p []byte) (int, error) {
	_ = c.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	return c.conn.Write(p)
}

func (c *rtmpConn) send(messages ...message.Message) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range messages {
		if err := c.writer.Write(m); err != nil {
			return err
		}
	}
	return nil
}

// command is a message of RTMP §7.1.1.
type command struct {
	name      string
	id        int
	arguments []any
}

// argument returns the zero value if the argument is missing or of another type.
func argument[T any](c command, i int) (value T) {
	if i < len(c.arguments) {
		value, _ = c.arguments[i].(T)
	}
	return value
}

// next reads a message, and obeys it if it is for the chunk stream (RTMP §5.4). The command has no name if the message is none.
func (c *rtmpConn) next() (*rawmessage.Message, command, error) {
	size := c.chunkBytes
	if c.stream == nil { // The library allocates a chunk before it reads it.
		size = min(size, maxDialogueBytes)
	}
	if err := c.reader.SetChunkSize(size); err != nil {
		return nil, command{}, err
	}
	m, err := c.reader.Read()
	if err != nil {
		return nil, command{}, err
	}
	const firstHeader, laterHeader = 16, 5 // at most
	c.unfinished = max(0, c.unfinished-len(m.Body)-firstHeader-len(m.Body)/int(size)*laterHeader)
	r := cursor{rest: m.Body}
	switch message.Type(m.Type) {
	case message.TypeSetChunkSize:
		if c.chunkBytes = uint32(min(r.int64(4), maxFrameBytes)); c.chunkBytes < minChunkBytes {
			err = malformed("the chunk size of RTMP is too small")
		}
	case message.TypeAbortMessage:
		c.reader.AbortChunkStream(uint32(r.int64(4)))
	case message.TypeSetWindowAckSize:
		c.reader.SetWindowAckSize(uint32(max(r.int64(4), maxDialogueBytes)))
	case message.TypeUserControl:
		if message.UserControlType(r.int(2)) == message.UserControlTypePingRequest {
			err = c.send(&message.UserControlPingResponse{ServerTime: uint32(r.int64(4))})
		}
	case message.TypeCommandAMF3:
		r.bytes(1) // AMF0 follows.
		fallthrough
	case message.TypeCommandAMF0:
		if all := (command{arguments: parseAMF(r.rest)}); len(all.arguments) >= 2 {
			return m, command{argument[string](all, 0), int(argument[float64](all, 1)), all.arguments[2:]}, nil
		}
	}
	return m, command{}, err
}

// media demuxes until the connection ends, or a command for which ends returns true.
func (c *rtmpConn) media(s *stream, ends func(command) (bool, error)) error {
	c.stream = s
	tags := newFLV(s)
	for {
		m, cmd, err := c.next()
		if err != nil {
			return err
		}
		if done, err := ends(cmd); done {
			return errors.Join(err, tags.video.flush())
		}
		if err := tags.tag(m.Type, m.Timestamp.Milliseconds(), m.Body); err != nil {
			return err
		}
	}
}

func status(level, code, description string) amf0.Object {
	return amf0.Object{{Key: "level", Value: level}, {Key: "code", Value: code}, {Key: "description", Value: description}}
}
