package test

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// httpPeer is a client of WHIP or WHEP.
type httpPeer struct {
	*webrtc.PeerConnection
	jwt, session, etag string
	connected          atomic.Bool
	rewrite            *strings.Replacer // changes the offer on its way; may be nil
}

// request sends a request with the peer's token, and returns the response with its body.
func (p *httpPeer) request(t *testing.T, method, url, contentType, body string, header ...string) (*http.Response, string) {
	t.Helper()
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	require.NoError(t, err)
	if p.jwt != "" {
		r.Header.Set("Authorization", "Bearer "+p.jwt)
	}
	if contentType != "" {
		r.Header.Set("Content-Type", contentType)
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	res, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return res, string(text)
}

// newHTTPPeer returns a peer without m-lines.
func newHTTPPeer(t *testing.T, room, identity string) *httpPeer {
	t.Helper()
	jwt, err := token.Mint(testKey, testSecret, token.Claims{
		Identity: mesh.Identity(identity), Grant: token.Grant{RoomJoin: true, Room: room},
	}, time.Hour, time.Now())
	require.NoError(t, err)
	var se webrtc.SettingEngine
	attach(t, &se)
	pc, err := webrtc.NewAPI(webrtc.WithSettingEngine(se)).NewPeerConnection(webrtc.Configuration{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = pc.Close() })
	p := &httpPeer{PeerConnection: pc, jwt: jwt}
	pc.OnConnectionStateChange(func(s webrtc.PeerConnectionState) { p.connected.Store(s == webrtc.PeerConnectionStateConnected) })
	return p
}

// open creates the session at a path of a node, such as "/whip/v1".
func (p *httpPeer) open(t *testing.T, n *testNode, path string) {
	t.Helper()
	offer, err := p.CreateOffer(nil)
	require.NoError(t, err)
	gathered := webrtc.GatheringCompletePromise(p.PeerConnection)
	require.NoError(t, p.SetLocalDescription(offer))
	<-gathered
	text := p.LocalDescription().SDP
	if p.rewrite != nil {
		text = p.rewrite.Replace(text)
	}
	res, answer := p.request(t, http.MethodPost, n.http()+path, "application/sdp", text)
	require.Equal(t, http.StatusCreated, res.StatusCode, answer)
	require.NoError(t, p.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: answer}))
	p.session, p.etag = res.Header.Get("Location"), res.Header.Get("ETag")
	require.Eventually(t, p.connected.Load, patience(t), 10*time.Millisecond)
}

// send publishes frames of a codec on a new m-line until the test ends.
func (p *httpPeer) send(t *testing.T, mime string, frame func(int) []byte, every time.Duration) {
	t.Helper()
	track, err := webrtc.NewTrackLocalStaticSample(webrtc.RTPCodecCapability{MimeType: mime}, mime, "stream")
	require.NoError(t, err)
	transceiver, err := p.AddTransceiverFromTrack(track, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
	require.NoError(t, err)
	codecs := transceiver.Sender().GetParameters().Codecs
	slices.SortStableFunc(codecs, func(a, b webrtc.RTPCodecParameters) int { // the preferred codec is the first (RFC 3264 §5.1)
		return cmp.Compare(strings.Index(b.MimeType, mime), strings.Index(a.MimeType, mime))
	})
	require.NoError(t, transceiver.SetCodecPreferences(codecs))
	done := make(chan struct{})
	t.Cleanup(func() { close(done) })
	go func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for i := 0; ; i++ {
			select {
			case <-done:
				return
			case <-tick.C:
				_ = track.WriteSample(media.Sample{Data: frame(i), Duration: every})
			}
		}
	}()
}

// Publishers use WHIP (RFC 9725), viewers WHEP, at any node and beside the clients of SDKs. Requests for a session may reach another node.
func TestWHIP(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")

		// The viewer comes first: its m-lines get the sources when they are published.
		viewer := newHTTPPeer(t, "stage", "viewer")
		received := map[string]*atomic.Int64{webrtc.MimeTypeVP8: {}, webrtc.MimeTypeH264: {}, webrtc.MimeTypeOpus: {}}
		var tracks atomic.Int64
		viewer.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
			tracks.Add(1)
			for {
				if _, _, err := track.ReadRTP(); err != nil {
					return
				}
				received[track.Codec().MimeType].Add(1)
			}
		})
		for _, kind := range []webrtc.RTPCodecType{webrtc.RTPCodecTypeAudio, webrtc.RTPCodecTypeVideo} {
			_, err := viewer.AddTransceiverFromKind(kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
			require.NoError(t, err)
		}
		viewer.open(t, nodes[1], "/whep/v1")

		camera := newHTTPPeer(t, "stage", "camera")
		camera.send(t, webrtc.MimeTypeVP8, vp8Frame, 40*time.Millisecond)
		camera.send(t, webrtc.MimeTypeOpus, opusFrame, 20*time.Millisecond)
		camera.open(t, nodes[0], "/whip/v1")
		gets := func(what *atomic.Int64) {
			t.Helper()
			from := what.Load()
			require.Eventually(t, func() bool { return what.Load() > from+20 }, patience(t), 10*time.Millisecond)
		}
		gets(received[webrtc.MimeTypeVP8])
		gets(received[webrtc.MimeTypeOpus])
		guest := join(t, nodes[1], "stage", "guest", personOptions{silent: true})
		gets(guest.counter("camera", webrtc.MimeTypeVP8))

		// An ICE restart, by way of the other node.
		offer, err := camera.CreateOffer(&webrtc.OfferOptions{ICERestart: true})
		require.NoError(t, err)
		gathered := webrtc.GatheringCompletePromise(camera.PeerConnection)
		require.NoError(t, camera.SetLocalDescription(offer))
		<-gathered
		const fragment = "application/trickle-ice-sdpfrag"
		old := camera.RemoteDescription().SDP
		res, body := camera.request(t, http.MethodPatch, nodes[1].http()+camera.session, fragment, iceOf(camera.LocalDescription().SDP), "If-Match", "*")
		require.Equal(t, http.StatusOK, res.StatusCode, body)
		require.NotEqual(t, camera.etag, res.Header.Get("ETag"))
		credentials := func(text string) (ufrag, password string) {
			_, ufrag, _ = strings.Cut(text, "a=ice-ufrag:")
			_, password, _ = strings.Cut(text, "a=ice-pwd:")
			return strings.Fields(ufrag)[0], strings.Fields(password)[0]
		}
		oldUfrag, oldPassword := credentials(old)
		ufrag, password := credentials(body)
		require.NotEqual(t, oldUfrag, ufrag)
		answer := strings.NewReplacer(oldUfrag, ufrag, oldPassword, password).Replace(old)
		require.NoError(t, camera.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: answer}))
		require.Eventually(t, camera.connected.Load, patience(t), 10*time.Millisecond)
		gets(received[webrtc.MimeTypeVP8])
		res, _ = camera.request(t, http.MethodPatch, nodes[0].http()+camera.session, fragment, "a=ice-ufrag:x\r\na=ice-pwd:y\r\n", "If-Match", camera.etag)
		require.Equal(t, http.StatusPreconditionFailed, res.StatusCode, "the ETag is that of the first ICE session")
		res, _ = viewer.request(t, http.MethodDelete, nodes[0].http()+camera.session, "", "")
		require.Equal(t, http.StatusForbidden, res.StatusCode, "it is another participant's")

		// The next publisher takes the viewer's m-line over, in another codec.
		second := newHTTPPeer(t, "stage", "second")
		second.send(t, webrtc.MimeTypeH264, h264Frame, 40*time.Millisecond)
		second.open(t, nodes[1], "/whip/v1")
		gets(guest.counter("second", webrtc.MimeTypeH264))
		require.Zero(t, received[webrtc.MimeTypeH264].Load(), "the viewer has one m-line for video")
		res, _ = camera.request(t, http.MethodDelete, nodes[1].http()+camera.session, "", "")
		require.Equal(t, http.StatusOK, res.StatusCode)
		require.Eventually(t, func() bool { return guest.GetParticipantByIdentity("camera") == nil }, patience(t), 10*time.Millisecond)
		video := viewer.GetReceivers()[1]
		require.Eventually(t, func() bool { return strings.EqualFold(video.Track().Codec().MimeType, webrtc.MimeTypeH264) }, patience(t), 10*time.Millisecond)
		require.EqualValues(t, 2, tracks.Load(), "the tracks are the same ones")
	})
}

// iceOf returns the fragment with a description's ICE credentials and candidates (RFC 8840 §4.4).
func iceOf(sdp string) string {
	var out []string
	for line := range strings.Lines(sdp) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "a=ice-") || strings.HasPrefix(line, "a=candidate:") {
			out = append(out, line)
		}
	}
	return strings.Join(out, "\r\n") + "\r\n"
}

// A room lets 32 clients join at once. Viewers that have their answer no longer count.
func TestWHEPViewersDoNotWaitForEarlierOnes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east")[0]
		for i := range 34 {
			viewer := newHTTPPeer(t, "stage", fmt.Sprint("viewer", i))
			_, err := viewer.AddTransceiverFromKind(webrtc.RTPCodecTypeAudio, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
			require.NoError(t, err)
			offer, err := viewer.CreateOffer(nil)
			require.NoError(t, err)
			began := time.Now()
			res, answer := viewer.request(t, http.MethodPost, n.http()+"/whep/v1", "application/sdp", offer.SDP)
			require.Equal(t, http.StatusCreated, res.StatusCode, answer)
			require.Less(t, time.Since(began), time.Second, "virtual time of viewer %d", i)
		}
	})
}
