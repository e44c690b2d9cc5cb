package sfu

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// browserOffer is the offer of Chromium with a microphone, a camera in three encodings, and data channels, shortened.
const browserOffer = "v=0\r\no=- 4611731400430051336 2 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\na=group:BUNDLE 0 1 2\r\na=extmap-allow-mixed\r\na=msid-semantic: WMS s\r\n" +
	"m=audio 9 UDP/TLS/RTP/SAVPF 111 63 0\r\nc=IN IP4 0.0.0.0\r\na=rtcp:9 IN IP4 0.0.0.0\r\n" +
	"a=candidate:842163049 1 udp 1677729535 127.0.0.1 46154 typ srflx raddr 0.0.0.0 rport 0 generation 0 network-cost 999\r\n" +
	browserTransport + "a=mid:0\r\na=extmap:1 urn:ietf:params:rtp-hdrext:ssrc-audio-level\r\na=extmap:4 urn:ietf:params:rtp-hdrext:sdes:mid\r\n" +
	"a=sendrecv\r\na=msid:s mic\r\na=rtcp-mux\r\na=rtpmap:111 opus/48000/2\r\na=rtcp-fb:111 transport-cc\r\na=fmtp:111 minptime=10;useinbandfec=1\r\n" +
	"a=rtpmap:63 red/48000/2\r\na=fmtp:63 111/111\r\na=rtpmap:0 PCMU/8000\r\na=ssrc:3570614608 cname:4TOk42mSjXCkVIa6\r\na=ssrc:3570614608 msid:s mic\r\n" +
	"m=video 9 UDP/TLS/RTP/SAVPF 96 97 45 46\r\nc=IN IP4 0.0.0.0\r\n" + browserTransport +
	"a=mid:1\r\na=extmap:4 urn:ietf:params:rtp-hdrext:sdes:mid\r\na=extmap:10 urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id\r\n" +
	"a=extmap:11 urn:ietf:params:rtp-hdrext:sdes:repaired-rtp-stream-id\r\na=sendonly\r\na=msid:s cam\r\na=rtcp-mux\r\na=rtcp-rsize\r\n" +
	"a=rtpmap:96 VP8/90000\r\na=rtcp-fb:96 nack pli\r\na=rtcp-fb:96 ccm fir\r\na=rtpmap:97 rtx/90000\r\na=fmtp:97 apt=96\r\n" +
	"a=rtpmap:45 AV1/90000\r\na=fmtp:45 level-idx=5;profile=0;tier=0\r\na=rtpmap:46 rtx/90000\r\na=fmtp:46 apt=45\r\n" +
	"a=rid:q send\r\na=rid:h send\r\na=rid:f send\r\na=simulcast:send q;h;f\r\n" +
	"m=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\nc=IN IP4 0.0.0.0\r\n" + browserTransport + "a=mid:2\r\na=sctp-port:5000\r\na=max-message-size:262144\r\n"

const browserTransport = "a=ice-ufrag:EsAw\r\na=ice-pwd:P2uYro0UCOQ4zxjKXaWCBui1\r\na=ice-options:trickle\r\n" +
	"a=fingerprint:sha-256 0F:74:31:25:CB:A2:13:EC:28:6F:6D:2C:61:FF:5D:C2:BC:B9:DB:3D:98:14:8D:1A:BB:EA:33:0C:A4:60:A8:8E\r\na=setup:actpass\r\n"

// browserAnswer is a browser's answer to an offer of data channels and one video.
const browserAnswer = "v=0\r\no=- 8616478036093284829 2 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\na=group:BUNDLE 0 1\r\n" +
	"m=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\nc=IN IP4 0.0.0.0\r\na=setup:active\r\n" + browserAnswerTransport + "a=mid:0\r\na=sctp-port:5000\r\n" +
	"m=video 9 UDP/TLS/RTP/SAVPF 96 97\r\nc=IN IP4 0.0.0.0\r\na=setup:active\r\n" + browserAnswerTransport +
	"a=mid:1\r\na=recvonly\r\na=rtcp-mux\r\na=rtpmap:96 VP8/90000\r\na=rtcp-fb:96 nack pli\r\na=rtpmap:97 rtx/90000\r\na=fmtp:97 apt=96\r\n"

const browserAnswerTransport = "a=ice-ufrag:EsAw\r\na=ice-pwd:P2uYro0UCOQ4zxjKXaWCBui1\r\n" +
	"a=fingerprint:sha-256 0F:74:31:25:CB:A2:13:EC:28:6F:6D:2C:61:FF:5D:C2:BC:B9:DB:3D:98:14:8D:1A:BB:EA:33:0C:A4:60:A8:8E\r\n"

// fuzzHandler is a Handler that passes on descriptions and errors.
type fuzzHandler struct {
	described chan Description
	failed    chan error
}

func newFuzzHandler() fuzzHandler {
	return fuzzHandler{make(chan Description, 64), make(chan error, 64)}
}

func (h fuzzHandler) SendDescription(_ Target, d Description) { pass(h.described, d) }
func (h fuzzHandler) NegotiationFailed(_ Target, err error)   { pass(h.failed, err) }

func (fuzzHandler) SendCandidate(Target, string)                  {}
func (fuzzHandler) NeedSections(int, int)                         {}
func (fuzzHandler) Published(mesh.Source, *rtpstream.Source)      {}
func (fuzzHandler) Unpublished(mesh.SourceID)                     {}
func (fuzzHandler) DemandChanged(mesh.SourceID, rtpstream.Demand) {}
func (fuzzHandler) PausedChanged([]Paused)                        {}
func (fuzzHandler) CodecRefused(mesh.SourceID)                    {}
func (fuzzHandler) Data(bool, string, []byte)                     {}
func (fuzzHandler) StateChanged(State)                            {}

func pass[T any](to chan T, v T) {
	select {
	case to <- v:
	default:
	}
}

// fuzzSFU returns an SFU that cannot send packets to other machines.
func fuzzSFU(f *testing.F) *SFU {
	f.Helper()
	return newSFU(f, func(c *Config) { c.TCPPort = -1 })
}

// awaitsAnswer brings an endpoint to the state in which it expects browserAnswer, and returns its offer.
func awaitsAnswer(e *Endpoint, h fuzzHandler) Description {
	<-h.described
	e.Subscribe(Subscribe{
		Source: mesh.Source{ID: "TR_V", Kind: mesh.Video, MIMEType: "video/VP8", ClockRate: 90000},
		Media:  rtpstream.NewSource(rtpstream.SourceInfo{ID: "TR_V", MIMEType: "video/VP8", ClockRate: 90000, Encodings: 1}, noFeedback{}),
	})
	first, _, _ := strings.Cut(browserAnswer, "m=video")
	e.HandleAnswer(Description{Type: "answer", SDP: strings.Replace(first, "BUNDLE 0 1", "BUNDLE 0", 1)})
	return <-h.described
}

// survives waits until the endpoint has processed everything, and closes it.
func survives(t *testing.T, e *Endpoint) {
	t.Helper()
	e.Stats()
	if errors.Is(e.Err(), ErrPanicked) {
		t.Fatal("panicked: see what it logged")
	}
	e.Close()
	<-e.Done()
}

// FuzzDescription sends arbitrary offers and answers.
func FuzzDescription(f *testing.F) {
	s := fuzzSFU(f)
	f.Add(browserOffer, true, false)
	f.Add(browserOffer, false, false)
	f.Add(browserAnswer, false, true)
	f.Add(strings.ReplaceAll(browserOffer, "a=sendonly", "a=recvonly"), true, false)
	f.Add(strings.ReplaceAll(browserOffer, "a=rid:", "a=ssrc:1"), true, false)
	f.Fuzz(func(t *testing.T, text string, single, answers bool) {
		h := newFuzzHandler()
		e, err := s.NewEndpoint(EndpointConfig{SinglePC: single, CanPublish: true, CanSubscribe: true}, h)
		require.NoError(t, err)
		e.Expect(cam("cam"))
		if answers && !single {
			awaitsAnswer(e, h)
			e.HandleAnswer(Description{Type: "answer", SDP: text})
		} else {
			e.HandleOffer(Description{Type: "offer", SDP: text})
			e.HandleOffer(Description{Type: "offer", SDP: browserOffer})
			e.HandleOffer(Description{Type: "offer", SDP: text})
		}
		survives(t, e)
	})
}

// The seeds of FuzzDescription are valid.
func TestBrowserDescriptions(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		s := newSFU(t, nil)
		h := newFuzzHandler()
		e, err := s.NewEndpoint(EndpointConfig{CanPublish: true, CanSubscribe: true}, h)
		require.NoError(t, err)
		require.Contains(t, awaitsAnswer(e, h).SDP, "m=video")
		e.HandleAnswer(Description{Type: "answer", SDP: browserAnswer})
		e.HandleOffer(Description{Type: "offer", SDP: browserOffer})
		require.Contains(t, (<-h.described).SDP, "VP8")
		e.Stats()
		require.Empty(t, h.failed)
		e.Close()
		<-e.Done()
	})
}

// FuzzCandidate sends arbitrary candidates, before and after the offer.
func FuzzCandidate(f *testing.F) {
	s := fuzzSFU(f)
	for _, text := range []string{
		"candidate:842163049 1 udp 1677729535 127.0.0.1 46154 typ srflx raddr 0.0.0.0 rport 0 generation 0 ufrag EsAw network-cost 999",
		"candidate:1 1 tcp 1518280447 ::1 9 typ host tcptype active", "candidate:1 1 UDP 2122252543 f.local 5 typ host", "candidate: 1 udp 1 fe80::1%lo 70000 typ relay", "",
	} {
		raw, err := json.Marshal(map[string]any{"candidate": text, "sdpMid": "0", "sdpMLineIndex": 0})
		require.NoError(f, err)
		f.Add(string(raw))
	}
	f.Fuzz(func(t *testing.T, text string) {
		e, err := s.NewEndpoint(EndpointConfig{SinglePC: true, CanPublish: true}, newFuzzHandler())
		require.NoError(t, err)
		e.AddCandidate(Publisher, text)
		e.HandleOffer(Description{Type: "offer", SDP: browserOffer})
		e.AddCandidate(Publisher, text)
		survives(t, e)
	})
}

// Firefox on Windows repeats a RID; the best encoding is still the third.
func TestRIDNamedTwice(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		for name, twice := range map[string]string{
			"by itself":         strings.Replace(browserOffer, "a=rid:q send", "a=rid:q send\r\na=rid:q send", 1),
			"in the list, too":  strings.Replace(strings.Replace(browserOffer, "a=rid:q send", "a=rid:q send\r\na=rid:q send", 1), "simulcast:send q;", "simulcast:send q;q;", 1),
			"the last one, far": strings.Replace(browserOffer, "a=simulcast", "a=rid:f send\r\na=simulcast", 1),
		} {
			require.NotEqual(t, browserOffer, twice)
			offer, err := description.Parse(twice)
			require.NoError(t, err, name)
			require.Equal(t, 3, strings.Count(offer.Text, "a=rid:"), name)
			require.Contains(t, offer.Text, "a=simulcast:send q;h;f", name)

			h := newFuzzHandler()
			e, err := newSFU(t, nil).NewEndpoint(EndpointConfig{CanPublish: true, CanSubscribe: true}, h)
			require.NoError(t, err)
			e.HandleOffer(Description{Type: "offer", SDP: twice})
			answer := (<-h.described).SDP
			require.Equal(t, 3, strings.Count(answer, "a=rid:"), answer)
			e.Close()
			<-e.Done()
		}
	})
}
