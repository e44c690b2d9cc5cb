package rtpframe

import (
	"encoding/binary"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// stuckAfter is how long after a loss the upper temporal layers may take to recover without a keyframe.
const stuckAfter = 2 * time.Second

// references decides which pictures of a stream can be decoded after losses. It is pure.
//
//	lost                                         left out
//	a picture that no other refers to            nothing else
//	a picture of an upper temporal layer         that layer and those above, until they refer to lower ones only
//	any picture of VP9 in flexible mode          the pictures that list it
//	a picture of the base, or of unknown layer   everything until a keyframe
type references struct {
	mime     string
	broken   uint8    // bit t: a picture of temporal layer t is missing that later ones may refer to
	absent   uint64   // bit n: the picture n before the previous one was not written; in flexible mode
	lossy    bool     // something was lost since the keyframe
	stuck    bool     // pictures are still left out long after the loss
	previous position // of the previous packet
	interval uint64   // between the latest two pictures without a gap, in timestamp units
	lossAt   time.Duration
}

// position is where a packet is in the sequence of pictures.
type position struct {
	timestamp uint64 // ExtTimestamp; 0 if there is no packet
	id, mask  uint16 // picture ID, or frame number of the dependency descriptor; mask is 0 without one
	tl0       uint8  // counts the pictures of the base layer
	hasTL0    bool
	flexible  bool
}

func (r *references) needKeyframe() bool { return r.broken&1 != 0 }

func (r *references) breakAll() { r.broken = 0xff }

// restart notes that a keyframe was written.
func (r *references) restart() { r.broken, r.absent, r.lossy, r.stuck = 0, 0, false, false }

// admit takes the next picture. It returns how many were lost entirely before it, and whether it can be decoded.
func (r *references) admit(pic picture) (lost uint64, decodable bool) {
	before, here := r.previous, r.locate(pic.first)
	if r.previous = here; r.mime != VP8 && r.mime != VP9 {
		r.previous = r.locate(pic.last) // each spatial layer has a frame number
	}
	steps := (here.id - before.id) & here.mask
	r.absent = r.absent<<steps | (1<<steps-1)&^1
	if pic.lost > 0 && before.timestamp != 0 {
		lost = r.crossGap(before, here, pic)
	} else {
		r.interval = here.timestamp - before.timestamp
	}
	if lost > 0 || pic.damaged {
		r.lossy, r.lossAt = true, pic.first.at
	}
	if !pic.damaged && (pic.keyframe || r.canDecode(pic, here)) {
		return lost, true
	}
	r.absent |= 1
	r.stuck = r.stuck || pic.first.at-r.lossAt > stuckAfter
	structure, layer := pic.first.Stream.Structure(), min(pic.first.Temporal, 7)
	discardable := pic.first.Discardable && !pic.keyframe && (structure == nil || structure.Spatials == 1)
	if layer == 0 && !discardable || pic.keyframe {
		r.breakAll()
	} else if !discardable && !here.flexible {
		r.broken |= 1 << layer
	}
	return lost, false
}

// crossGap notes what the missing packets before a picture break, and returns how many whole pictures they were.
func (r *references) crossGap(before, here position, pic picture) (lost uint64) {
	counted := here.mask != 0 && here.mask == before.mask && pic.lost < uint64(here.mask)
	if counted {
		lost = uint64((here.id - before.id - 1) & here.mask)
	} else if r.interval > 0 {
		lost = max((here.timestamp-before.timestamp+r.interval/2)/r.interval, 1) - 1
	}
	tl0 := before.tl0
	if pic.first.Temporal == 0 {
		tl0++
	}
	switch {
	case counted && lost == 0: // padding, or parts of the two pictures
	case counted && here.flexible:
	case here.hasTL0 && before.hasTL0 && here.tl0 == tl0 && pic.lost < 255:
		r.broken |= 0xfe
	default:
		r.breakAll()
	}
	return min(lost, pic.lost, maxWindowPackets)
}

func (r *references) canDecode(pic picture, here position) bool {
	p := pic.first
	switch {
	case r.needKeyframe():
		return false
	case here.flexible:
		return !r.lossy || r.hasListed(pic)
	case r.broken == 0:
		return true
	case p.RiseTo <= p.RiseFrom || r.broken&layersUpTo(p.RiseFrom) != 0:
	case r.mime == VP8: // the picture refers to the base only, which says nothing about the layers between (RFC 7741 §4.2)
		r.broken &^= 1 << p.Temporal
		return true
	default:
		r.broken &^= layersUpTo(p.RiseTo)
	}
	return r.broken&layersUpTo(p.Temporal) == 0
}

func layersUpTo(temporal uint8) uint8 { return 1<<(min(temporal, 7)+1) - 1 }

// hasListed reports whether the pictures that a VP9 picture lists as its references were written (RFC 9628 §4.2).
func (r *references) hasListed(pic picture) bool {
	for _, h := range pic.packets {
		if !h.FrameStart {
			continue
		}
		d, _ := rtpstream.ParseVP9(h.Payload()) // a malformed one is refused with the frame
		for _, back := range d.Diffs[:d.NumDiffs] {
			if back >= 64 || r.absent>>back&1 != 0 {
				return false
			}
		}
	}
	return true
}

func (r *references) locate(h held) position {
	at := position{timestamp: h.ExtTimestamp}
	switch r.mime {
	case VP8:
		d, _ := rtpstream.ParseVP8(h.Payload()) // a malformed one is refused with the frame
		at.id, at.mask, at.tl0, at.hasTL0 = d.PictureID, pictureIDMask(d.HasPictureID, d.LongPictureID), d.TL0, d.HasTL0 && d.HasTID
	case VP9:
		d, _ := rtpstream.ParseVP9(h.Payload()) // the same
		at.id, at.mask, at.tl0, at.hasTL0 = d.PictureID, pictureIDMask(d.HasPictureID, d.LongPictureID), d.TL0, d.HasTL0
		at.flexible = d.Flexible && d.HasPictureID
	default:
		if id := h.Stream.Source().Info.DependencyDescriptor; id != 0 && h.Described {
			if d := h.Extension(id); len(d) >= 3 {
				at.id, at.mask = binary.BigEndian.Uint16(d[1:]), 1<<16-1
			}
		}
	}
	return at
}

func pictureIDMask(present, long bool) uint16 {
	switch {
	case !present:
		return 0
	case long:
		return 1<<15 - 1
	}
	return 1<<7 - 1
}
