package nearest

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"iter"
	"slices"
)

// recordBytes is the size of a figure with its key, in messages and in the file. The fields are big-endian, in the order of their declaration.
const recordBytes = 28

// fileHeader begins a file of format 1. Records follow, and then the CRC-32 of all before it.
const fileHeader = "meridian networks 1\n"

func appendRecord(b []byte, k key, f figure) []byte {
	o := binary.BigEndian
	b = o.AppendUint32(o.AppendUint32(o.AppendUint64(b, uint64(k)), f.region), f.at)
	b = append(o.AppendUint16(o.AppendUint16(o.AppendUint16(b, f.rtt), f.spread), f.calls), f.loss, f.step)
	if b = append(o.AppendUint16(b, f.odd), f.oddRun); f.suspect {
		return append(b, 1)
	}
	return append(b, 0)
}

// records ignores an incomplete record at the end.
func records(b []byte) iter.Seq2[key, figure] {
	return func(yield func(key, figure) bool) {
		o := binary.BigEndian
		for r := range slices.Chunk(b[:len(b)-len(b)%recordBytes], recordBytes) {
			f := figure{o.Uint32(r[8:]), o.Uint32(r[12:]), o.Uint16(r[16:]), o.Uint16(r[18:]), o.Uint16(r[20:]), r[22], r[23], o.Uint16(r[24:]), r[26] % jumpCalls, r[27] != 0}
			if !yield(key(o.Uint64(r)), f) {
				return
			}
		}
	}
}

func (t *Table) encode() []byte {
	b := append(make([]byte, 0, len(fileHeader)+t.Len()*recordBytes+crc32.Size), fileHeader...)
	for i := range shards {
		b = t.appendShard(b, i, 0)
	}
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// decode merges a file into the table, and returns the time of its latest call.
func (t *Table) decode(file []byte, now uint32) (latest uint32, err error) {
	end := len(file) - crc32.Size
	switch {
	case !bytes.HasPrefix(file, []byte(fileHeader)):
		return 0, errors.New("it is damaged, or of a newer release")
	case end < len(fileHeader) || crc32.ChecksumIEEE(file[:end]) != binary.BigEndian.Uint32(file[end:]):
		return 0, errors.New("it is damaged")
	}
	for k, f := range records(file[len(fileHeader):end]) {
		if t.merge(k, f, now) {
			latest = max(latest, f.at)
		}
	}
	return latest, nil
}
