package description

import (
	"strings"
	"testing"

	"github.com/pion/sdp/v3"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestEnabledRestrictsAnAnswer(t *testing.T) {
	const text = `v=0
o=- 1 1 IN IP4 0.0.0.0
s=-
t=0 0
m=audio 9 UDP/TLS/RTP/SAVPF 111 63 0
a=mid:0
a=rtpmap:111 opus/48000/2
a=rtpmap:63 red/48000/2
a=recvonly
m=video 9 UDP/TLS/RTP/SAVPF 96 97 102 103
a=mid:1
a=rtpmap:96 VP8/90000
a=rtpmap:97 rtx/90000
a=fmtp:97 apt=96
a=rtpmap:102 H264/90000
a=rtpmap:103 rtx/90000
a=fmtp:103 apt=102
a=recvonly
m=video 9 UDP/TLS/RTP/SAVPF 96
a=mid:2
a=rtpmap:96 VP8/90000
a=sendonly
`
	for enabled, want := range map[string][]string{
		"":                               {"111 63 0", "96 97 102 103", "96"},
		"audio/OPUS video/h264":          {"111", "102 103", "96"},
		"audio/opus audio/red video/vp8": {"111 63", "96 97", "96"},
		"audio/pcmu audio/red":           {"0", "refused", "96"},
	} {
		var d sdp.SessionDescription
		require.NoError(t, d.UnmarshalString(text))
		refused := Enabled(strings.Fields(enabled)).Restrict(&d)
		var got []string
		for _, m := range d.MediaDescriptions {
			formats := strings.Join(m.MediaName.Formats, " ")
			if _, inactive := m.Attribute("inactive"); inactive {
				mid, _ := m.Attribute("mid")
				require.Equal(t, []string{mid}, refused)
				formats = "refused"
			}
			got = append(got, formats)
		}
		require.Equal(t, want, got, enabled)
	}
}

func TestEnabledAdaptsAnAnnouncement(t *testing.T) {
	enabled := Enabled{"video/h264", "video/vp8"}
	for announced, want := range map[[2]string][2]string{
		{"", ""}:                    {"", ""},
		{"video/VP8", "video/H264"}: {"video/VP8", "video/H264"},
		{"video/VP8", "video/VP9"}:  {"video/VP8", ""},
		{"video/AV1", "video/VP8"}:  {"video/VP8", ""},
		{"video/AV1", ""}:           {"video/H264", ""},
	} {
		src := mesh.Source{Kind: mesh.Video, MIMEType: announced[0], Backup: announced[1]}
		require.True(t, enabled.Adapt(&src))
		require.Equal(t, want, [2]string{src.MIMEType, src.Backup})
	}
	require.False(t, enabled.Adapt(&mesh.Source{Kind: mesh.Audio}))

	require.NoError(t, enabled.Validate())
	require.ErrorContains(t, Enabled{"vp8"}.Validate(), `"vp8" is none of video/VP8, video/VP9, video/H264, video/AV1`)
	require.ErrorContains(t, Enabled{MimeRED}.Validate(), "add that codec")
}

func TestEnabledIsNarrowed(t *testing.T) {
	node := Enabled{"video/VP8", "video/H264", "audio/opus"}
	require.Equal(t, node, node.Narrow(nil))
	require.Equal(t, Enabled{"video/AV1"}, Enabled(nil).Narrow([]string{"video/AV1"}))
	require.Equal(t, Enabled{"video/h264"}, node.Narrow([]string{"video/AV1", "video/h264"}))
	require.False(t, node.Narrow([]string{"video/AV1"}).Adapt(&mesh.Source{Kind: mesh.Video}))
}
