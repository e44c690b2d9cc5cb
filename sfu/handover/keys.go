package handover

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
)

// RecordKeyBytes is the size of the key block of AES-128-GCM: two keys, and the fixed parts of two nonces.
const RecordKeyBytes = 2 * (keyBytes + saltBytes)

const (
	keyBytes    = 16
	saltBytes   = 4
	headerBytes = 13 // | type | version: 2 | epoch: 2 | number: 6 | length: 2 |
	nonceBytes  = 8  // the part of the nonce that a record has
	tagBytes    = 16

	// Each node numbers its records in a range of its own, above those of earlier ones. The client then takes theirs for replays.
	numberBits = 36
	maxMoves   = 1<<(48-numberBits) - 1
)

// Keys are those of a DTLS session whose server is the node.
type Keys struct {
	Profile srtp.Profile
	SRTP    []byte // the client's master key, the server's, the client's salt, the server's (RFC 5764 §4.2)
	Records []byte // the key block (RFC 5246 §6.3); empty for a session that cannot be handed over
	Moves   uint32 // how often the session has moved
}

// CanMove reports whether the session can be handed over.
func (k Keys) CanMove() bool { return k.check() == nil && k.Moves < maxMoves }

func (k Keys) check() error {
	known := k.Profile == srtp.AES128GCM || k.Profile == srtp.AES128CM
	if !known || len(k.SRTP) != 2*(srtp.KeyBytes+k.Profile.SaltBytes()) || len(k.Records) != RecordKeyBytes || k.Moves > maxMoves {
		return errors.New("handover: unusable keys")
	}
	return nil
}

// recordCipher protects the records of one direction.
type recordCipher struct {
	aead cipher.AEAD
	salt []byte
}

// session has the ciphers of the records that a DTLS client sends, and of those that its server sends.
type session struct{ client, server recordCipher }

// newSession takes a key block of RecordKeyBytes.
func newSession(block []byte) *session {
	side := func(i int) recordCipher {
		c, _ := aes.NewCipher(block[i*keyBytes:][:keyBytes]) // both fail for other sizes only
		aead, _ := cipher.NewGCM(c)
		return recordCipher{aead, block[2*keyBytes+i*saltBytes:][:saltBytes]}
	}
	return &session{side(0), side(1)}
}

// parameters returns the nonce and the additional data of a record.
func (c recordCipher) parameters(record []byte) (nonce, additional []byte) {
	b := make([]byte, 0, saltBytes+nonceBytes+headerBytes)
	b = append(append(b, c.salt...), record[headerBytes:][:nonceBytes]...)
	b = append(append(b, record[3:11]...), record[:3]...)
	b = binary.BigEndian.AppendUint16(b, uint16(len(record)-headerBytes-nonceBytes-tagBytes)) // #nosec G115 -- from a length of 16 bits
	return b[:saltBytes+nonceBytes], b[saltBytes+nonceBytes:]
}

// Types of records (RFC 5246 §6.2.1).
const (
	typeChangeCipher = 20
	typeAlert        = 21
	typeHandshake    = 22
	typeData         = 23
)

// convert encrypts the records of a packet under another key, in place, and adds offset to their numbers. It returns false unless all are
// authentic alerts or data.
func convert(packet []byte, from, to recordCipher, offset uint64) bool {
	for len(packet) > 0 {
		if len(packet) < headerBytes {
			return false
		}
		size := headerBytes + int(binary.BigEndian.Uint16(packet[11:]))
		if packet[0] != typeAlert && packet[0] != typeData || size > len(packet) || size < headerBytes+nonceBytes+tagBytes {
			return false
		}
		record := packet[:size]
		packet = packet[size:]
		body, number := record[headerBytes+nonceBytes:], binary.BigEndian.Uint64(record[3:])
		if number>>48 != 1 || offset != 0 && number&(1<<48-1) >= 1<<numberBits { // the only epoch with keys; this node's range
			return false
		}
		nonce, additional := from.parameters(record)
		plain, err := from.aead.Open(body[:0], nonce, body, additional)
		if err != nil {
			return false
		}
		binary.BigEndian.PutUint64(record[3:], number+offset)
		binary.BigEndian.PutUint64(record[headerBytes:], number+offset)
		nonce, additional = to.parameters(record)
		to.aead.Seal(plain[:0], nonce, plain, additional)
	}
	return true
}
