package description

import (
	"strings"
	"testing"

	"github.com/pion/sdp/v3"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// The first format in the answer is what the client sends, and the source's description says so (RFC 2198 §5).
func TestAnswerAsksForRED(t *testing.T) {
	for name, tc := range map[string]struct {
		text    string
		wanted  bool
		formats string
		red     uint8
	}{
		"wanted":                  {chromiumAudio, true, "63 111 0", 63},
		"not wanted":              {chromiumAudio, false, "111 0", 0},
		"Opus of another number":  {strings.ReplaceAll(chromiumAudio, "111", "109"), true, "109 0", 0},
		"none offered":            {strings.NewReplacer(" red/", " CN/", " 111/111", " x=y").Replace(chromiumAudio), true, "111 63 0", 0},
		"other blocks than Opus":  {strings.ReplaceAll(chromiumAudio, "111/111", "0/0"), true, "111 0", 0},
		"a number like Opus'":     {strings.ReplaceAll(chromiumAudio, "opus/", "L16/"), true, "111 0", 0},
		"redundancy for one more": {strings.ReplaceAll(chromiumAudio, "111/111", "111/111/111"), true, "111 0", 0},
	} {
		t.Run(name, func(t *testing.T) {
			var d sdp.SessionDescription
			require.NoError(t, d.UnmarshalString(tc.text))
			ChooseRED(d.MediaDescriptions[0], tc.wanted)
			require.Equal(t, tc.formats, strings.Join(d.MediaDescriptions[0].MediaName.Formats, " "))
			n := ReadAnswer(&d)["0"]
			require.Equal(t, tc.red, n.RED)
			if tc.text == chromiumAudio {
				require.Equal(t, "audio/opus", n.Mime)
				require.Equal(t, "minptime=10;useinbandfec=1", n.Fmtp)
			}
			text, err := Outgoing{PublishedAudio: map[string]mesh.Source{"0": {}}, Stereo: map[string]bool{"0": true}}.Apply(&d)
			require.NoError(t, err)
			require.Equal(t, tc.red != 0, strings.Contains(text, "a=fmtp:63 111/111\r\n"))
		})
	}
	require.True(t, SendsRED(mesh.Source{}))
	require.False(t, SendsRED(mesh.Source{DisableRED: true}))
	require.False(t, SendsRED(mesh.Source{Encryption: mesh.EncryptionGCM}))
}

func TestStereoIsOffered(t *testing.T) {
	var d sdp.SessionDescription
	require.NoError(t, d.UnmarshalString(chromiumAudio))
	text, err := Outgoing{Stereo: map[string]bool{"0": true}}.Apply(&d)
	require.NoError(t, err)
	require.Contains(t, text, "a=fmtp:111 minptime=10;useinbandfec=1;sprop-stereo=1\r\n")
	require.Contains(t, text, "a=fmtp:63 111/111\r\n")
}

const chromiumAudio = "v=0\r\no=- 0 0 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\n" +
	"m=audio 9 UDP/TLS/RTP/SAVPF 111 63 0\r\na=mid:0\r\na=rtpmap:111 opus/48000/2\r\na=rtcp-fb:111 transport-cc\r\n" +
	"a=fmtp:111 minptime=10;useinbandfec=1\r\na=rtpmap:63 red/48000/2\r\na=fmtp:63 111/111\r\na=rtpmap:0 PCMU/8000\r\na=recvonly\r\n"
