package description

import (
	"strings"
	"testing"

	"github.com/pion/sdp/v3"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media"
)

func TestOutgoingDescription(t *testing.T) {
	const in = "v=0\r\no=- 0 0 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\na=cryptex\r\n" +
		"m=audio 9 UDP/TLS/RTP/SAVPF 111\r\na=mid:0\r\na=cryptex\r\na=fmtp:111 minptime=10\r\na=recvonly\r\n" +
		"m=video 9 UDP/TLS/RTP/SAVPF 96\r\na=mid:1\r\na=sendonly\r\na=fmtp:96 a=1;x-google-start-bitrate=1000;b=2\r\n" +
		"m=video 9 UDP/TLS/RTP/SAVPF 96\r\na=mid:2\r\na=ssrc:5 cname:PA_x|TR_y\r\na=sendonly\r\n"
	var d sdp.SessionDescription
	require.NoError(t, d.UnmarshalString(in))
	out, err := Outgoing{
		NotSent: map[string]bool{"0": true, "1": true}, PublishedAudio: map[string]mesh.Source{"0": {Stereo: true}},
	}.Apply(&d)
	require.NoError(t, err)
	require.Contains(t, out, "a=fmtp:111 minptime=10;useinbandfec=1;usedtx=1;stereo=1;maxaveragebitrate=510000\r\n")
	require.NotContains(t, out, "cryptex")
	require.Contains(t, out, "a=mid:1\r\na=inactive\r\na=fmtp:96 a=1;x-google-start-bitrate=300;b=2\r\n")
	require.Contains(t, out, "a=mid:2\r\na=ssrc:5 cname:PA_x\r\na=sendonly\r\n")
	require.Equal(t, "minptime=10;useinbandfec=1", opusParameters(mesh.Source{DisableDTX: true}))
}

func TestPublishersStartSlowly(t *testing.T) {
	for in, want := range map[string]string{
		"96 x-google-start-bitrate=1000":         "96 x-google-start-bitrate=300",
		"96 x-google-start-bitrate=200;a=1":      "96 x-google-start-bitrate=200;a=1",
		"96 x-google-start-bitrate=nonsense":     "96 x-google-start-bitrate=nonsense",
		"102 level-asymmetry-allowed=1;x=42001f": "102 level-asymmetry-allowed=1;x=42001f",
	} {
		require.Equal(t, want, capStartBitrate(in))
	}
}

func TestParseRemoteKeepsOneSSRC(t *testing.T) {
	const head = "v=0\r\no=- 0 0 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\na=ice-ufrag:x\r\na=ice-pwd:y\r\na=fingerprint:sha-256 00\r\n"
	const in = head + "m=video 9 UDP/TLS/RTP/SAVPF 96\r\na=mid:0\r\na=msid:s t\r\na=sendonly\r\na=ssrc-group:SIM 1 2 3\r\n" +
		"a=ssrc-group:FID 1 11\r\na=ssrc-group:FID 2 12\r\na=ssrc:1 cname:a\r\na=ssrc:2 cname:a\r\na=ssrc:3 cname:a\r\n" +
		"a=ssrc:11 cname:a\r\na=ssrc:12 cname:a\r\n"
	got, err := Parse(in)
	require.NoError(t, err)
	require.Equal(t, []Section{{
		MID: "0", Media: "video", Direction: "sendonly", Track: "t", Ssrcs: []media.DeclaredSSRC{{SSRC: 1, MID: "0"}, {SSRC: 11, MID: "0", Repair: true}},
	}}, got.Sections)
	require.True(t, strings.HasSuffix(got.Text, "a=sendonly\r\na=ssrc-group:FID 1 11\r\na=ssrc:1 cname:a\r\na=ssrc:11 cname:a\r\n"), got.Text)
	bare, _, _ := strings.Cut(in, "a=ssrc-group:SIM")
	got, err = Parse(bare)
	require.NoError(t, err)
	require.NotContains(t, got.Text, "ssrc")
}

func TestSortRIDs(t *testing.T) {
	require.Equal(t, []string{"q", "h", "f"}, sortRIDs([]string{"f", "h", "q"}))
	require.Equal(t, []string{"2", "1", "0"}, sortRIDs([]string{"0", "1", "2"}))
	require.Equal(t, []string{"x", "a"}, sortRIDs([]string{"x", "a"}))
	require.Len(t, sortRIDs([]string{"a", "b", "c", "d", "e"}), 4)
}

func FuzzParseRemote(f *testing.F) {
	f.Add("v=0\r\no=- 0 0 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\nm=video 9 UDP/TLS/RTP/SAVPF 96\r\na=mid:0\r\na=ssrc:1 msid:a b\r\n")
	f.Add("")
	f.Fuzz(func(t *testing.T, text string) {
		first, err := Parse(text)
		if err != nil {
			return
		}
		again, err := Parse(first.Text)
		if err != nil || len(again.Sections) != len(first.Sections) || len(again.Candidates) > 0 {
			t.Fatalf("%v after a second reading", err)
		}
	})
}
