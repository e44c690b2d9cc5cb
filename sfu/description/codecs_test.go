package description

import (
	"testing"

	"github.com/pion/sdp/v3"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

func TestChooseCodec(t *testing.T) {
	section := func() *sdp.MediaDescription {
		return &sdp.MediaDescription{
			MediaName: sdp.MediaName{Media: "video", Formats: []string{"96", "97", "98", "45"}},
			Attributes: []sdp.Attribute{
				{Key: "rtpmap", Value: "96 VP8/90000"},
				{Key: "rtpmap", Value: "97 rtx/90000"},
				{Key: "rtpmap", Value: "98 VP9/90000"},
				{Key: "rtpmap", Value: "45 AV1/90000"},
				{Key: "extmap", Value: "12 " + rtpstream.DependencyDescriptorURI},
			},
		}
	}
	for mime, want := range map[string]struct {
		first      string
		attributes int
	}{"video/VP8": {"96", 4}, "video/VP9": {"98", 5}, "video/AV1": {"45", 5}, "video/H264": {"96", 4}} {
		m := section()
		ChooseCodec(m, mime)
		require.Equal(t, want.first, m.MediaName.Formats[0], mime)
		require.ElementsMatch(t, section().MediaName.Formats, m.MediaName.Formats)
		require.Len(t, m.Attributes, want.attributes, mime)
	}
}

func TestSameFormat(t *testing.T) {
	require.True(t, SameFormat("video/VP9", "profile-id=0", ""))
	require.True(t, SameFormat("video/H264", "a=1; packetization-mode=1", "packetization-mode=1;b=2"))
	require.False(t, SameFormat("video/H264", "packetization-mode=1", "profile-level-id=42e01f"))
	require.True(t, SameFormat("video/H264", "packetization-mode=x", ""))
}

func TestRemoveNoise(t *testing.T) {
	m := new(sdp.MediaDescription).WithCodec(13, "CN", 8000, 0, "")
	RemoveNoise(m)
	require.Equal(t, []string{"13"}, m.MediaName.Formats, "an m-line needs a format")
	RemoveNoise(m.WithCodec(0, "PCMU", 8000, 0, ""))
	require.Equal(t, new(sdp.MediaDescription).WithCodec(0, "PCMU", 8000, 0, ""), m)
}
