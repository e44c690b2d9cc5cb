package sfu

import (
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// frame is a picture of a codec in one packet: a keyframe and a delta frame.
type frame struct{ key, delta []byte }

func (f frame) payload(key bool) []byte {
	if key {
		return f.key
	}
	return f.delta
}

// frames are those of the codecs that test clients publish in addition to VP8.
var frames = map[string]frame{
	webrtc.MimeTypeVP9:  {[]byte{0x0c, 1, 2}, []byte{0x4c, 1, 2}},                // B E, P
	webrtc.MimeTypeH264: {[]byte{0x67, 1, 2}, []byte{0x41, 1, 2}},                // SPS, slice
	webrtc.MimeTypeH265: {[]byte{0x40, 1, 0x0c, 1}, []byte{0x02, 1, 0xd0, 1}},    // VPS, slice
	webrtc.MimeTypeAV1:  {[]byte{0x18, 0x08, 0, 1}, []byte{0x10, 0x30, 0, 0, 1}}, // N, none
}

// dependencies returns a picture's dependency descriptor, as a browser sends it with L2T3_KEY.
func dependencies(key bool, number uint16) []byte {
	raw, rest := []byte{0xc1, 0, 0}, ""
	if key {
		raw[0], rest = 0xc0, "800514853aaaa8018004004002a02a0060010015d34514174d144c700874321651118543276809f8059813f80b38"
	}
	binary.BigEndian.PutUint16(raw[1:], number)
	more, _ := hex.DecodeString(rest)
	return append(raw, more...)
}

// Subscribers receive each codec with the payload types and extension IDs that they negotiated themselves: browsers
// drop other packets (RFC 8829 §5.3.1, RFC 8285 §6).
func TestCodecsUnderTheClientsNumbers(t *testing.T) {
	modes(t, func(t *testing.T, single bool) {
		s := newSFU(t, nil)
		alice, bob := newClient(t, s, "PA_alice", single, nil), newClient(t, s, "PA_bob", single, nil)
		if single {
			bob.negotiate()
		}
		for _, codec := range [][2]string{
			{webrtc.MimeTypeAV1, ""}, // first: a Pion client forgets extensions that its first answer leaves out
			{webrtc.MimeTypeVP9, "profile-id=0"},
			{webrtc.MimeTypeH264, "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f"},
			{webrtc.MimeTypeH265, ""},
		} {
			mime, fmtp := codec[0], codec[1]
			v := cam(mime[len("video/"):])
			v.MIMEType, v.FMTP = mime, fmtp
			alice.ep.Expect(v)
			alice.publish(v)
			sv := alice.source(v)
			require.Equal(t, mime, sv.Source.MIMEType)
			bob.ep.Subscribe(sv)
			id := string(v.ID)
			bob.eventually(mime, func() bool { return bob.count(id) > 10 })
			bob.contiguous(id)
			bob.mu.Lock()
			require.Equal(t, frames[mime].key, bob.firstMedia(id).payload)
			as := bob.tracks[id].Codec()
			require.Equal(t, mime, as.MimeType)
			require.Contains(t, as.SDPFmtpLine, fmtp)
			var want []uint8
			if mime == webrtc.MimeTypeAV1 {
				want = []uint8{bob.dependenciesID()}
			}
			require.Equal(t, want, bob.firstMedia(id).ids, mime)
			bob.mu.Unlock()
		}
		alice.noFailures()
		bob.noFailures()
		require.Equal(t, mesh.Video, alice.source(cam("AV1")).Source.Kind)
	})
}

// A browser that publishes a track again gives it another name in its offer than in its announcement.
func TestRenamedTrackGetsItsAnnouncedCodec(t *testing.T) {
	modes(t, func(t *testing.T, single bool) {
		alice := newClient(t, newSFU(t, nil), "PA_alice", single, nil)
		for _, mime := range []string{webrtc.MimeTypeVP8, webrtc.MimeTypeVP9, webrtc.MimeTypeH265} {
			v := cam(mime[len("video/"):])
			v.MIMEType = mime
			alice.ep.Expect(v)
			renamed := v
			renamed.ClientID += "-again"
			alice.publish(renamed)
			require.Equal(t, mime, alice.source(v).Source.MIMEType)
		}
		alice.noFailures()
	})
}

// A source whose codec the client does not support is reported, and the client gets the others.
func TestCodecRefused(t *testing.T) {
	modes(t, func(t *testing.T, single bool) {
		s := newSFU(t, nil)
		bob := newClient(t, s, "PA_bob", single, nil)
		if single {
			bob.negotiate()
		}
		alice := newClient(t, s, "PA_alice", single, nil)
		v := cam("V")
		alice.ep.Expect(v)
		alice.publish(v)
		strange := cam("strange")
		strange.MIMEType, strange.ClockRate = "video/theora", 90000
		info := rtpstream.SourceInfo{ID: string(strange.ID), MIMEType: strange.MIMEType, ClockRate: 90000, Encodings: 1}
		bob.ep.Subscribe(Subscribe{Publisher: "PA_x", Source: strange, Media: rtpstream.NewSource(info, noFeedback{})})
		bob.ep.Subscribe(alice.source(v))
		bob.eventually("told", func() bool { return len(bob.refused) == 1 && bob.refused[0] == strange.ID })
		bob.eventually("the other one", func() bool { return bob.count("TR_V") > 5 })
		bob.ep.SetWanted(v.ID, Wanted{Quality: 0})
		bob.noFailures()
		bob.mu.Lock()
		defer bob.mu.Unlock()
		require.Len(t, bob.refused, 1)
	})
}

// Frame numbers increase when the encoding is switched. An AV1 decoder ignores a keyframe with a lower frame number
// than the frame before (RTP Payload Format For AV1, appendix A.4).
func TestFrameNumbersRiseOverSwitches(t *testing.T) {
	modes(t, func(t *testing.T, single bool) {
		s := newSFU(t, nil)
		alice, bob := newClient(t, s, "PA_alice", single, nil), newClient(t, s, "PA_bob", single, nil)
		if single {
			bob.negotiate()
		}
		v := cam("V")
		v.MIMEType = webrtc.MimeTypeAV1
		alice.ep.Expect(v)
		alice.publish(v, "q", "h", "f")
		bob.ep.Subscribe(alice.source(v))
		keyframes := func() (n int) {
			for _, p := range bob.got["TR_V"] {
				if len(p.first) > 3 {
					n++
				}
			}
			return n
		}
		for i, quality := range []int{2, 0, 1, 0} {
			bob.ep.SetWanted(v.ID, Wanted{Quality: quality})
			bob.eventually("a keyframe of another encoding", func() bool { return keyframes() > i })
			bob.mu.Lock()
			was := bob.count("TR_V")
			bob.mu.Unlock()
			bob.eventually("more", func() bool { return bob.count("TR_V") > was+5 })
		}
		bob.contiguous("TR_V")
		bob.mu.Lock()
		defer bob.mu.Unlock()
		got := slices.DeleteFunc(slices.Clone(bob.got["TR_V"]), func(p received) bool { return len(p.first) == 0 }) // padding that announces the stream
		for i := 1; i < len(got); i++ {
			a, b := binary.BigEndian.Uint16(got[i-1].first[1:]), binary.BigEndian.Uint16(got[i].first[1:])
			require.Equal(t, a+1, b, "packet %d of %d", i, len(got))
		}
	})
}

// dependenciesID returns the negotiated ID of the dependency descriptor. The caller holds the client's lock.
func (c *client) dependenciesID() uint8 {
	list := c.offers
	if c.single {
		list = c.answers
	}
	_, after, _ := strings.Cut(list[len(list)-1].SDP, "m=video")
	before, _, _ := strings.Cut(after, " "+rtpstream.DependencyDescriptorURI)
	id, _ := strconv.ParseUint(before[strings.LastIndex(before, ":")+1:], 10, 8)
	return uint8(id)
}
