package srtp

import (
	"crypto/cipher"
	"encoding/binary"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
)

// Sizes in bytes.
const (
	MaxTagBytes = 16                           // of the authentication tag: that of AES-GCM
	RTCPBytes   = MaxTagBytes + rtcpIndexBytes // that RTCP grows by, at most

	nonceBytes     = 12
	rtcpPlainBytes = 8 // unencrypted first header and sender SSRC (RFC 3711 §3.4)
	rtcpIndexBytes = 4
)

// Scratch is memory for the nonce and the authenticated data of one packet. It belongs to one goroutine.
type Scratch struct {
	nonce  [nonceBytes]byte
	header [rtcpPlainBytes + rtcpIndexBytes]byte
}

// Sealer encrypts and authenticates the RTP or the RTCP of one direction of a connection. It is safe for concurrent use.
//
// Two different packets sealed with the same nonce reveal the authentication key of AES-GCM, and with AES-CM what the
// packets have in common. The nonce consists of SSRC and 48-bit index, so each index of an SSRC may be sealed only
// once. A Window ensures that.
type Sealer struct {
	aead      cipher.AEAD
	salt      [nonceBytes]byte // zero for AES-CM: aesCM adds its salt itself
	indexLast bool             // SRTCP packets end with E and index (AES-GCM), not with the tag

	TagBytes int // that RTP grows by
}

// NewSealer returns the Sealer for a key.
func NewSealer(k Key) Sealer {
	block := mustAES(k.key[:])
	if k.profile == AES128CM {
		return Sealer{aead: newAESCM(block, k), TagBytes: cmTagBytes}
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		panic(err) // for other block sizes only
	}
	return Sealer{aead: aead, salt: [nonceBytes]byte(k.salt[:]), TagBytes: MaxTagBytes, indexLast: true}
}

// Keys returns the memory of the expanded keys, which each packet needs.
func (s *Sealer) Keys() prefetch.Region { return prefetch.Behind(s.aead) }

// setNonce sets the nonce of a packet (RFC 7714 §8.1).
//
//	 0  0  0  0  0  0  0  0  0  0  1  1
//	 0  1  2  3  4  5  6  7  8  9  0  1
//	+--+--+--+--+--+--+--+--+--+--+--+--+
//	|00|00|    SSRC   |     ROC   | SEQ |
//	+--+--+--+--+--+--+--+--+--+--+--+--+ xor salt
func (s *Sealer) setNonce(x *Scratch, ssrc uint32, index uint64) {
	n, salt := &x.nonce, &s.salt
	binary.BigEndian.PutUint16(n[0:], binary.BigEndian.Uint16(salt[0:]))
	binary.BigEndian.PutUint32(n[2:], binary.BigEndian.Uint32(salt[2:])^ssrc)
	binary.BigEndian.PutUint32(n[6:], binary.BigEndian.Uint32(salt[6:])^uint32(index>>16))
	binary.BigEndian.PutUint16(n[10:], binary.BigEndian.Uint16(salt[10:])^uint16(index))
}

// Append appends an SRTP packet to b: the plain header, the encrypted payload, the tag.
func (s *Sealer) Append(b, header, payload []byte, x *Scratch, ssrc uint32, index uint64) []byte {
	s.setNonce(x, ssrc, index)
	b = append(b, header...)
	return s.aead.Seal(b, x.nonce[:], payload, header)
}

// AppendRTCP appends an SRTCP packet to b; RTCPOpener.Open shows the format. The index has 31 bits.
func (s *Sealer) AppendRTCP(b, plain []byte, x *Scratch, index uint32) []byte {
	s.setNonce(x, binary.BigEndian.Uint32(plain[4:]), uint64(index))
	copy(x.header[:], plain[:rtcpPlainBytes])
	binary.BigEndian.PutUint32(x.header[rtcpPlainBytes:], index|1<<31)
	b = append(b, plain[:rtcpPlainBytes]...)
	b = s.aead.Seal(b, x.nonce[:], plain[rtcpPlainBytes:], x.header[:])
	if s.indexLast {
		b = append(b, x.header[rtcpPlainBytes:]...)
	}
	return b
}

// Tag returns the beginning of a sealed RTP packet's tag, which identifies the packet.
func (s *Sealer) Tag(sealed []byte) uint64 {
	return binary.BigEndian.Uint64(sealed[len(sealed)-s.TagBytes:])
}
