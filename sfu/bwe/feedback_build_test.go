package bwe

import (
	"encoding/binary"
	"time"
)

// never is the arrival time of a lost packet.
const never time.Duration = -1 << 62

// appendFeedback encodes a feedback message for packets from base on, like real receivers: runs for equal symbols,
// otherwise vectors of the smallest sufficient kind. Arrivals are in the client's clock.
func appendFeedback(b []byte, base uint16, message uint8, arrivals []time.Duration) []byte {
	reference := time.Duration(0)
	for _, at := range arrivals {
		if at != never {
			reference = at / referenceUnit
			break
		}
	}
	head := len(b)
	b = append(b, 0x80|feedbackFormat, feedbackType, 0, 0, 0, 0, 0, 1, 0, 0, 0, 2)
	b = binary.BigEndian.AppendUint16(b, base)
	b = binary.BigEndian.AppendUint16(b, uint16(len(arrivals)))
	b = binary.BigEndian.AppendUint32(b, uint32(reference)<<8|uint32(message))

	symbols, deltas := make([]uint16, len(arrivals)), []byte(nil)
	last := reference * referenceUnit / deltaUnit
	for i, at := range arrivals {
		if at == never {
			continue
		}
		delta := at/deltaUnit - last
		last += delta
		if delta >= 0 && delta < 256 {
			symbols[i], deltas = symbolSmall, append(deltas, uint8(delta))
		} else {
			symbols[i], deltas = symbolLarge, binary.BigEndian.AppendUint16(deltas, uint16(int16(delta)))
		}
	}
	for len(symbols) > 0 {
		same, small := 1, 0
		for same < min(len(symbols), 0x1fff) && symbols[same] == symbols[0] {
			same++
		}
		for small < min(len(symbols), 14) && symbols[small] != symbolLarge {
			small++
		}
		chunk, n := uint16(0), 0
		switch {
		case same >= 7 || same == len(symbols):
			chunk, n = symbols[0]<<13|uint16(same), same
		case small == min(len(symbols), 14):
			chunk, n = 0x8000, small
			for i, s := range symbols[:n] {
				chunk |= s << (13 - i)
			}
		default:
			chunk, n = 0xc000, min(len(symbols), 7)
			for i, s := range symbols[:n] {
				chunk |= s << (12 - 2*i)
			}
		}
		b = binary.BigEndian.AppendUint16(b, chunk)
		symbols = symbols[n:]
	}
	b = append(b, deltas...)
	if pad := (4 - (len(b)-head)%4) % 4; pad > 0 {
		b = append(b, make([]byte, pad)...)
		b[len(b)-1] = uint8(pad)
		b[head] |= 0x20
	}
	binary.BigEndian.PutUint16(b[head+2:], uint16((len(b)-head)/4-1))
	return b
}
