package wire

import (
	"encoding/binary"
	"time"
)

// Limits of frames that carry no media.
const (
	MaxControlFrame = 256 // bytes
	MaxNackEntries  = 30  // in one NACK frame, which ask for at most 990 packets
)

// NackEntry asks for link sequence number Base and, bit i of Bits, for Base+1+i: RFC 4585 §6.2.1 made wider.
type NackEntry struct{ Base, Bits uint32 }

// AppendNack appends a NACK frame for ascending link sequence numbers and returns how many of them it holds.
//
//	 0                   1                   2                   3
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|Ver| Type  |L|0|           Length              |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|                  base: link sequence number                   |  1 to 30 times
//	|                     bits: base+1 … base+32                    |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
func AppendNack(b []byte, seqs []uint64) (out []byte, taken int) {
	start := len(b)
	b = AppendHead(b, TypeNack, 0, false)
	for entries := 0; taken < len(seqs) && entries < MaxNackEntries; entries++ {
		base := seqs[taken]
		taken++
		var bits uint32
		for taken < len(seqs) && seqs[taken] > base && seqs[taken]-base <= 32 {
			bits |= 1 << (seqs[taken] - base - 1)
			taken++
		}
		b = binary.BigEndian.AppendUint32(b, uint32(base))
		b = binary.BigEndian.AppendUint32(b, bits)
	}
	binary.BigEndian.PutUint16(b[start+1:], uint16(len(b)-start-HeadBytes))
	return b, taken
}

// ParseNack reads the entries of a NACK frame into out and returns their number.
func ParseNack(body []byte, out *[MaxNackEntries]NackEntry) (int, error) {
	n := len(body) / 8
	if n == 0 || len(body)%8 != 0 || n > MaxNackEntries {
		return 0, ErrLength
	}
	for i := range n {
		out[i] = NackEntry{
			Base: binary.BigEndian.Uint32(body[8*i:]),
			Bits: binary.BigEndian.Uint32(body[8*i+4:]),
		}
	}
	return n, nil
}

// Probe measures a lane. The answer echoes Sent, from which the sending side computes the round trip, so that clocks
// need not agree.
type Probe struct {
	Sent    time.Duration // sender's monotonic clock, µs on the wire
	Highest uint32        // highest link sequence number sent so far: shows losses after which no packet follows
	Loss    uint16        // share of packets of the other direction lost before repair, in 1/65535
	Burst   uint8         // mean length of these losses in packets, in 1/16; 0 if none were lost
}

// AppendProbe appends a probe frame. AppendAnswer appends the answer.
//
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|Ver| Type  |L|0|           Length              |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|                         sent, µs (64)                         |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|          probe only: highest link sequence number sent        |
//	|   probe only: loss (16)       |    [burst]    |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//
// Burst is left out if it is 0.
func AppendProbe(b []byte, p Probe) []byte {
	n := 14
	if p.Burst != 0 {
		n++
	}
	b = AppendHead(b, TypeProbe, n, false)
	b = binary.BigEndian.AppendUint64(b, uint64(p.Sent.Microseconds()))
	b = binary.BigEndian.AppendUint32(b, p.Highest)
	b = binary.BigEndian.AppendUint16(b, p.Loss)
	if p.Burst != 0 {
		b = append(b, p.Burst)
	}
	return b
}

// ParseProbe reads the body of a probe frame.
func ParseProbe(body []byte) (p Probe, err error) {
	switch {
	case len(body) == 15 && body[14] != 0:
		p.Burst = body[14]
	case len(body) != 14:
		return p, ErrLength
	}
	if p.Sent, err = parseMicros(body); err != nil {
		return p, err
	}
	p.Highest = binary.BigEndian.Uint32(body[8:])
	p.Loss = binary.BigEndian.Uint16(body[12:])
	return p, nil
}

// AppendAnswer appends the answer to a probe that was sent at a given time.
func AppendAnswer(b []byte, sent time.Duration) []byte {
	b = AppendHead(b, TypeAnswer, 8, false)
	return binary.BigEndian.AppendUint64(b, uint64(sent.Microseconds()))
}

// ParseAnswer reads the body of an answer frame: when the probe was sent.
func ParseAnswer(body []byte) (sent time.Duration, err error) {
	if len(body) != 8 {
		return 0, ErrLength
	}
	return parseMicros(body)
}

func parseMicros(b []byte) (time.Duration, error) {
	v := binary.BigEndian.Uint64(b)
	if v > 1<<53 { // 285 years: no process ran that long
		return 0, ErrField
	}
	return time.Duration(v) * time.Microsecond, nil
}
