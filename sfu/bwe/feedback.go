package bwe

import (
	"encoding/binary"
	"errors"
	"time"
)

// Transport-wide feedback (draft-holmer-rmcat-transport-wide-cc-extensions-01 §3.1) is an RTCP packet of type 205
// (RTPFB, RFC 4585 §6.1) and format 15:
//
//	 0                   1                   2                   3
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|V=2|P|  FMT=15 |    PT=205     |           length              |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|                 SSRC of its sender, SSRC of media             |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|      base sequence number     |      packet status count      |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|        reference time (64 ms, signed)         | feedback count|
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|  chunks of 16 bits, then deltas of 8 or 16 bits (250 µs), padding
//
// A chunk is a run (bit 0, symbol of 2 bits, length of 13 bits) or a vector (bit 1, symbol size, 14 bits of symbols).
const (
	feedbackHead   = 20 // bytes before the chunks
	feedbackFormat = 15
	feedbackType   = 205

	referenceUnit = 64 * time.Millisecond
	referenceWrap = 1 << 24 * referenceUnit // when the reference time wraps
	deltaUnit     = 250 * time.Microsecond
)

// Packet status symbols.
const (
	symbolLost  = iota
	symbolSmall // received; 8-bit unsigned delta
	symbolLarge // received; 16-bit signed delta
	symbolReserved
)

// Errors of malformed feedback.
var (
	errNoFeedback    = errors.New("bwe: not transport-wide feedback")
	errShortFeedback = errors.New("bwe: transport-wide feedback is cut short")
	errSymbol        = errors.New("bwe: transport-wide feedback has a reserved symbol")
)

// feedback is a validated message, so next cannot fail.
type feedback struct {
	number uint8  // counts the client's messages
	base   uint16 // sequence number of the first packet in it
	count  int    // packets that next has not returned yet

	arrival time.Duration // of the latest packet, by the client's clock, modulo referenceWrap
	chunks  chunks
	symbol  uint8 // status of the next packets, …
	run     int   // … and their number
	deltas  []byte
}

// parseFeedback validates raw, which may have other packets after the message. Its time depends on the size of the
// message, not on the number of packets the message claims to cover: 40 bytes can claim 65,535.
func parseFeedback(raw []byte) (feedback, error) {
	if len(raw) < feedbackHead || raw[0]>>6 != 2 || raw[0]&0x1f != feedbackFormat || raw[1] != feedbackType {
		return feedback{}, errNoFeedback
	}
	size := 4 * (int(binary.BigEndian.Uint16(raw[2:])) + 1)
	if size > len(raw) || size < feedbackHead {
		return feedback{}, errShortFeedback
	}
	if raw[0]&0x20 != 0 { // padding, its last byte is its length (RFC 3550 §6.4.1)
		size -= int(raw[size-1])
		if size < feedbackHead {
			return feedback{}, errShortFeedback
		}
	}
	f := feedback{
		number:  raw[19],
		base:    binary.BigEndian.Uint16(raw[12:]),
		count:   int(binary.BigEndian.Uint16(raw[14:])),
		arrival: time.Duration(binary.BigEndian.Uint32(raw[16:])>>8) * referenceUnit,
		chunks:  chunks{rest: raw[feedbackHead:size]},
	}
	c, need := f.chunks, 0
	for left := f.count; left > 0; {
		symbol, n := c.next(left)
		if n == 0 {
			return feedback{}, errShortFeedback
		}
		if symbol == symbolReserved {
			return feedback{}, errSymbol
		}
		need += n * int(symbol) // a symbol is the length of its delta
		left -= n
	}
	if len(c.rest) < need {
		return feedback{}, errShortFeedback
	}
	f.deltas = c.rest
	return f, nil
}

// next returns the arrival of the next packet and n = 1, or, if received is false, the number n of consecutive packets that did not arrive.
// It may be called while count is positive.
func (f *feedback) next() (arrival time.Duration, n int, received bool) {
	if f.run == 0 {
		f.symbol, f.run = f.chunks.next(f.count)
	}
	n = 1
	switch f.symbol {
	case symbolSmall:
		f.arrival += time.Duration(f.deltas[0]) * deltaUnit
		f.deltas = f.deltas[1:]
	case symbolLarge:
		f.arrival += time.Duration(int16(binary.BigEndian.Uint16(f.deltas))) * deltaUnit //nolint:gosec // two's complement
		f.deltas = f.deltas[2:]
	default:
		n = f.run
	}
	f.run -= n
	f.count -= n
	return f.arrival, n, f.symbol != symbolLost
}

// EachLoss calls f for the sequence numbers that transport-wide feedback reports as not received, at most limit times. It ignores a malformed
// message.
func EachLoss(raw []byte, limit int, f func(number uint16)) {
	m, _ := parseFeedback(raw) // without packets after an error
	for number := m.base; m.count > 0; {
		_, n, received := m.next()
		for i := 0; !received && i < n && limit > 0; i, limit = i+1, limit-1 {
			f(number + uint16(i))
		}
		number += uint16(n)
	}
}

// chunks reads the symbols of a message.
type chunks struct {
	rest []byte

	left   int    // remaining symbols of the current chunk
	bits   uint16 // … the next one in the highest bits, if they differ
	width  int    // … bits per symbol; 0: all are the same
	symbol uint8
}

// next returns a symbol and the number of consecutive packets that have it, up to maxCount. n is 0 at the end.
func (c *chunks) next(maxCount int) (symbol uint8, n int) {
	for c.left == 0 {
		if len(c.rest) < 2 {
			return 0, 0
		}
		v := binary.BigEndian.Uint16(c.rest)
		c.rest = c.rest[2:]
		switch {
		case v&0x8000 == 0:
			c.left, c.width, c.symbol = int(v&0x1fff), 0, uint8(v>>13)
		case v&0x4000 == 0:
			c.left, c.width, c.bits = 14, 1, v<<2
		default:
			c.left, c.width, c.bits = 7, 2, v<<2
		}
	}
	if c.width == 0 {
		n = min(c.left, maxCount)
		c.left -= n
		return c.symbol, n
	}
	c.left--
	symbol = uint8(c.bits >> (16 - c.width))
	c.bits <<= c.width
	return symbol, 1
}
