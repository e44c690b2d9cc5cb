package signal

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"
)

// socket is the connection under a WebSocket. The library writes each message by itself; socket joins short messages that follow each other,
// because a write costs the system the same for one as for several.
type socket struct {
	net.Conn
	more atomic.Bool // another message will be written at once

	compresses bool // the client has agreed to permessage-deflate

	turn chan struct{} // holds an element during a write, so that a control frame of the library does not interrupt writeFrame
	held []byte        // guarded by turn; written, and not sent yet

	written frameScanner // guarded by turn
}

// frameScanner follows the frames that the library writes (RFC 6455 §5.2). The library sends a Close frame by itself when the client closes or breaks
// the protocol, and tells nobody.
type frameScanner struct {
	header  [10]byte // A server's frames have no mask.
	have    int      // bytes of header
	payload uint64   // bytes until the next frame
	closed  bool     // A Close frame has begun.
}

func (f *frameScanner) scan(b []byte) {
	const finalClose = 0x88
	for len(b) > 0 {
		if skip := min(f.payload, uint64(len(b))); skip > 0 {
			f.payload, b = f.payload-skip, b[skip:]
			continue
		}
		f.header[f.have], f.have, b = b[0], f.have+1, b[1:]
		switch length := f.header[1] & 0x7f; {
		case f.have == 1:
			f.closed = f.closed || f.header[0] == finalClose
		case length < 126:
			f.payload, f.have = uint64(length), 0
		case length == 126 && f.have == 4:
			f.payload, f.have = uint64(binary.BigEndian.Uint16(f.header[2:])), 0
		case f.have == len(f.header):
			f.payload, f.have = binary.BigEndian.Uint64(f.header[2:]), 0
		}
	}
}

func newSocket(conn net.Conn) *socket { return &socket{Conn: conn, turn: make(chan struct{}, 1)} }

// Write implements net.Conn.
func (s *socket) Write(b []byte) (int, error) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	return s.writeInTurn(b)
}

// writeShortFrame is writeFrame for a frame that may wait for the next one.
func (s *socket) writeShortFrame(frame []byte) error {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if s.written.closed {
		return net.ErrClosed
	}
	_, err := s.writeInTurn(frame)
	return err
}

func (s *socket) writeInTurn(b []byte) (int, error) {
	if len(s.held) > 0 && len(s.held)+len(b) > signalBuffer {
		if err := s.flush(); err != nil {
			return 0, err
		}
	}
	s.written.scan(b)
	more := s.more.Load() && !s.written.closed
	if len(s.held) == 0 && (!more || len(b) >= signalBuffer) {
		return s.Conn.Write(b)
	}
	if s.held = append(s.held, b...); !more {
		if err := s.flush(); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

// writeFrame sends a whole frame past the library, which must not be writing a message. Like the library, it sends none after a Close frame.
func (s *socket) writeFrame(frame net.Buffers) error {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if s.written.closed {
		return net.ErrClosed
	}
	if len(s.held) > 0 {
		frame[0], s.held = append(s.held, frame[0]...), nil
	}
	_, err := frame.WriteTo(s.Conn)
	return err
}

func (s *socket) flush() error {
	_, err := s.Conn.Write(s.held)
	s.held = nil
	return err
}

// hijackRecorder is a ResponseWriter that keeps the socket when a WebSocket upgrade takes it over from the HTTP server.
type hijackRecorder struct {
	http.ResponseWriter
	conn *socket
}

// signalBuffer is the size of a connection's read and write buffers in bytes. Most messages are shorter.
const signalBuffer = 1024

// Hijack takes over the socket with smaller buffers than those of the HTTP server.
func (h *hijackRecorder) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, rw, err := http.NewResponseController(h.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	h.conn = newSocket(conn)
	h.conn.compresses = h.Header().Get("Sec-WebSocket-Extensions") != "" // the library knows no other extension
	early := make([]byte, rw.Reader.Buffered())                          // sent by the client before it got the response
	if _, err := io.ReadFull(rw.Reader, early); err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	r := bufio.NewReaderSize(io.MultiReader(bytes.NewReader(early), conn), max(signalBuffer, len(early)))
	if _, err := r.Peek(len(early)); err != nil { // fills the buffer, whose content the library takes over
		return nil, nil, errors.Join(err, conn.Close())
	}
	return conn, bufio.NewReadWriter(r, bufio.NewWriterSize(h.conn, signalBuffer)), nil
}

// Unwrap supports http.ResponseController.
func (h *hijackRecorder) Unwrap() http.ResponseWriter { return h.ResponseWriter }
