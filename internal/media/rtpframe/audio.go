package rtpframe

import (
	"encoding/binary"
	"iter"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Static payload types (RFC 3551 §6).
const (
	payloadTypePCMU  = 0
	payloadTypePCMA  = 8
	firstDynamicType = 35 // WebRTC also uses the unassigned ones below 96
)

// audio writes each packet of an audio source as a frame. Silences, mutes and packets that stay lost are gaps in time.
type audio struct {
	window
	timing   timing
	out      *output
	mime     string
	red      uint8  // payload type of redundant audio, or 0
	previous uint64 // ExtTimestamp of the previous frame; 0 before the first
}

func newAudio(c Config, codec codec, sub *rtpstream.Subscription, out *output) *audio {
	sub.SetDemand(rtpstream.Everything(1))
	return &audio{
		out: out, mime: codec.mime, red: c.Source.Info.RED,
		timing: timing{stream: c.Source.Stream(0), clock: c.Clock, rate: int64(codec.rate), stats: &out.stats},
	}
}

func (a *audio) add(h held) {
	if len(h.Payload()) > 0 {
		a.timing.note(h)
	}
	a.insert(h)
}

func (a *audio) drain(_, giveUp time.Duration) {
	for len(a.packets) > 0 {
		h := a.packets[0]
		if a.next != 0 && h.ExtSeq > a.next && !a.fillGap(h, h.at <= giveUp || len(a.packets) > maxWindowPackets) {
			return
		}
		switch data, payloadType := a.primary(h); {
		case len(h.Payload()) == 0: // padding
		case len(data) == 0 || !a.accepts(payloadType) || !a.write(data, h.ExtTimestamp, h.at):
			a.out.stats.Malformed++
			a.out.stats.Missing++
		}
		a.remove(1)
	}
}

// fillGap writes the frames before h from its redundancy. Unless the gap is final, it does so only if none stays missing.
func (a *audio) fillGap(h held, final bool) bool {
	lost, copies := h.lostAfter(a.next), uint64(0)
	for range a.redundant(h) {
		copies++
	}
	if copies < lost && !final {
		return false
	}
	for timestamp, data := range a.redundant(h) {
		if a.write(data, timestamp, h.at) && lost > 0 {
			a.out.stats.Recovered++
			lost--
		}
	}
	a.out.stats.Missing += lost
	return true
}

func (a *audio) write(data []byte, timestamp uint64, arrival time.Duration) bool {
	a.previous = timestamp
	return a.out.write(Frame{At: a.timing.stamp(timestamp, arrival), Keyframe: true, Data: data}, arrival)
}

// accepts reports whether a payload type can be the source's codec. A publisher may send any codec that was negotiated.
func (a *audio) accepts(payloadType uint8) bool {
	switch a.mime {
	case PCMU:
		return payloadType == payloadTypePCMU
	case PCMA:
		return payloadType == payloadTypePCMA
	}
	return payloadType >= firstDynamicType
}

func (a *audio) isRED(h held) bool { return a.red != 0 && h.PayloadType == a.red }

// primary returns the newest frame of a packet, which is empty if the packet is malformed.
func (a *audio) primary(h held) (data []byte, payloadType uint8) {
	if !a.isRED(h) {
		return h.Payload(), h.PayloadType
	}
	data, payloadType, _ = rtpstream.ParseRED(h.Payload())
	return data, payloadType
}

// redundant returns the timestamps and data of the older frames in a packet that follow the previous frame (RFC 2198 §3; drawn at
// rtpstream.ParseRED).
func (a *audio) redundant(h held) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		primary, payloadType := a.primary(h)
		if !a.isRED(h) || len(primary) == 0 || !a.accepts(payloadType) || a.previous == 0 {
			return
		}
		payload, heads := h.Payload(), 0
		for payload[heads]&0x80 != 0 { // ParseRED has checked all lengths
			heads += 4
		}
		blocks := payload[heads+1:]
		for i := 0; i < heads; i += 4 {
			head := binary.BigEndian.Uint32(payload[i:])
			age, size := uint64(head>>10&(1<<14-1)), head&(1<<10-1)
			if age > 0 && size > 0 && h.ExtTimestamp-age > a.previous && !yield(h.ExtTimestamp-age, blocks[:size]) {
				return
			}
			blocks = blocks[size:]
		}
	}
}
