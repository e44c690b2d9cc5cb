package denylist

import (
	"encoding/binary"
	"maps"
	"slices"
)

// An empty shard is the empty string. Any other has its entries in the order of their keys:
//
//	shard:  format (1 byte) | partial (1 byte) | entry...
//	entry:  key (8 bytes) | version (uvarint) | erased (uvarint) | 2 * marks + opaque (uvarint) | mark (4 bytes)...
const (
	format      = 1
	headerBytes = 2
)

// Encode returns the data of the shard's record. Equal shards have equal data.
func (s *Shard) Encode() string {
	if len(s.Entries) == 0 && !s.Partial {
		return ""
	}
	b := []byte{format, 0}
	if s.Partial {
		b[1] = 1
	}
	for _, k := range slices.Sorted(maps.Keys(s.Entries)) {
		b = s.Entries[k].append(b, k)
	}
	return string(b)
}

func (e Entry) append(b []byte, k Key) []byte {
	count := 2 * uint64(len(e.Marks))
	if e.Opaque {
		count++
	}
	b = binary.BigEndian.AppendUint64(b, uint64(k))
	for _, n := range []uint64{uint64(e.Version), uint64(e.Erased), count} {
		b = binary.AppendUvarint(b, n)
	}
	for _, m := range e.Marks {
		b = binary.BigEndian.AppendUint32(b, uint32(m))
	}
	return b
}

func (e Entry) size() int { return len(e.append(make([]byte, 0, 64), 0)) }

// Decode returns the shard in a record. One that is damaged or of a later format is partial.
func Decode(data string) *Shard {
	s := &Shard{Entries: map[Key]Entry{}, Partial: data != ""}
	if len(data) < headerBytes || data[0] != format {
		return s
	}
	b := []byte(data[headerBytes:])
	for len(b) >= 8 {
		k := Key(binary.BigEndian.Uint64(b))
		b = b[8:]
		var fields [3]uint64
		for i := range fields {
			value, n := binary.Uvarint(b)
			if n <= 0 {
				return s
			}
			fields[i], b = value, b[n:]
		}
		e, marks := Entry{Version: int64(fields[0]), Erased: int64(fields[1]), Opaque: fields[2]%2 == 1}, fields[2]/2
		if marks > uint64(len(b)/4) {
			return s
		}
		for range marks {
			e.Marks, b = append(e.Marks, Mark(binary.BigEndian.Uint32(b))), b[4:]
		}
		s.Entries[k] = e
	}
	s.Partial = data[1] != 0 || len(b) > 0
	return s
}
