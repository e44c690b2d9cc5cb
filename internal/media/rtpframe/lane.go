package rtpframe

import (
	"slices"
	"time"
)

// lane finds the pictures in the packets of one encoding.
type lane struct {
	window
	timing      timing
	references  references
	order       order       // stays empty unless the codec has NAL units: the others hide their reordering in the frames
	units       *unitSyntax // nil unless the codec has NAL units
	heard       bool        // media has arrived
	rank        int         // higher is better; 0 if the encoding does not flow
	payloadType uint8       // of the latest keyframe
	lost        uint64      // packets missing before the padding that was removed since the previous picture
}

// picture is the packets with one timestamp, at the front of a window.
type picture struct {
	packets     []held // there may be padding between them
	first, last held
	lost        uint64 // packets missing before the first
	damaged     bool   // packets of it are missing
	keyframe    bool   // by the packets' marks
}

func newLane(c codec, t timing) *lane {
	l := &lane{timing: t, units: unitSyntaxOf(c.mime), references: references{mime: c.mime}}
	l.references.breakAll()
	return l
}

// outranks reports whether the lane flows and is better than another, which may be nil.
func (l *lane) outranks(other *lane) bool {
	return l.rank > 0 && (other == nil || l.rank > other.rank)
}

// addReplay adds the packets since the stream's newest keyframe, if packets arrive and none of them begins a keyframe.
func (l *lane) addReplay() {
	if len(l.packets) == 0 || l.keyframeIndex() >= 0 {
		return
	}
	live := l.packets[len(l.packets)-1]
	l.next = 0
	for _, p := range l.timing.stream.Replay(live.Arrival, MaxFrameBytes, nil) {
		l.insert(held{p, live.at + min(p.Arrival-live.Arrival, 0)})
	}
}

// keyframeIndex returns where the first keyframe in the window begins, or −1.
func (l *lane) keyframeIndex() int {
	i := slices.IndexFunc(l.packets, func(h held) bool { return h.Keyframe })
	for i > 0 && l.units != nil && l.packets[i-1].Timestamp == l.packets[i].Timestamp && l.packets[i-1].ExtSeq+1 == l.packets[i].ExtSeq {
		i-- // NAL units before the parameter sets
	}
	return i
}

// seekKeyframe removes pictures until the first is a whole keyframe.
func (l *lane) seekKeyframe(giveUp time.Duration) (picture, bool) {
	for {
		pic, ok := l.scan(giveUp)
		if !ok || pic.keyframe && !pic.damaged {
			return pic, ok
		}
		l.consume(pic)
	}
}

// scan returns the first picture once it has ended, and the packets missing in it and before it have come or were given up. A
// picture ends with a marker, or before another timestamp: the packet with the marker may be of a layer that is withheld.
func (l *lane) scan(giveUp time.Duration) (pic picture, ok bool) {
	var resume uint64 // packets before this one are of no use
	if l.references.needKeyframe() {
		if i := l.keyframeIndex(); i >= 0 {
			resume = l.packets[i].ExtSeq
		}
	}
	next, hasSlice := l.next, false
	for i := 0; i < len(l.packets); i++ {
		h := l.packets[i]
		lost := h.lostAfter(next)
		if lost > 0 && h.at > giveUp && h.ExtSeq > resume {
			return pic, false
		}
		next = h.ExtSeq + 1
		payload := h.Payload()
		switch {
		case i > 0:
			pic.damaged = pic.damaged || lost > 0
		case len(payload) == 0:
			l.lost += lost
			l.remove(1)
			i--
		default:
			pic.first, pic.lost = h, l.lost+lost
			pic.damaged = h.Described && !h.FrameStart || !h.Described && pic.lost > 0 && !h.Keyframe && h.ExtSeq != resume
		}
		if len(payload) == 0 {
			continue
		}
		if (hasSlice || pic.damaged) && i > 0 && h.Timestamp != pic.last.Timestamp {
			return pic, true
		}
		pic.packets, pic.last, pic.keyframe = l.packets[:i+1], h, pic.keyframe || h.Keyframe
		hasSlice = hasSlice || l.units == nil || l.units.hasSlice(payload) // parameter sets belong to the next picture
		if hasSlice && h.Marker {
			return pic, true
		}
	}
	return pic, false
}

// stamp returns the time of a picture. One from the past came in a burst, so the mapping cannot start from its arrival.
func (l *lane) stamp(pic picture) time.Duration {
	timestamp := pic.last.ExtTimestamp
	if at, ok := l.bFrame(pic); ok {
		return at
	}
	if pic.first.Past && !l.timing.begun {
		return max(pic.first.at-maxSkew, l.order.earliest(timestamp))
	}
	return max(l.timing.stamp(timestamp, pic.first.at), l.order.earliest(timestamp))
}

// bFrame returns the time of a picture if it is shown before one that was written.
func (l *lane) bFrame(pic picture) (at time.Duration, ok bool) {
	at, ok = l.order.between(pic.last.ExtTimestamp)
	return at, ok && !pic.keyframe
}

func (l *lane) consume(pic picture) {
	l.remove(len(pic.packets))
	l.lost = 0
}

// reset releases all packets. The encoding continues with a keyframe.
func (l *lane) reset() {
	l.release()
	l.lost, l.order = 0, order{}
	l.references = references{mime: l.references.mime}
	l.references.breakAll()
}
