package storage

import (
	"bytes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"slices"
)

// An encrypted file:
//
//	file     header │ block │ block │ … │ last block, shorter │ trailer
//	header   magic (16) │ ID of the key (16) │ random salt (32)
//	block    record │ record │ … │ at most 24 zeros                          64 KiB
//	record   length (2) │ offset in the content (6) │ ciphertext │ tag (16)    big endian
//	trailer  HMAC-SHA256 of the header and the length before the trailer (16)
//
// Each Write becomes records at once, so nothing waits for a chunk to fill. No record crosses a block, so a reader can begin at any
// block. The cipher is AES-256-GCM, with a key derived by HKDF-SHA256 from the operator's key and the header. A record's nonce is its
// position in the file, and its first 8 bytes are additional data. No position is written twice, and no file is continued after a
// restart, so no nonce repeats; a record that is moved fails its tag. A growing file has no trailer. A whole file has one of two, made
// with different keys: "closed" follows the last record, "cut" may follow a torn one.
const (
	magic        = "\x89MeridianSeal1\r\n"
	idBytes      = 16
	headerBytes  = 64
	blockBytes   = 64 << 10
	trailerBytes = 16

	recordHeadBytes = 8
	recordOverhead  = recordHeadBytes + 16
	offsetBits      = 48
)

// isSealed reports whether a file's first bytes are the header of an encrypted file.
func isSealed(head []byte) bool {
	return len(head) == headerBytes && bytes.HasPrefix(head, []byte(magic))
}

// trailerSize is the size of the trailer that a file with these first bytes has once it is whole.
func trailerSize(head []byte) int64 {
	if isSealed(head) {
		return trailerBytes
	}
	return 0
}

// sealer encrypts one file.
type sealer struct {
	keys            keys
	header          []byte
	aead            cipher.AEAD
	stored, content int64 // bytes so far; stored includes the header
	nonce           [12]byte
	head            [recordHeadBytes]byte
}

func newSealer(k keys) *sealer {
	salt := make([]byte, headerBytes-len(magic)-idBytes)
	_, _ = rand.Read(salt) // never fails
	header := slices.Concat([]byte(magic), k.id, salt)
	return &sealer{keys: k, header: header, aead: k.aead(header), stored: headerBytes}
}

// appendRecords appends what is stored for p.
func (s *sealer) appendRecords(b, p []byte) []byte {
	for len(p) > 0 {
		room := int(blockBytes - (s.stored-headerBytes)%blockBytes)
		if room <= recordOverhead {
			b = append(b, make([]byte, room)...)
			s.stored += int64(room)
			continue
		}
		n := min(len(p), room-recordOverhead)
		binary.BigEndian.PutUint64(s.head[:], uint64(n)<<offsetBits|uint64(s.content))
		binary.BigEndian.PutUint64(s.nonce[4:], uint64(s.stored))
		b = s.aead.Seal(append(b, s.head[:]...), s.nonce[:], p[:n], s.head[:])
		s.stored += int64(n + recordOverhead)
		s.content += int64(n)
		p = p[n:]
	}
	return b
}

func (s *sealer) trailer() []byte { return s.keys.closedTrailer(s.header, s.stored) }

// sealingReader reads the encrypted form of a whole file.
type sealingReader struct {
	from            io.Reader
	sealer          *sealer
	content, buffer []byte
	ready           []byte
	err             error
}

func newSealingReader(k keys, from io.Reader) *sealingReader {
	s := newSealer(k)
	return &sealingReader{from: from, sealer: s, content: make([]byte, blockBytes-recordOverhead), ready: s.header}
}

func (r *sealingReader) Read(p []byte) (int, error) {
	for len(r.ready) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		n := 0
		for n < len(r.content) && r.err == nil { // not io.ReadFull, which hides whose io.ErrUnexpectedEOF it returns
			var more int
			more, r.err = r.from.Read(r.content[n:])
			n += more
		}
		r.buffer = r.sealer.appendRecords(r.buffer[:0], r.content[:n])
		if errors.Is(r.err, io.EOF) {
			r.buffer = append(r.buffer, r.sealer.trailer()...)
		}
		r.ready = r.buffer
	}
	n := copy(p, r.ready)
	r.ready = r.ready[n:]
	return n, nil
}
