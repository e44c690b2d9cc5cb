package description

import (
	"os"
	"strings"
	"testing"

	"github.com/pion/sdp/v3"
	"github.com/stretchr/testify/require"
)

// Pion gets the formats for which the node has a codec, and the answer has the same ones as without that.
func TestUselessFormats(t *testing.T) {
	text, err := os.ReadFile("testdata/chromium-offer.sdp")
	require.NoError(t, err)
	offer, err := Parse(string(text))
	require.NoError(t, err)
	var d sdp.SessionDescription
	require.NoError(t, d.UnmarshalString(offer.Text))
	for _, m := range d.MediaDescriptions {
		formats := strings.Join(m.MediaName.Formats, " ")
		switch m.MediaName.Media {
		case "audio":
			require.Equal(t, "111 63 0 8 13", formats)
		case "video": // VP8, VP9, H.264 in two packetization modes, AV1, each with RTX
			require.Equal(t, "96 97 98 99 108 109 114 115 45 46", formats)
		default:
			require.Equal(t, "webrtc-datachannel", formats)
		}
		for _, a := range m.Attributes {
			if a.Key == "rtpmap" || a.Key == "fmtp" || a.Key == "rtcp-fb" {
				pt, _, _ := strings.Cut(a.Value, " ")
				require.Contains(t, m.MediaName.Formats, pt, a.Value)
			}
		}
	}

	for name, tc := range map[string]struct{ offered, kept string }{
		"another profile alone":    {"102 H264/90000 packetization-mode=1;profile-level-id=640c1f", "102"},
		"beside the usual one":     {"102 H264/90000 packetization-mode=1;profile-level-id=640c1f|103 H264/90000 packetization-mode=1;profile-level-id=42e033", "103"},
		"no codec of ours":         {"102 X/90000 a=1|103 Y/90000 b=2", "102 103"},
		"RTX of a refused codec":   {"96 VP8/90000 |97 rtx/90000 apt=102|102 VP9/90000 profile-id=2|100 VP9/90000 profile-id=0", "96 100"},
		"redundancy made of video": {"96 VP8/90000 |118 red/90000 |119 rtx/90000 apt=118", "96"},
	} {
		m := &sdp.MediaDescription{MediaName: sdp.MediaName{Media: "video"}}
		for f := range strings.SplitSeq(tc.offered, "|") {
			f := strings.SplitN(f, " ", 3)
			m.MediaName.Formats = append(m.MediaName.Formats, f[0])
			m.Attributes = append(m.Attributes, sdp.Attribute{Key: "rtpmap", Value: f[0] + " " + f[1]}, sdp.Attribute{Key: "fmtp", Value: f[0] + " " + f[2]})
		}
		removeUselessFormats(m)
		require.Equal(t, tc.kept, strings.Join(m.MediaName.Formats, " "), name)
	}
}

// Telephones name static payload types without describing them (RFC 3551 §6).
func TestPhoneFormats(t *testing.T) {
	m := &sdp.MediaDescription{MediaName: sdp.MediaName{Media: "audio", Formats: []string{"9", "8", "0", "101"}}}
	m.Attributes = []sdp.Attribute{{Key: "rtpmap", Value: "101 telephone-event/8000"}}
	require.True(t, removeUselessFormats(m))
	require.Equal(t, []string{"8", "0"}, m.MediaName.Formats)
	require.Equal(t, "audio/PCMA", preferredCodec(m))
	require.Empty(t, preferredCodec(&sdp.MediaDescription{MediaName: sdp.MediaName{Media: "video", Formats: []string{"8"}}}))
}
