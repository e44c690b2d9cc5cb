package peers

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"sync"
)

// A frame is
//
//	+----------+--------------------+------------------------+---------------+
//	| kind (1) | ID (8, big-endian) | length (4, big-endian) | JSON (length) |
//	+----------+--------------------+------------------------+---------------+
//
// An answer or a refusal has the ID of its request. Frames of unknown kinds are ignored.
type frame struct {
	kind kind
	id   uint64
	body func() []byte // nil for none. Encodes when first called, so callers may hold a lock, and a broadcast is encoded once
}

type kind uint8

const (
	kindBeat kind = iota + 1
	kindNotice
	kindRequest
	kindSync // a request that is answered when all earlier frames were handled
	kindAnswer
	kindRefusal
)

const (
	headBytes    = 13
	maxBodyBytes = 32 << 20
)

// Encoder is a message that makes its JSON itself.
type Encoder interface{ Encode() []byte }

func encodeLater(v any) func() []byte {
	return sync.OnceValue(func() []byte {
		if e, ok := v.(Encoder); ok {
			return e.Encode()
		}
		b, err := json.Marshal(v)
		if err != nil {
			panic("peers: " + err.Error()) // messages are plain data
		}
		return b
	})
}

func (f frame) write(w *bufio.Writer) error {
	var body []byte
	if f.body != nil {
		body = f.body()
	}
	if len(body) > maxBodyBytes { // only the answer to a request can be that large
		f.kind, body = kindRefusal, nil
	}
	head := append(w.AvailableBuffer(), byte(f.kind))
	head = binary.BigEndian.AppendUint64(head, f.id)
	head = binary.BigEndian.AppendUint32(head, uint32(len(body))) // #nosec G115 -- at most maxBodyBytes
	if _, err := w.Write(head); err != nil {
		return err
	}
	_, err := w.Write(body)
	return err
}

// readFrame reads the next frame. Memory grows with the data that arrives, whatever the length says. The body of a notice is valid until the next read.
func readFrame(r *bufio.Reader) (k kind, id uint64, body []byte, err error) {
	head, err := next(r, headBytes)
	if err != nil {
		return 0, 0, nil, err
	}
	k, id = kind(head[0]), binary.BigEndian.Uint64(head[1:])
	switch n := int64(binary.BigEndian.Uint32(head[9:])); {
	case n > maxBodyBytes:
		err = fmt.Errorf("peers: a frame of %d bytes, at most %d are allowed", n, maxBodyBytes)
	case k == kindNotice && n <= int64(r.Size()):
		body, err = next(r, int(n))
	case n <= 64<<10:
		body = make([]byte, n)
		_, err = io.ReadFull(r, body)
	default:
		var b bytes.Buffer
		_, err = io.CopyN(&b, r, n)
		body = b.Bytes()
	}
	return k, id, body, err
}

// next reads n bytes, at most the size of r's buffer, without copying them.
func next(r *bufio.Reader, n int) ([]byte, error) {
	b, err := r.Peek(n)
	_, _ = r.Discard(len(b)) // they are buffered
	return b, err
}
