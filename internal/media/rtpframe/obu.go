package rtpframe

import (
	"encoding/binary"
	"slices"
)

// The header of an open bitstream unit of AV1 (AV1 bitstream specification §5.3.2, §6.2.2):
//
//	|F| type |X|S|-|  with X one more byte, with S the size in LEB128, which is what Go calls a Uvarint
const (
	obuExtension = 0x04
	obuHasSize   = 0x02

	obuSequenceHeader    = 1
	obuTemporalDelimiter = 2
	obuTileList          = 8
	obuPadding           = 15
)

func obuType(header byte) byte { return header >> 3 & 15 }

func obuHeaderBytes(header byte) int { return 1 + int(header&obuExtension)/obuExtension }

// appendAV1 appends the OBUs of a temporal unit, each with its size (RTP Payload Format For AV1 §4.4, drawn at
// rtpstream.AV1Payload). An upper layer without its end was cut off on purpose by a congested link, and is left out.
func appendAV1(b []byte, packets []held) (_ []byte, ok bool) {
	start, open := 0, false // of the newest OBU
	for _, h := range packets {
		payload := h.Payload()
		if len(payload) == 0 {
			continue
		}
		continues, unfinished, count := payload[0]&0x80 != 0, payload[0]&0x40 != 0, int(payload[0]>>4&3)
		if payload = payload[1:]; continues != open {
			return b, false
		}
		for n := 1; len(payload) > 0; n++ {
			length, used := uint64(len(payload)), 0
			if n != count {
				if length, used = binary.Uvarint(payload); used <= 0 || length > uint64(len(payload)-used) {
					return b, false
				}
			}
			b, payload = append(b, payload[used:][:length]...), payload[used:][length:]
			if open = unfinished && len(payload) == 0; open {
				break
			}
			if b, ok = finishOBU(b, start); !ok {
				return b, false
			}
			start = len(b)
		}
	}
	return b[:start], !open || packets[len(packets)-1].Spatial > 0
}

// finishOBU gives the OBU from start on its size, or removes it if a frame does not keep its type.
func finishOBU(b []byte, start int) ([]byte, bool) {
	if start == len(b) {
		return b, true
	}
	header := b[start]
	body := start + obuHeaderBytes(header)
	switch kind := obuType(header); {
	case header&0x80 != 0 || body > len(b):
		return b, false
	case kind == obuTemporalDelimiter || kind == obuTileList || kind == obuPadding:
		return b[:start], true
	case header&obuHasSize != 0:
		length, used := binary.Uvarint(b[body:])
		return b, used > 0 && length == uint64(len(b)-body-used)
	}
	b[start] |= obuHasSize
	var length [binary.MaxVarintLen64]byte
	return slices.Insert(b, body, binary.AppendUvarint(length[:0], uint64(len(b)-body))...), true
}

// nextOBU splits the first OBU off a frame from appendAV1. Both results are nil at its end.
func nextOBU(frame []byte) (obu, rest []byte) {
	if len(frame) == 0 {
		return nil, nil
	}
	head := obuHeaderBytes(frame[0])
	length, used := binary.Uvarint(frame[head:])
	end := head + used + int(length)
	return frame[:end], frame[end:]
}

// sequenceHeader returns that OBU of a frame from appendAV1, or nil.
func sequenceHeader(frame []byte) []byte {
	for obu, rest := nextOBU(frame); obu != nil; obu, rest = nextOBU(rest) {
		if obuType(obu[0]) == obuSequenceHeader {
			return obu
		}
	}
	return nil
}
