package track

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	pion "github.com/pion/rtp/codecs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpframe"
)

// clipNames are files that ffmpeg made: see testdata/make.sh.
var clipNames = []string{"vp9.webm", "av1.webm", "h264.mkv", "h265.mkv"}

func readClip(t testing.TB, name string) (Info, []Frame) {
	b, err := os.ReadFile(filepath.Join("testdata", name))
	require.NoError(t, err)
	return readFile(t, b)
}

func annexB(frame []byte) (b []byte) {
	for unit, rest := rtpframe.NextUnit(frame); unit != nil; unit, rest = rtpframe.NextUnit(rest) {
		b = append(append(b, startCode...), unit...)
	}
	return b
}

// packetizer returns Pion's packetizer for a codec.
func packetizer(mime string, mtu uint16) func(frame []byte) [][]byte {
	var p interface{ Payload(uint16, []byte) [][]byte }
	switch mime {
	case VP9:
		p = &pion.VP9Payloader{InitialPictureIDFn: func() uint16 { return 32760 }}
	case AV1:
		return func(frame []byte) [][]byte {
			return new(pion.AV1Payloader).Payload(mtu, append([]byte{obuTemporalDelimiter<<3 | obuHasSize, 0}, frame...))
		}
	case H264:
		p = new(pion.H264Payloader)
	case H265:
		p = new(pion.H265Payloader)
	}
	return func(frame []byte) [][]byte {
		if mime != VP9 {
			frame = annexB(frame)
		}
		return p.Payload(mtu, frame)
	}
}

// play records a clip from its packets.
func (r *rig) play(c Config, mime string, clip []Frame, mtu uint16, delay func(packet) time.Duration) *take {
	p, packetize := r.publish(mime, 1), packetizer(mime, mtu)
	c.Source, p.delay = p.Source, delay
	k := r.record(c)
	for i, f := range clip {
		p.sendPicture(packet{timestamp: uint32(3000 * i), frame: i}, packetize(f.Data))
		r.runUntil(r.now() + frameInterval)
	}
	r.runUntil(r.now() + 2*time.Second)
	return k
}

func untimed(frames []Frame) (out []Frame) {
	for _, f := range frames {
		out = append(out, Frame{Keyframe: f.Keyframe, Data: f.Data})
	}
	return out
}

func TestFramesAndHeadersAreThoseOfFFmpeg(t *testing.T) {
	for _, name := range clipNames {
		t.Run(name, func(t *testing.T) {
			want, clip := readClip(t, name)
			require.Len(t, clip, 12)
			for _, mtu := range []uint16{60, 1200} {
				simulate(t, func(r *rig) {
					k := r.play(Config{}, want.Codec, clip, mtu, lossy(.1, 100*ms, 5))
					assert.Equal(t, untimed(clip), untimed(k.finish()))
					info, _ := readFile(t, k.file.Bytes())
					assert.Equal(t, Info{Codec: want.Codec, CodecPrivate: want.CodecPrivate, Width: 100, Height: 58}, info)
					assert.Equal(t, filepath.Ext(name), k.info.Ext)
				})
			}
		})
	}
}

func TestLossBreaksEveryCodecUntilTheKeyframe(t *testing.T) {
	for _, name := range clipNames {
		t.Run(name, func(t *testing.T) {
			info, clip := readClip(t, name)
			for _, mtu := range []uint16{45, 1200} { // the start of a picture is lost, or all of it
				simulate(t, func(r *rig) {
					k := r.play(Config{}, info.Codec, clip, mtu, losing(2, 0))
					assert.Equal(t, untimed(slices.Concat(clip[:2], clip[6:])), untimed(k.finish()))
					assert.InDelta(t, 4, k.Stats().Missing, 1)
				})
			}
		})
	}
}

func TestParameterSetsAsAPictureOfTheirOwn(t *testing.T) {
	_, clip := readClip(t, "h264.mkv")
	simulate(t, func(r *rig) {
		p := r.publish(H264, 1)
		k := r.record(Config{Source: p.Source})
		payloads := packetizer(H264, 1200)(clip[0].Data)
		p.sendPicture(packet{timestamp: 0}, payloads[:1])
		p.sendPicture(packet{timestamp: 90}, payloads[1:])
		r.runUntil(time.Second)
		assert.Equal(t, untimed(clip[:1]), untimed(k.finish()))
	})
}

// Under a dependency descriptor with two temporal layers, the odd pictures are discardable.
func TestLossUnderADependencyDescriptor(t *testing.T) {
	// Templates: a keyframe, a picture of layer 0, one of layer 1. Decode targets: layer 0, both (RTP Payload Format For AV1 §A.8.2).
	const structure = "10000" + "000000" + "00001" + "00" + "01" + "11" + "1010" + "1010" + "0001" + "0" + "100010" + "100000" + "0" + "0" + "0"
	var extended []byte
	for bits := range slices.Chunk([]byte(structure+"0000000"), 8) {
		n, _ := strconv.ParseUint(string(bits), 2, 8)
		extended = append(extended, byte(n))
	}
	_, clip := readClip(t, "av1.webm")
	for lost, want := range map[int][]Frame{1: slices.Concat(clip[:1], clip[2:6]), 2: clip[:2]} {
		simulate(t, func(r *rig) {
			p := r.publish(AV1, 1)
			p.delay = losing(lost, 1)
			k := r.record(Config{Source: p.Source})
			for n, f := range clip[:6] {
				payloads := packetizer(AV1, 12)(f.Data)
				for i, payload := range payloads {
					x := packet{payloadType: videoType, timestamp: uint32(3000 * n), marker: i == len(payloads)-1, payload: payload, frame: n}
					x.descriptor = []byte{byte(min(n, 1) + n%2), 0, byte(n)}
					if x.marker {
						x.descriptor[0] |= 0x40
					}
					if i == 0 {
						x.descriptor[0] |= 0x80
					}
					if i+n == 0 {
						x.descriptor = append(x.descriptor, extended...)
					}
					p.send(x)
				}
				r.runUntil(r.now() + frameInterval)
			}
			assert.Equal(t, untimed(want), untimed(k.finish()))
		})
	}
}

// layered sends VP9 in flexible mode with two spatial and two temporal layers. Each layer of a picture is two packets.
type layered struct {
	*publisher
	layer func(picture, spatial int) []byte
}

func (l layered) picture(n int, upper bool) {
	withheld := uint8(0)
	if !upper && n > 0 {
		withheld = 2
	}
	for spatial := range 2 {
		for part, data := range slices.Collect(slices.Chunk(l.layer(n, spatial), (len(l.layer(n, spatial))+1)/2)) {
			d := []byte{0xb0 | 0x08>>part, byte(n), byte(n%2<<5 | spatial<<1 | spatial)}
			switch {
			case n > 0:
				d = append(d, byte(2-n%2)<<1)
				d[0] |= 0x40
			case spatial+part == 0:
				d = append(d, 1<<5|0x10, 0, 100, 0, 58, 0, 200, 0, 116)
				d[0] |= 0x02
			}
			if spatial == 0 || upper {
				x := packet{payloadType: videoType, timestamp: uint32(3000 * n), marker: spatial+part == 2, payload: append(d, data...), frame: n}
				x.withheld, withheld = withheld, 0
				l.send(x)
			}
		}
	}
	l.rig.runUntil(l.rig.now() + frameInterval)
}

func TestSpatialLayersBecomeASuperframe(t *testing.T) {
	_, clip := readClip(t, "vp9.webm")
	layer := func(picture, spatial int) []byte {
		if picture+spatial == 0 {
			return clip[0].Data
		}
		return []byte{0x86, byte(picture), byte(spatial), 0}
	}
	for name, test := range map[string]struct {
		upper    bool
		delay    func(packet) time.Duration
		pictures []int
	}{
		"whole":                       {true, losing(0), []int{0, 1, 2, 3, 4, 5}},
		"an upper picture is lost":    {true, losing(1, 0, 1, 2, 3), []int{0, 2, 3, 4, 5}},
		"an upper picture is damaged": {true, losing(3, 3), []int{0, 1, 2, 4, 5}},
		"a base picture is lost":      {true, losing(2, 0, 1, 2, 3), []int{0, 1}},
		"a link withholds a layer":    {false, losing(0), []int{0, 1, 2, 3, 4}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				p := layered{r.publish(VP9, 1), layer}
				p.delay = test.delay
				k := r.record(Config{Source: p.Source})
				for n := range 6 {
					p.picture(n, test.upper)
				}
				frames := k.finish()
				require.Len(t, frames, len(test.pictures))
				info, _ := readFile(t, k.file.Bytes())
				for i, n := range test.pictures {
					want, width := [][]byte{layer(n, 0), layer(n, 1)}, uint32(200)
					if !test.upper {
						want, width = want[:1], 100
					}
					assert.Equal(t, want, rtpframe.SplitSuperframe(frames[i].Data))
					assert.Equal(t, width, info.Width)
				}
			})
		})
	}
}

// seal stands for the publisher's cipher: it changes all but the first bytes, and appends a trailer that ends with the key's index.
func seal(frame []byte, clearBytes int) []byte {
	b := slices.Clone(frame[:clearBytes])
	for _, x := range frame[clearBytes:] {
		b = append(b, 0x40|x>>4, 0x40|x&15)
	}
	return append(binary.BigEndian.AppendUint16(b, 0x8000|uint16(clearBytes)), superframeMarker)
}

func unseal(b []byte) ([]byte, error) {
	if len(b) < 3 || b[len(b)-1] != superframeMarker {
		return nil, errors.New("not sealed")
	}
	clearBytes := int(binary.BigEndian.Uint16(b[len(b)-3:]) &^ 0x8000)
	frame := slices.Clone(b[:clearBytes])
	for pair := range slices.Chunk(b[clearBytes:len(b)-3], 2) {
		frame = append(frame, pair[0]<<4|pair[1]&15)
	}
	return frame, nil
}

func TestEncryptedUnitsCanBeDecrypted(t *testing.T) {
	for _, name := range []string{"h264.mkv", "h265.mkv"} {
		want, clip := readClip(t, name)
		var sealed []Frame
		for _, f := range clip {
			clearBytes := 0 // up to the second byte of the first slice
			for unit, rest := rtpframe.NextUnit(f.Data); !isSlice(want.Codec, unit); unit, rest = rtpframe.NextUnit(rest) {
				clearBytes += 4 + len(unit)
			}
			slice := seal(annexB(f.Data), clearBytes+4+2)[clearBytes+4:]
			sealed = append(sealed, Frame{Data: rtpframe.AppendUnit(slices.Clone(f.Data[:clearBytes]), slice)})
		}
		simulate(t, func(r *rig) {
			k := r.play(Config{Encrypted: true}, want.Codec, sealed, 200, losing(0))
			frames := k.finish()
			info, _ := readFile(t, k.file.Bytes())
			assert.Equal(t, Info{Codec: want.Codec, CodecPrivate: want.CodecPrivate, Width: 100, Height: 58, Encrypted: true}, info)
			for i, f := range frames {
				var err error
				frames[i].Data, err = info.Decrypt(f.Data, unseal)
				require.NoError(t, err)
			}
			assert.Equal(t, untimed(clip), untimed(frames))
		})
	}
}

func TestEncryptedLayersCanBeDecrypted(t *testing.T) {
	layer := func(picture, spatial int) []byte { return bytes.Repeat([]byte{byte(picture), byte(spatial)}, 3) }
	for _, upper := range []bool{true, false} {
		simulate(t, func(r *rig) {
			p := layered{r.publish(VP9, 1), func(picture, spatial int) []byte { return seal(layer(picture, spatial), 0) }}
			k := r.record(Config{Source: p.Source, Encrypted: true})
			for n := range 4 {
				p.picture(n, upper)
			}
			frames := k.finish()
			info, _ := readFile(t, k.file.Bytes())
			assert.Equal(t, ".mkv", k.info.Ext)
			require.GreaterOrEqual(t, len(frames), 3)
			for n, f := range frames {
				want := [][]byte{layer(n, 0)}
				if upper {
					want = append(want, layer(n, 1))
				}
				data, err := info.Decrypt(f.Data, unseal)
				require.NoError(t, err)
				assert.Equal(t, want, rtpframe.SplitSuperframe(data))
			}
		})
	}
}

// isSlice reports whether a NAL unit has data of a picture (H.264 table 7-1, H.265 table 7-1).
func isSlice(mime string, unit []byte) bool {
	if mime == H264 {
		return unit[0]&0x1f <= 5
	}
	return unit[0]>>1 < 32
}
