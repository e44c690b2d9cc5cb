package signal

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"math"
	"net"
	"slices"
	"sync"
)

// This file builds the WebSocket frames of long messages that many clients get, because the library would compress them again for each.

// compressFrom is the size in bytes from which messages are compressed.
const compressFrom = 512

// flushMarker ends the output of deflate. The end of a message is sent without it (RFC 7692 §7.2.1).
const flushMarker = "\x00\x00\xff\xff"

var deflaters = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, flate.BestSpeed) // fails only for an unknown level
	return w
}}

// deflate compresses b into blocks that end at a byte boundary and refer to nothing before them. So the results of several calls may follow
// each other in one message.
func deflate(b []byte) []byte {
	var out bytes.Buffer
	w := deflaters.Get().(*flate.Writer)
	defer deflaters.Put(w)
	w.Reset(&out)
	_, _ = w.Write(b) // a buffer does not fail
	_ = w.Flush()
	return out.Bytes()
}

// store is deflate without compression (RFC 1951 §3.2.4), for a few bytes that are not worth a compressor.
func store(b []byte) (blocks []byte) {
	for chunk := range slices.Chunk(b, math.MaxUint16) {
		n := uint16(len(chunk)) // #nosec G115 -- a chunk's length
		blocks = binary.LittleEndian.AppendUint16(binary.LittleEndian.AppendUint16(append(blocks, 0), n), ^n)
		blocks = append(blocks, chunk...)
	}
	return blocks
}

// finalBinary is the first byte of a frame that has a whole binary message.
const finalBinary = 0x82

// binaryFrame returns a server's frame whose payload is head followed by tail (RFC 6455 §5.2). tail is not copied.
func binaryFrame(compressed bool, head, tail []byte) net.Buffers {
	const rsv1 = 0x40
	b := append(make([]byte, 0, 10+len(head)), finalBinary)
	if compressed {
		b[0] |= rsv1
	}
	switch n := len(head) + len(tail); {
	case n < 126:
		b = append(b, byte(n))
	case n <= math.MaxUint16:
		b = binary.BigEndian.AppendUint16(append(b, 126), uint16(n))
	default:
		b = binary.BigEndian.AppendUint64(append(b, 127), uint64(n))
	}
	return net.Buffers{append(b, head...), tail}
}

// frame returns the frame of a queued message with a shared part.
func (o outgoing) frame(compress bool) (net.Buffers, error) {
	tail, err := o.shared.bytes()
	if err != nil {
		return nil, err
	}
	head, err := o.head()
	if err != nil {
		return nil, err
	}
	if compress {
		head, tail = store(head), bytes.TrimSuffix(o.shared.compressed(), []byte(flushMarker))
	}
	return binaryFrame(compress, head, tail), nil
}
