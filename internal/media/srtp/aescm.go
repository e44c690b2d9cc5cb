package srtp

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha1" // #nosec G505 -- the profile demands it; HMAC-SHA1 is not broken
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"hash"
	"slices"
	"sync"
)

// cmTagBytes is the size of the authentication tag of AES128_CM_HMAC_SHA1_80.
const cmTagBytes = 10

var errTag = errors.New("srtp: wrong tag")

// aesCM implements cipher.AEAD with AES128_CM_HMAC_SHA1_80 (RFC 3711 §4), so that both SRTP profiles share all code
// around them. Its nonce is the one of AES-GCM before the salt is added: SSRC and index. The tag is an HMAC of
// everything before it, and for RTP also of the rollover counter, which is not sent:
//
//	RTP   header │ encrypted payload │ tag
//	RTCP  header │ encrypted rest    │ E, index │ tag        E and index are the last 4 bytes of the additional data
//
// It is safe for concurrent use.
type aesCM struct {
	block cipher.Block
	salt  [cmSaltBytes]byte
	rtcp  bool

	mu     sync.Mutex
	mac    hash.Hash                // guarded by mu
	sum    [sha1.Size]byte          // guarded by mu
	stream [16 * aes.BlockSize]byte // guarded by mu; a part of the key stream
}

var _ cipher.AEAD = (*aesCM)(nil)

func newAESCM(block cipher.Block, k Key) *aesCM {
	return &aesCM{block: block, salt: k.salt, rtcp: k.of == ForRTCP, mac: hmac.New(sha1.New, k.auth[:])}
}

// NonceSize implements cipher.AEAD.
func (*aesCM) NonceSize() int { return nonceBytes }

// Overhead implements cipher.AEAD.
func (c *aesCM) Overhead() int {
	if c.rtcp {
		return rtcpIndexBytes + cmTagBytes
	}
	return cmTagBytes
}

// Seal implements cipher.AEAD.
func (c *aesCM) Seal(dst, nonce, plain, header []byte) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	start := len(dst)
	dst = slices.Grow(dst, len(plain)+c.Overhead())[:start+len(plain)]
	c.crypt(dst[start:], plain, nonce)
	tag := c.tag(nonce, header, dst[start:])
	if c.rtcp {
		dst = append(dst, header[rtcpPlainBytes:]...)
	}
	return append(dst, tag...)
}

// Open implements cipher.AEAD.
func (c *aesCM) Open(dst, nonce, sealed, header []byte) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(sealed) - c.Overhead()
	if n < 0 || subtle.ConstantTimeCompare(c.tag(nonce, header, sealed[:n]), sealed[len(sealed)-cmTagBytes:]) == 0 {
		return nil, errTag
	}
	start := len(dst)
	dst = slices.Grow(dst, n)[:start+n]
	c.crypt(dst[start:], sealed[:n], nonce)
	return dst, nil
}

// crypt encrypts or decrypts src (RFC 3711 §4.1.1). cipher.NewCTR would allocate for each packet. The caller holds mu.
//
//	 0                   4                   8                          14       16
//	|        0          │       SSRC        │          index           │ counter │
//	                             xor salt                              │
func (c *aesCM) crypt(dst, src, nonce []byte) {
	var iv [cmSaltBytes]byte
	copy(iv[cmSaltBytes-nonceBytes:], nonce)
	subtle.XORBytes(iv[:], iv[:], c.salt[:])
	for counter := uint16(0); len(src) > 0; {
		part := c.stream[:min(len(src), len(c.stream))]
		for i := 0; i < len(part); i += aes.BlockSize {
			block := c.stream[i : i+aes.BlockSize]
			copy(block, iv[:])
			binary.BigEndian.PutUint16(block[cmSaltBytes:], counter)
			c.block.Encrypt(block, block)
			counter++
		}
		subtle.XORBytes(dst, src, part)
		dst, src = dst[len(part):], src[len(part):]
	}
}

// tag returns the tag of a packet (RFC 3711 §4.2), which is valid until the next call. The caller holds mu.
func (c *aesCM) tag(nonce, header, encrypted []byte) []byte {
	end := nonce[6:10] // the rollover counter
	if c.rtcp {
		header, end = header[:rtcpPlainBytes], header[rtcpPlainBytes:]
	}
	c.mac.Reset()
	_, _ = c.mac.Write(header) // never fails
	_, _ = c.mac.Write(encrypted)
	_, _ = c.mac.Write(end)
	return c.mac.Sum(c.sum[:0])[:cmTagBytes]
}
