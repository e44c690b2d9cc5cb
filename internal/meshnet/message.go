package meshnet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"
)

// MaxMessageBytes is the largest message WriteMessage sends.
const MaxMessageBytes = 4 << 20

// WriteMessage writes m, preceded by its length, with a single Write:
//
//	+------------------------+------------------+
//	| length (4, big-endian) | protobuf (length)|
//	+------------------------+------------------+
//
// It returns ErrMessageTooLarge if m exceeds MaxMessageBytes, otherwise the error of the encoder or of w.
func WriteMessage(w io.Writer, m proto.Message) error {
	b, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, 4, 256), m)
	if err != nil {
		return fmt.Errorf("meshnet: encode message: %w", err)
	}
	return writeFramed(w, b)
}

// WriteBytes is WriteMessage for a message that is encoded already.
func WriteBytes(w io.Writer, b []byte) error {
	return writeFramed(w, append(make([]byte, 4, 4+len(b)), b...))
}

// writeFramed writes a message that follows four bytes for its length.
func writeFramed(w io.Writer, b []byte) error {
	if n := len(b) - 4; n > MaxMessageBytes {
		return fmt.Errorf("meshnet: %w: %d bytes, at most %d", ErrMessageTooLarge, n, MaxMessageBytes)
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	_, err := w.Write(b)
	return err
}

// ReadMessage reads a message written by WriteMessage into m. Lengths above maxBytes are rejected with ErrMessageTooLarge. Memory
// grows with the received data, at most to twice its size, whatever the length field says. ReadMessage returns io.EOF if r ends
// before a message, io.ErrUnexpectedEOF if it ends within one.
func ReadMessage(r io.Reader, maxBytes int, m proto.Message) error {
	b, err := ReadBytes(r, maxBytes)
	if err != nil {
		return err
	}
	if err := proto.Unmarshal(b, m); err != nil {
		return fmt.Errorf("meshnet: decode message: %w", err)
	}
	return nil
}

// ReadBytes is ReadMessage without the decoding.
func ReadBytes(r io.Reader, maxBytes int) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := int64(binary.BigEndian.Uint32(head[:]))
	if n > int64(min(maxBytes, MaxMessageBytes)) {
		return nil, fmt.Errorf("meshnet: %w: %d bytes, at most %d", ErrMessageTooLarge, n, min(maxBytes, MaxMessageBytes))
	}
	var buf bytes.Buffer // grows with the received data, because the length field cannot be trusted
	if _, err := io.CopyN(&buf, r, n); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	return buf.Bytes(), nil
}
