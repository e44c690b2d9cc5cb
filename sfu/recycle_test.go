package sfu

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// A browser recycles an m-line only after it was rejected (RFC 8829 §5.2.2). test/sdk/republish.test.mjs has real browsers.
func TestAnswerRejectsAbandonedMLines(t *testing.T) {
	offer := "v=0\r\no=- 0 0 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\na=group:BUNDLE 4 0 1 2 3 5 6 7\r\n" +
		"a=ice-ufrag:abcd\r\na=ice-pwd:abcdefghijklmnopqrstuvwx\r\na=fingerprint:sha-256 00\r\na=setup:actpass\r\n"
	for mid, direction := range []string{"recvonly", "inactive", "inactive", "inactive", "inactive", "sendonly", "inactive"} {
		offer += fmt.Sprintf("m=video 9 UDP/TLS/RTP/SAVPF 96\r\na=mid:%d\r\na=rtpmap:96 VP8/90000\r\na=%s\r\n", mid, direction)
	}
	offer += "m=audio 9 UDP/TLS/RTP/SAVPF 111\r\na=mid:7\r\na=rtpmap:111 opus/48000/2\r\na=inactive\r\n"
	for _, tt := range []struct {
		abandons bool
		rejected []string
		bundle   string
	}{
		{true, []string{"3", "6"}, "0 1 2 4 5 7"},
		{false, nil, "0 1 2 3 4 5 6 7"},
	} {
		testbubble.Run(t, func(t *testing.T) {
			c := newClient(t, newSFU(t, nil), "PA_x", true, func(cfg *EndpointConfig) { cfg.AbandonsMLines = tt.abandons })
			c.do(func() {
				c.mute = true
				c.endpoint().HandleOffer(Description{Type: "offer", SDP: offer})
			})
			var text string
			c.eventually("an answer", func() bool {
				for _, a := range c.answers {
					text = a.SDP
				}
				return text != ""
			})
			answer, err := description.Parse(text)
			require.NoError(t, err)
			var rejected []string
			for _, s := range answer.Sections {
				if s.Rejected {
					rejected = append(rejected, s.MID)
				}
			}
			require.Equal(t, tt.rejected, rejected)
			require.Contains(t, text, "a=group:BUNDLE "+tt.bundle+"\r\n")
		})
	}
}
