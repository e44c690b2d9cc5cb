package wire

import (
	"encoding/binary"
	"time"
)

// Report says what has arrived on all lanes of a link so far. Counters and clock start at any value and wrap, so
// only differences count. The clocks of the two nodes are never compared, only the change of their difference.
type Report struct {
	Clock   uint32 // receiver's monotonic clock when the report was made, µs
	Seq     uint32 // link sequence number of the newest packet that arrived without repair
	Age     uint32 // how long before Clock that packet arrived, µs
	Bytes   uint32 // of all datagrams
	Packets uint32 // packets that arrived without repair
}

const reportBytes = 20

// MaxReportAge is the upper bound of Report.Age.
const MaxReportAge = time.Minute

// AppendReport appends a report frame.
//
//	 0                   1                   2                   3
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|Ver| Type  |L|0|           Length              |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|                 receiver's clock, µs, modulo 2³²              |
//	|                newest link sequence number (32)               |
//	|              µs since that came, below 60,000,000             |
//	|           bytes of datagrams received, modulo 2³²             |
//	|       packets received other than by repair, modulo 2³²       |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//
// A padding frame shows the capacity of a path where media does not fill it. Its octets have no meaning.
//
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|Ver| Type  |L|0|         [Length]              | any octets …
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
func AppendReport(b []byte, r Report) []byte {
	b = AppendHead(b, TypeReport, reportBytes, false)
	for _, v := range [...]uint32{r.Clock, r.Seq, r.Age, r.Bytes, r.Packets} {
		b = binary.BigEndian.AppendUint32(b, v)
	}
	return b
}

// ParseReport reads the body of a report frame.
func ParseReport(body []byte) (r Report, err error) {
	if len(body) != reportBytes {
		return r, ErrLength
	}
	for i, v := range [...]*uint32{&r.Clock, &r.Seq, &r.Age, &r.Bytes, &r.Packets} {
		*v = binary.BigEndian.Uint32(body[4*i:])
	}
	if r.Age >= uint32(MaxReportAge/time.Microsecond) {
		return r, ErrField
	}
	return r, nil
}
