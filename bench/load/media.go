package load

import (
	"encoding/binary"
	"math/rand/v2"
	"time"
)

// Parameters of the published media.
const (
	framePeriod   = time.Second / 30
	audioPeriod   = 20 * time.Millisecond
	silencePeriod = 400 * time.Millisecond // between packets of a silent publisher
	packetBytes   = 1100                   // maximum VP8 payload of a packet
	keyframeSize  = 5                      // relative to other frames
	keyframeRest  = 300 * time.Millisecond
	stampBytes    = 16
	descriptorLen = 6
)

// stampMark precedes the time at the end of each payload.
const stampMark = 0x6d65726469616e21

// appendStamp appends the time to a payload.
func appendStamp(b []byte, at time.Duration) []byte {
	b = binary.BigEndian.AppendUint64(b, stampMark)
	return binary.BigEndian.AppendUint64(b, uint64(at))
}

// readStamp returns the time at the end of a payload.
func readStamp(b []byte) (time.Duration, bool) {
	if len(b) < stampBytes {
		return 0, false
	}
	b = b[len(b)-stampBytes:]
	return time.Duration(binary.BigEndian.Uint64(b[8:])), binary.BigEndian.Uint64(b) == stampMark
}

// noise is random data for payloads, which cannot be compressed.
var noise = func() []byte {
	b := make([]byte, packetBytes)
	r := rand.NewChaCha8([32]byte{1})
	_, _ = r.Read(b) // never fails
	return b
}()

// camera produces the frames of a clip for one encoding: VP8 with three temporal layers (RFC 7741).
type camera struct {
	clip       *clip
	frameBytes int // size of an ordinary frame; frames are padded to it at the end, which decoders ignore
	next       int // next frame of the clip
	picture    uint16
	tl0        uint8
	frames     int // since the last keyframe
}

// temporalPattern is the sequence of temporal layers.
var temporalPattern = [...]uint8{0, 2, 1, 2}

// CameraPackets returns the packets per second of an encoding with the given bit rate.
func CameraPackets(bitrate int64) float64 {
	return float64((frameSize(bitrate) + packetBytes - 1) / packetBytes * int(time.Second/framePeriod))
}

// Stream describes the packets of a microphone, or of an encoding of a camera without its keyframes.
type Stream struct {
	Period         time.Duration
	Packets, Bytes int  // in each period, and the payload of each
	Highest        bool // It is no lower encoding.
}

// Streams returns what a speaking publisher sends.
func (s Scenario) Streams() (all []Stream) {
	if s.audio() {
		all = append(all, Stream{audioPeriod, 1, int(float64(s.AudioRate) / 8 * audioPeriod.Seconds()), true})
	}
	for i := 0; s.video() && i < s.Encodings; i++ {
		size := frameSize(s.VideoRate >> (2 * i))
		packets := (size + packetBytes - 1) / packetBytes
		all = append(all, Stream{framePeriod, packets, size/packets + descriptorLen, i == 0})
	}
	return all
}

// frameSize is the size of an ordinary frame in bytes.
func frameSize(bitrate int64) int { return int(float64(bitrate) / 8 * framePeriod.Seconds()) }

// frame calls emit with the payloads of the next frame. Payloads end with the time if they reach beyond the clip's own data, which
// always holds for the last one.
func (c *camera) frame(key bool, at time.Duration, emit func(payload []byte, last bool)) {
	if key {
		c.frames = 0
	}
	tid := temporalPattern[c.frames%len(temporalPattern)]
	c.frames++
	c.picture = (c.picture + 1) & 0x7fff
	if tid == 0 {
		c.tl0++
	}
	data, left := c.clip.frames[0], c.frameBytes
	if key {
		left *= keyframeSize
	} else {
		c.next = c.next%(len(c.clip.frames)-1) + 1
		data = c.clip.frames[c.next]
	}
	left = max(left, len(data)+stampBytes)
	packets := (left + packetBytes - 1) / packetBytes
	size := (left + packets - 1) / packets // equal sizes, like encoders' packetizers
	var buf [packetBytes + descriptorLen]byte
	for i := range packets {
		b := append(buf[:0], 0x80, 0xe0, 0x80|uint8(c.picture>>8), uint8(c.picture), c.tl0, tid<<6)
		if tid == 2 {
			b[0] |= 0x20 // N: no frame depends on it
		}
		if tid > 0 {
			b[5] |= 0x20 // Y: depends only on the base layer; browsers wait for such a frame in each layer
		}
		if i == 0 {
			b[0] |= 0x10 // S: start of a partition
		}
		n := min(size, left)
		left -= n
		own := min(n, len(data))
		b = append(b, data[:own]...)
		data = data[own:]
		if fill := n - own; fill < stampBytes {
			b = append(b, noise[:fill]...)
		} else {
			b = appendStamp(append(b, noise[:fill-stampBytes]...), at)
		}
		emit(b, i == packets-1)
	}
}

// keyframeStart reports whether a VP8 payload is the start of a keyframe.
func keyframeStart(b []byte) bool {
	if len(b) < 1 || b[0]&0x10 == 0 || b[0]&0x07 != 0 {
		return false
	}
	i := 1
	if b[0]&0x80 != 0 {
		if len(b) < 2 {
			return false
		}
		x := b[1]
		i++
		if x&0x80 != 0 {
			if len(b) <= i {
				return false
			}
			if b[i]&0x80 != 0 {
				i++
			}
			i++
		}
		if x&0x40 != 0 {
			i++
		}
		if x&0x30 != 0 {
			i++
		}
	}
	return len(b) > i && b[i]&1 == 0
}

// microphone produces the packets of a voice, 20 ms each.
type microphone struct {
	clip  *clip
	bytes int // packet size
	next  int
}

// speak returns the payload of the next packet. Opus padding gives it the desired length and holds the time (RFC 6716 §3.2.5).
func (m *microphone) speak(buf []byte, at time.Duration) []byte {
	data := m.clip.frames[m.next]
	m.next = (m.next + 1) % len(m.clip.frames)
	padding := min(max(m.bytes-len(data)-2, stampBytes), 254)
	buf = append(buf[:0], data[0]|3, 0x41, uint8(padding)) // code 3: one frame, padded
	buf = append(buf, data[1:]...)
	return appendStamp(append(buf, noise[:padding-stampBytes]...), at)
}

// silence returns the payload sent during silence (DTX): a packet without a frame.
func (m *microphone) silence(buf []byte) []byte { return append(buf[:0], m.clip.frames[0][0]&^3) }
