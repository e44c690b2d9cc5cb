package wire

import (
	"encoding/binary"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Limits of parity frames.
const (
	ParityHeaderBytes = 7 // in front of the symbol

	MaxWindow      = 192 // packets that a symbol covers
	MaxSymbolBytes = 1490
)

// ParityHeader describes a parity symbol. Its window is a run of link sequence numbers.
type ParityHeader struct {
	Base    uint32        // first link sequence number of the window
	Packets int           // in the window, 1 to MaxWindow
	Index   int           // of this symbol, modulo 256
	Span    time.Duration // how long a packet stays in the window, 1 to 255 ms
}

// AppendParity appends the body of a parity frame.
//
//	 0                   1                   2                   3
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|Ver| Type  |L|0|         [Length]              |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|          base: first link sequence number of the window       |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|  packets − 1  |     index     |     span      |  symbol bytes …
//
// Symbols that cover a packet may follow it for the milliseconds of span. Each symbol has a length of its own, since
// fewer symbols suffice for the ends of long packets.
func AppendParity(b []byte, h ParityHeader, symbol []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, h.Base)
	b = append(b, byte(h.Packets-1), byte(h.Index), byte(h.Span/time.Millisecond))
	return append(b, symbol...)
}

// ParseParity reads the body of a parity frame. The symbol aliases it.
func ParseParity(f Frame) (h ParityHeader, symbol []byte, err error) {
	body := f.Body
	if len(body) <= ParityHeaderBytes {
		return h, nil, ErrShort
	}
	h = ParityHeader{
		Base: binary.BigEndian.Uint32(body), Packets: int(body[4]) + 1, Index: int(body[5]), Span: time.Duration(body[6]) * time.Millisecond,
	}
	symbol = body[ParityHeaderBytes:]
	if h.Packets > MaxWindow || len(symbol) > MaxSymbolBytes || h.Span == 0 {
		return h, nil, ErrField
	}
	return h, symbol, nil
}

// AppendSymbol appends the symbol of a media or fragment frame: the bytes that parity protects.
//
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|F|     length of the rest      | flow ID and the rest of the
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	  frame's body, its link sequence number left out and R cleared …
//
// F marks a fragment. The link sequence number follows from the place in the window.
func AppendSymbol(b []byte, h *Header, rtp []byte) []byte {
	return AppendSymbolUpTo(b, h, rtp, len(rtp))
}

// AppendSymbolUpTo does the same with at most so many of the RTP bytes.
func AppendSymbolUpTo(b []byte, h *Header, rtp []byte, most int) []byte {
	start := len(b)
	b = append(b, 0, 0)
	b = appendVarint(b, h.Flow)
	first := *h
	first.Retransmission = false
	b = first.appendTail(b)
	n := uint16(len(b) - start - 2 + len(rtp))
	b = append(b, rtp[:min(len(rtp), most)]...)
	if h.Total != 0 {
		n |= 1 << 15
	}
	binary.BigEndian.PutUint16(b[start:], n)
	return b
}

// SymbolLength returns the length of the packet's part of a symbol. The rest is padding.
func SymbolLength(symbol []byte) (n int, ok bool) {
	if len(symbol) < 2 {
		return 0, false
	}
	return 2 + int(binary.BigEndian.Uint16(symbol)&(1<<15-1)), true
}

// ParseSymbol restores a frame from its symbol and link sequence number, in buf.
func ParseSymbol(symbol []byte, seq uint32, buf []byte) (Frame, error) {
	if len(symbol) < 2 {
		return Frame{}, ErrShort
	}
	n := binary.BigEndian.Uint16(symbol)
	f := Frame{Type: TypeMedia}
	if n&(1<<15) != 0 {
		f.Type = TypeFragment
	}
	n &= 1<<15 - 1
	symbol = symbol[2:]
	if int(n) > len(symbol) || int(n) > rtpstream.MaxPacketBytes {
		return Frame{}, ErrLength
	}
	flow, rest, err := parseVarint(symbol[:n])
	if err != nil {
		return Frame{}, err
	}
	buf = appendVarint(buf, flow)
	buf = binary.BigEndian.AppendUint32(buf, seq)
	buf = append(buf, rest...)
	f.Body = buf
	return f, nil
}
