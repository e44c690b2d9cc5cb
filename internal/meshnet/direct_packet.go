package meshnet

import "encoding/binary"

// A direct media packet, one per UDP datagram. The first two bits distinguish it from QUIC (RFC 9443: 01 and 11) and from STUN and
// DTLS (00).
//
//	 0                   1                   2                   3
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
//	+---+-----+-----+-----------------------------------------------+
//	|1 0| ver | kind|              session ID (32 bits)             |
//	+---+-----+-----+-----------------------------------------------+
//	|  session ID   |       packet number, 24 lower bits            |
//	+---------------+-----------------------------------------------+
//	|             AES-128-GCM(payload), tag of 12 octets …          |
//
// The full packet number is the one nearest to the number expected next (RFC 9000 §17.1). This is unambiguous unless a session
// loses eight million packets in a row.
//
// The header is authenticated together with the payload. The nonce is the full 48-bit packet number, right-aligned, XOR the salt.
// The session ID and the keys come from the TLS handshake of the session's QUIC connection, see directKeys.
//
// A tag of 12 octets is one of the lengths that NIST SP 800-38D §5.2.1.2 allows without further conditions. A forgery succeeds with
// probability 2⁻⁹⁶. SRTP's usual tag has 10 octets (RFC 3711 §5.2).
const (
	directVersion = 3
	directHeader  = 8
	directTag     = 12
	// directOverhead is the difference between the length of a packet and its payload, in bytes.
	directOverhead = directHeader + directTag

	maxPacketNumber = 1<<48 - 1
	shortNumbers    = 1 << 24 // packet numbers that a header tells apart
	sessionMask     = 1<<32 - 1
)

// kind is the content type of a direct packet.
type kind byte

const (
	kindMedia     kind = 0 // a datagram of the user
	kindChallenge kind = 1 // pathToken bytes, which the receiver returns to the source address, and padding
	kindResponse  kind = 2 // the token of a challenge
	kinds              = 3
)

// directPacket is the header of a packet.
type directPacket struct {
	kind    kind
	session uint64 // 32 bits
	number  uint64 // 48 bits
}

// isDirect distinguishes direct media from all other packets on the port by the first byte.
func isDirect(b []byte) bool { return len(b) > 0 && b[0]&0xc0 == 0x80 }

// parseDirect parses the header, which has only the low bits of the number. It returns false if this version sends no such packet.
func parseDirect(b []byte) (directPacket, bool) {
	if len(b) < directOverhead {
		return directPacket{}, false
	}
	h := binary.BigEndian.Uint64(b)
	p := directPacket{kind: kind(h >> 56 & 7), session: h >> 24 & sessionMask, number: h % shortNumbers}
	return p, h>>59 == 0b10<<3|directVersion && p.kind < kinds
}

// complete restores the full packet number, given the number expected next.
func (p *directPacket) complete(next uint64) {
	n := next&^(shortNumbers-1) | p.number
	switch {
	case n+shortNumbers/2 <= next:
		n += shortNumbers
	case n > next+shortNumbers/2 && n >= shortNumbers:
		n -= shortNumbers
	}
	p.number = n
}

// appendDirect appends p's header to b.
func appendDirect(b []byte, p directPacket) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(0x80|directVersion<<3|byte(p.kind))<<56|p.session&sessionMask<<24|p.number%shortNumbers)
}
