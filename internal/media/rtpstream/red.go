package rtpstream

import (
	"bytes"
	"encoding/binary"
)

// Limits of redundant blocks (RFC 2198 §3).
const (
	maxREDBytes   = 1<<10 - 1
	maxREDOffset  = 1<<14 - 1 // in timestamp units: a third of a second of Opus
	maxREDPayload = 1100      // for the payloads built here: longer packets do not pass every network

	redDistance = 3 // earlier packets that a packet repeats
)

// ParseRED reads a payload with redundancy and returns its primary (newest) block and the payload type of that block.
//
//	 0                   1                    2                   3
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3  4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|1|  block PT   |     timestamp offset      |    block length   |  of each older block
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|0|  block PT   |  the older blocks, then the primary one       :
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//
// RFC 2198 §3. It returns false if the payload is not valid RED: blocks of several types, a length beyond the end, or an empty
// primary block. An application may have encrypted it.
func ParseRED(payload []byte) (primary []byte, payloadType uint8, ok bool) {
	_, _, primary, payloadType, ok = splitRED(payload)
	return primary, payloadType, ok
}

// splitRED returns the block headers, the redundant blocks and the primary block.
func splitRED(payload []byte) (heads, older, primary []byte, payloadType uint8, ok bool) {
	head, size := 0, 0
	for ; ; head += 4 {
		if head >= len(payload) || head > 0 && payload[head]&0x7f != payloadType {
			return nil, nil, nil, 0, false
		}
		payloadType = payload[head] & 0x7f
		if payload[head]&0x80 == 0 {
			break
		}
		if head+4 > len(payload) {
			return nil, nil, nil, 0, false
		}
		size += int(binary.BigEndian.Uint16(payload[head+2:]) & maxREDBytes)
	}
	head++
	if head+size >= len(payload) {
		return nil, nil, nil, 0, false
	}
	return payload[:head], payload[head : head+size], payload[head+size:], payloadType, true
}

// redReach returns the age of the oldest block relative to its packet, in timestamp units, or 0 if it cannot be read.
func redReach(payload []byte) (reach uint32) {
	for ; len(payload) >= 4 && payload[0]&0x80 != 0; payload = payload[4:] {
		reach = max(reach, uint32(binary.BigEndian.Uint16(payload[1:])>>2))
	}
	return reach
}

// AppendRED appends an audio payload for receivers that lose packets. It contains the payloads of the three previous packets, if these
// are still cached: the first packet after a burst of losses then has all that a browser can still play (libwebrtc accepts up to 32
// blocks of any age: modules/audio_coding/neteq/red_payload_splitter.cc).
//
// If the packet already has redundancy, only older blocks are added. A payload that cannot be parsed is left alone, because the
// application may have encrypted it. Blocks that are too long, or too old for the offset field, as after a silence, are left out.
func AppendRED(b []byte, p *Packet, payloadType uint8) []byte {
	var added [redDistance]struct { // the newest first
		block []byte
		since uint32
	}
	var from [redDistance]*Packet
	defer func() {
		for _, q := range from {
			q.release()
		}
	}()
	for i := range added {
		from[i] = p.Stream.cache.Get(p.ExtSeq - 1 - uint64(i))
		added[i].block, added[i].since = olderBlock(from[i], p)
	}
	heads, older, primary, reach := []byte{payloadType}, []byte(nil), p.Payload(), uint32(0)
	if p.isRED() {
		var ok bool
		heads, older, primary, _, ok = splitRED(p.Payload())
		if before := added[0].block; !ok || len(before) == 0 || !bytes.HasSuffix(older, before) {
			return append(b, p.Payload()...)
		}
		reach = redReach(heads)
	}
	room := maxREDPayload - len(heads) - len(older) - len(primary)
	for i := range added {
		if x := &added[i]; len(x.block) == 0 || len(x.block)+4 > room || x.since <= reach {
			x.block = nil
		} else {
			room, reach = room-len(x.block)-4, x.since
		}
	}
	for i := len(added) - 1; i >= 0; i-- {
		b = appendREDHead(b, added[i].block, added[i].since, payloadType)
	}
	b = append(b, heads...)
	for i := len(added) - 1; i >= 0; i-- {
		b = append(b, added[i].block...)
	}
	return append(append(b, older...), primary...)
}

// olderBlock returns the audio of packet q and its age relative to p in timestamp units, or nothing if the age does not fit into
// the offset field.
func olderBlock(q, p *Packet) (block []byte, since uint32) {
	if q == nil {
		return nil, 0
	}
	if block, since = q.Payload(), p.Timestamp-q.Timestamp; q.isRED() {
		block, _, _ = ParseRED(block)
	}
	if len(block) > maxREDBytes || since > maxREDOffset {
		return nil, 0
	}
	return block, since
}

func appendREDHead(b, block []byte, since uint32, payloadType uint8) []byte {
	if len(block) == 0 {
		return b
	}
	return binary.BigEndian.AppendUint32(b, uint32(0x80|payloadType)<<24|since<<10|uint32(len(block)))
}

// isRED reports whether the packet carries redundant audio.
func (p *Packet) isRED() bool {
	red := p.Stream.source.Info.RED
	return red != 0 && p.PayloadType == red
}

// release is Release for a packet that may be nil.
func (p *Packet) release() {
	if p != nil {
		p.Release()
	}
}
