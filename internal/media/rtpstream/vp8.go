package rtpstream

import "errors"

// ErrVP8Descriptor reports a VP8 payload that is shorter than its descriptor.
var ErrVP8Descriptor = errors.New("rtpstream: VP8 payload shorter than its descriptor")

// Widths of the counters of a VP8 payload descriptor.
const (
	pictureIDMask = 0x7fff // 15 bits
	keyIndexMask  = 0x1f   // 5 bits
)

// VP8Descriptor is the payload descriptor at the start of every VP8 RTP payload.
//
//	     0 1 2 3 4 5 6 7
//	    +-+-+-+-+-+-+-+-+
//	    |X|R|N|S|R| PID | (REQUIRED)
//	    +-+-+-+-+-+-+-+-+
//	X:  |I|L|T|K|   RSV | (OPTIONAL)
//	    +-+-+-+-+-+-+-+-+
//	I:  |M| PictureID   | (OPTIONAL)
//	    +-+-+-+-+-+-+-+-+
//	M:  |   PictureID   | (OPTIONAL, with M set: 15 bits in two octets)
//	    +-+-+-+-+-+-+-+-+
//	L:  |   TL0PICIDX   | (OPTIONAL)
//	    +-+-+-+-+-+-+-+-+
//	T/K:|TID|Y| KEYIDX  | (OPTIONAL)
//	    +-+-+-+-+-+-+-+-+
//
// RFC 7741 §4.2.
type VP8Descriptor struct {
	Size          int // octets of the descriptor in the payload it was parsed from
	NonReference  bool
	Start         bool  // first octet of a partition
	Partition     uint8 // 0 to 7
	HasPictureID  bool
	LongPictureID bool   // 15 bits wide, else 7
	PictureID     uint16 // counts frames
	HasTL0        bool
	TL0           uint8 // TL0PICIDX: counts frames of the temporal base layer
	HasTID        bool
	TID           uint8 // temporal layer, 0 to 3
	LayerSync     bool  // depends on the temporal base layer only
	HasKeyIndex   bool
	KeyIndex      uint8 // KEYIDX: counts keyframes, 5 bits
}

// ParseVP8 reads the descriptor at the start of a VP8 RTP payload. It returns ErrVP8Descriptor if the payload is too short.
func ParseVP8(b []byte) (d VP8Descriptor, err error) {
	if len(b) == 0 {
		return d, ErrVP8Descriptor
	}
	d.NonReference = b[0]&0x20 != 0
	d.Start = b[0]&0x10 != 0
	d.Partition = b[0] & 0x07
	d.Size = 1
	if b[0]&0x80 == 0 {
		return d, nil
	}
	if len(b) < 2 {
		return d, ErrVP8Descriptor
	}
	x := b[1]
	d.HasPictureID, d.HasTL0 = x&0x80 != 0, x&0x40 != 0
	d.HasTID, d.HasKeyIndex = x&0x20 != 0, x&0x10 != 0
	i := 2
	if d.HasPictureID {
		if i >= len(b) {
			return d, ErrVP8Descriptor
		}
		d.PictureID = uint16(b[i] & 0x7f)
		d.LongPictureID = b[i]&0x80 != 0
		i++
		if d.LongPictureID {
			if i >= len(b) {
				return d, ErrVP8Descriptor
			}
			d.PictureID = d.PictureID<<8 | uint16(b[i])
			i++
		}
	}
	if d.HasTL0 {
		if i >= len(b) {
			return d, ErrVP8Descriptor
		}
		d.TL0 = b[i]
		i++
	}
	if d.HasTID || d.HasKeyIndex {
		if i >= len(b) {
			return d, ErrVP8Descriptor
		}
		if d.HasTID {
			d.TID = b[i] >> 6
			d.LayerSync = b[i]&0x20 != 0
		}
		if d.HasKeyIndex {
			d.KeyIndex = b[i] & keyIndexMask
		}
		i++
	}
	d.Size = i
	return d, nil
}

// Append appends the encoded descriptor to b and returns the extended slice. Size is ignored.
func (d VP8Descriptor) Append(b []byte) []byte {
	first := d.Partition & 0x07
	if d.NonReference {
		first |= 0x20
	}
	if d.Start {
		first |= 0x10
	}
	if !d.HasPictureID && !d.HasTL0 && !d.HasTID && !d.HasKeyIndex {
		return append(b, first)
	}
	var x, last uint8
	if d.HasPictureID {
		x |= 0x80
	}
	if d.HasTL0 {
		x |= 0x40
	}
	if d.HasTID {
		x |= 0x20
		last |= d.TID << 6
		if d.LayerSync {
			last |= 0x20
		}
	}
	if d.HasKeyIndex {
		x |= 0x10
		last |= d.KeyIndex & keyIndexMask
	}
	b = append(b, first|0x80, x)
	switch {
	case d.HasPictureID && d.LongPictureID:
		b = append(b, 0x80|uint8(d.PictureID>>8), uint8(d.PictureID))
	case d.HasPictureID:
		b = append(b, uint8(d.PictureID)&0x7f)
	}
	if d.HasTL0 {
		b = append(b, d.TL0)
	}
	if d.HasTID || d.HasKeyIndex {
		b = append(b, last)
	}
	return b
}

// Keyframe reports whether the payload is the first packet of a keyframe: it starts the first partition, and the P bit of its first
// octet ("inverse key frame flag", RFC 7741 §4.3) is 0. End-to-end encryption leaves this octet readable. d must have been parsed
// from payload.
func (d VP8Descriptor) Keyframe(payload []byte) bool {
	return d.Start && d.Partition == 0 && len(payload) > d.Size && payload[d.Size]&0x01 == 0
}

// MarkVP8 sets the layer fields of a VP8 packet. A malformed payload leaves them unknown.
func (p *Packet) MarkVP8() {
	payload := p.Payload()
	d, err := ParseVP8(payload)
	if err != nil {
		return
	}
	p.vp8 = countersOf(d)
	p.Described, p.Keyframe = true, d.Keyframe(payload)
	p.FrameStart, p.FrameEnd, p.Discardable = d.Start && d.Partition == 0, p.Marker, d.NonReference
	if d.HasTID {
		p.Temporal = d.TID
		if d.LayerSync {
			p.RiseTo = d.TID
		}
	}
}

// vp8Counters holds the counters of a packet's descriptor, and the outgoing descriptor apart from them. It saves parsing the packet
// again for each subscriber.
type vp8Counters struct {
	pid          uint16 // 15 bits after Stream.Write
	tl0, key     uint8
	has          vp8Fields
	receivedSize uint8    // length of the received descriptor; 0 without one
	outgoingSize uint8    // length of the outgoing descriptor, with a picture ID of 15 bits
	outgoing     [6]uint8 // the outgoing descriptor
}

// vp8Fields is the set of counters present.
type vp8Fields uint8

const (
	hasPictureID vp8Fields = 1 << iota
	hasLongPictureID
	hasTL0
	hasKeyIndex
)

func countersOf(d VP8Descriptor) vp8Counters {
	c := vp8Counters{pid: d.PictureID, tl0: d.TL0, key: d.KeyIndex, receivedSize: uint8(d.Size)}
	for i, has := range [...]bool{d.HasPictureID, d.LongPictureID, d.HasTL0, d.HasKeyIndex} {
		if has {
			c.has |= 1 << i
		}
	}
	d.LongPictureID = true
	c.outgoingSize = uint8(len(d.Append(c.outgoing[:0])))
	return c
}

// pictureIDs extends the picture IDs of a stream from 7 to 15 bits.
type pictureIDs struct {
	newest uint16
	known  bool
}

// widen extends a 7-bit picture ID to the 15-bit value nearest to the previous one.
func (x *pictureIDs) widen(c *vp8Counters) {
	if c.has&hasPictureID == 0 {
		return
	}
	if c.has&hasLongPictureID == 0 && x.known {
		diff := int8((uint8(c.pid)-uint8(x.newest))<<1) >> 1 // 7-bit signed difference
		if c.pid = (x.newest + uint16(int16(diff))) & pictureIDMask; diff < 0 {
			return // a late packet
		}
	}
	x.newest, x.known = c.pid, true
}
