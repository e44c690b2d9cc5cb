package revocation

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// A record, in the file and between nodes:
//
//	+------------------------------------------+-----------------------------+
//	| SHA-256 of room and identity, 16 octets  | Unix time, 8 octets, signed |
//	+------------------------------------------+-----------------------------+
//
// Tokens whose validity began before the time are revoked. Numbers are big-endian. In any project but the default one, the project's tag replaces
// the last 6 octets of the hash.
const recordBytes = 24

// key stands for a participant of a room.
type key [16]byte

// tag stands for a project besides the default one: tagPrefix, and 4 octets of the SHA-256 of its ID.
type tag [6]byte

// tagPrefix tells tags from the ends of hashes. One in 65,536 of those has it too, and counts for no project.
const tagPrefix = "\xfd\xd0"

func tagOf(p mesh.Project) tag {
	sum := sha256.Sum256([]byte(p))
	return tag(append([]byte(tagPrefix), sum[:]...))
}

func (k key) tag() (t tag, ok bool) {
	t = tag(k[len(k)-len(t):])
	return t, string(t[:len(tagPrefix)]) == tagPrefix
}

// record is a revocation.
type record struct {
	key    key
	before int64 // seconds since 1970
}

var errRecords = errors.New("revocation: the list does not consist of whole records")

func keyOf(room mesh.RoomName, who mesh.Identity) key {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(room)+len(who)), uint32(len(room))) // #nosec G115 -- names are short
	sum := sha256.Sum256(append(append(b, room...), who...))
	k := key(sum[:16])
	if p := room.Project(); p != mesh.DefaultProject {
		t := tagOf(p)
		copy(k[len(k)-len(t):], t[:])
	}
	return k
}

func (r record) expired(now time.Time) bool { return now.Sub(time.Unix(r.before, 0)) > Kept }

func appendRecord(b []byte, r record) []byte {
	return binary.BigEndian.AppendUint64(append(b, r.key[:]...), uint64(r.before)) // #nosec G115 -- the same bits
}

func appendRecords(b []byte, list []record) []byte {
	for _, r := range list {
		b = appendRecord(b, r)
	}
	return b
}

// parseRecords decodes a list of records.
func parseRecords(b []byte) ([]record, error) {
	if len(b)%recordBytes != 0 {
		return nil, errRecords
	}
	list := make([]record, 0, len(b)/recordBytes)
	for ; len(b) > 0; b = b[recordBytes:] {
		list = append(list, record{key(b[:16]), int64(binary.BigEndian.Uint64(b[16:24]))}) // #nosec G115 -- the same bits
	}
	return list, nil
}

// groups is the number of parts into which lists are divided for comparison, by the first byte of the key.
const groups = 256

// digest is added to the digest of a record's group when the record is added or removed. The order does not matter.
func (r record) digest() uint64 {
	h := fnv.New64a()
	_, _ = h.Write(appendRecord(make([]byte, 0, recordBytes), r)) // never fails
	return h.Sum64()
}
