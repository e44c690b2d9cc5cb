package track

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// A script is packets, each after these bytes:
//
//	flags │ step of the sequence number: int8 │ step of the timestamp: int8 │ length of the payload
const (
	scriptMarker = 1 << iota
	scriptEncoding
	scriptPast
	scriptWithheld
	scriptRED
	scriptDescriptor // the first bytes of the payload are also the dependency descriptor
	scriptReport     // and a sender report
	scriptPause
)

func appendScript(b []byte, flags byte, payloads [][]byte) []byte {
	for i, p := range payloads {
		head := []byte{flags, 1, 0, byte(len(p))}
		if i == 0 {
			head[2] = 10
		}
		if i == len(payloads)-1 {
			head[0] |= scriptMarker
		}
		b = append(append(b, head...), p...)
	}
	return b
}

func (p *publisher) runScript(script []byte) {
	var x packet
	for len(script) >= 4 {
		flags, n := script[0], min(int(script[3]), len(script)-4)
		x.seq, x.timestamp = x.seq+uint16(int8(script[1])), x.timestamp+300*uint32(int8(script[2]))<<(flags>>7*12)
		x.payload, script = script[4:4+n], script[4+n:]
		x.marker, x.past, x.withheld = flags&scriptMarker != 0, flags&scriptPast != 0, flags&scriptWithheld
		x.encoding, x.payloadType, x.descriptor = flags&scriptEncoding/scriptEncoding%uint8(p.Info.Encodings), opusType, nil
		if flags&scriptRED != 0 {
			x.payloadType = redType
		}
		if flags&scriptDescriptor != 0 {
			x.descriptor = x.payload[:min(n, 16)]
		}
		if flags&scriptReport != 0 && n >= 12 {
			p.Stream(x.encoding).SetClock(rtpstream.SenderClock{NTP: binary.BigEndian.Uint64(x.payload), RTPTimestamp: binary.BigEndian.Uint32(x.payload[8:])})
		}
		p.receive(x)
		p.rig.runUntil(p.rig.now() + ms + time.Duration(flags>>7)*400*ms)
	}
}

// FuzzRecorder checks that any packets make a file that can be read, begins with a keyframe, and is not longer than the recording.
func FuzzRecorder(f *testing.F) {
	for i, c := range codecs {
		switch c.mime {
		case Opus:
			f.Add(uint8(i), false, []byte("\x00\x01\x03\x02\x78a"+"\x10\x02\x06\x09\xef\x0f\x00\x02\x6f\x78b\x78c"))
		case VP8:
			key, delta := append([]byte{0x90, 0xe0, 1, 1, 0}, shot{key: true}.marshal()...), []byte{0x90, 0xe0, 2, 1, 0x60, 1, 2}
			f.Add(uint8(i), false, appendScript(appendScript(appendScript(nil, 0, [][]byte{key}), scriptPause, [][]byte{delta}), scriptEncoding, [][]byte{key}))
		}
		for _, name := range clipNames {
			if info, clip := readClip(f, name); info.Codec == c.mime {
				packetize := packetizer(c.mime, 120)
				script := appendScript(appendScript(nil, 0, packetize(clip[0].Data[:min(len(clip[0].Data), 1000)])), scriptReport, packetize(clip[1].Data))
				f.Add(uint8(i), false, script)
				f.Add(uint8(i), true, script)
			}
		}
	}
	f.Fuzz(func(t *testing.T, codec uint8, encrypted bool, script []byte) {
		simulate(t, func(r *rig) {
			c, encodings := codecs[int(codec)%len(codecs)], 2
			if c.audio() {
				encodings = 1
			}
			p := r.publish(c.mime, encodings)
			k := r.record(Config{Source: p.Source, Encrypted: encrypted && c.mime != AV1})
			p.runScript(script)
			if frames := k.finish(); len(frames) > 0 {
				require.True(t, frames[0].Keyframe)
				require.Less(t, frames[len(frames)-1].At, r.now()+maxSkew+200*ms)
				require.EqualValues(t, len(frames), k.Stats().Frames)
			}
		})
	})
}
