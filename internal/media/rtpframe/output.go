package rtpframe

import "time"

// Sink takes the frames of an Assembler. A frame that it refuses counts as lost.
type Sink interface {
	// Begin precedes the first frame, which has that time. It is repeated until it succeeds.
	Begin(at time.Duration, h Header) (ok bool)
	// Write takes a frame, and keeps no reference to its data.
	Write(Frame) (ok bool)
}

// Header is what the first keyframe of video tells. It is empty for audio.
type Header struct {
	CodecPrivate  []byte // the configuration record of AV1, H.264 and H.265
	Width, Height uint32
}

// Frame is a picture or a packet of audio: a VP9 picture of several layers is a superframe, an AV1 picture is a temporal unit without
// delimiter whose OBUs have sizes, and each NAL unit of H.264 and H.265 follows its length in four bytes.
type Frame struct {
	At       time.Duration // of display, since the start, in whole milliseconds
	Keyframe bool          // always set for audio
	Data     []byte
}

// Units returns the NAL units or OBUs of a frame from an Assembler. A frame of another codec is one unit.
func Units(mime string, frame []byte) (units [][]byte) {
	next := NextUnit
	switch mime {
	case H264, H265:
	case AV1:
		next = nextOBU
	default:
		return [][]byte{frame}
	}
	for unit, rest := next(frame); unit != nil; unit, rest = next(rest) {
		units = append(units, unit[:len(unit):len(unit)])
	}
	return units
}

// output passes frames to a Sink, and keeps their times ascending, except those of B-frames.
type output struct {
	sink   Sink
	header Header
	begin  time.Duration // when the Assembler was made; no frame is earlier
	begun  bool
	stats  Stats
}

// write writes a frame at least a millisecond after the previous one. It refuses a frame that this would move too far beyond its arrival:
// the publisher sends more than a thousand a second.
func (o *output) write(f Frame, arrival time.Duration) bool {
	f.At = max(f.At, o.begin).Round(time.Millisecond)
	if o.begun {
		f.At = max(f.At, o.stats.End+time.Millisecond)
	}
	if f.At > max(arrival, o.begin)+maxSkew+maxSkew/10 {
		return false
	}
	o.begun = o.begun || o.sink.Begin(f.At, o.header)
	return o.begun && o.put(f)
}

// put writes a frame at its time, after the first.
func (o *output) put(f Frame) bool {
	if f.At = f.At.Round(time.Millisecond); !o.sink.Write(f) {
		return false
	}
	o.stats.Frames++
	o.stats.End = max(o.stats.End, f.At)
	return true
}
