package meshnet

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"fmt"
)

// exporterLabel is the TLS exporter label for the secrets of a direct session (RFC 8446 §7.5).
const exporterLabel = "EXPORTER-meridian-media-1"

const (
	secretBytes = 32
	saltBytes   = 12
	// epochBits sets the length of a key's epoch: after 2^24 packets both sides switch to the next key. This is well below 2^28,
	// the limit for packets of up to 2 KiB (RFC 9001 appendix B.1.1). No message is needed, because the packet number determines
	// the epoch.
	epochBits = 24
)

// directKeys holds the secrets that both ends of a connection derive from its handshake, named after the sending side.
type directKeys struct {
	client, server     [secretBytes]byte
	clientID, serverID uint64 // 32-bit session IDs in packets of the client and the server
}

func exportKeys(cs *tls.ConnectionState) (directKeys, error) {
	var k directKeys
	b, err := cs.ExportKeyingMaterial(exporterLabel, nil, 2*secretBytes+16)
	if err != nil {
		return k, fmt.Errorf("meshnet: export media keys: %w", err)
	}
	copy(k.client[:], b)
	copy(k.server[:], b[secretBytes:])
	k.clientID = binary.BigEndian.Uint64(b[2*secretBytes:]) & sessionMask
	k.serverID = binary.BigEndian.Uint64(b[2*secretBytes+8:]) & sessionMask
	return k, nil
}

// epochCipher encrypts or decrypts the packets of one epoch. It is not safe for concurrent use, because it builds the nonce in
// place.
type epochCipher struct {
	aead  cipher.AEAD
	salt  [saltBytes]byte
	nonce [saltBytes]byte
}

func newEpochCipher(secret *[secretBytes]byte, epoch uint64) (*epochCipher, error) {
	info := binary.BigEndian.AppendUint64([]byte("meridian media epoch"), epoch)
	okm, err := hkdf.Expand(sha256.New, secret[:], string(info), 16+saltBytes)
	if err != nil {
		return nil, fmt.Errorf("meshnet: derive media key: %w", err)
	}
	block, err := aes.NewCipher(okm[:16])
	if err != nil {
		return nil, fmt.Errorf("meshnet: media key: %w", err)
	}
	c := new(epochCipher)
	if c.aead, err = cipher.NewGCMWithTagSize(block, directTag); err != nil {
		return nil, fmt.Errorf("meshnet: media key: %w", err)
	}
	copy(c.salt[:], okm[16:])
	return c, nil
}

func (c *epochCipher) nonceFor(number uint64) []byte {
	c.nonce = c.salt
	var n [8]byte
	binary.BigEndian.PutUint64(n[:], number)
	for i := range n {
		c.nonce[saltBytes-8+i] ^= n[i]
	}
	return c.nonce[:]
}

// seal appends the encrypted packet to b.
func (c *epochCipher) seal(b []byte, p directPacket, payload []byte) []byte {
	start := len(b)
	b = appendDirect(b, p)
	return c.aead.Seal(b, c.nonceFor(p.number), payload, b[start:])
}

// open decrypts packet b in place and returns the payload, which is a part of b.
func (c *epochCipher) open(b []byte, p directPacket) ([]byte, error) {
	const n = directHeader
	return c.aead.Open(b[n:n], c.nonceFor(p.number), b[n:], b[:n])
}

// epochCiphers holds the ciphers of the epochs around a packet number. It is not safe for concurrent use.
type epochCiphers struct {
	secret [secretBytes]byte
	slots  [3]*epochCipher // the previous, current and next epoch, by epoch modulo 3
	epochs [3]uint64
}

// at returns the cipher for a packet number, deriving the key of an epoch when it is first needed. It returns nil if number is more
// than one epoch away from highest. No peer sends such a number, and a forged packet must not cause key derivations.
func (c *epochCiphers) at(number, highest uint64) *epochCipher {
	e, base := number>>epochBits, highest>>epochBits
	if e > base+1 || base > e+1 {
		return nil
	}
	i := e % 3
	if c.slots[i] == nil || c.epochs[i] != e {
		ec, err := newEpochCipher(&c.secret, e)
		if err != nil {
			return nil
		}
		c.slots[i], c.epochs[i] = ec, e
	}
	return c.slots[i]
}
