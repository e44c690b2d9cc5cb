package test

import (
	"encoding/binary"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/videoheader"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// whipStudio is a mesh of two nodes with a WHIP ingress for the participant "encoder" of the room "stage".
type whipStudio struct {
	us, eu *testNode
	api    *lksdk.IngressClient
	info   *livekit.IngressInfo

	mu     sync.Mutex
	events []string // of the ingress's webhooks
}

func newWHIPStudio(t *testing.T, q *livekit.CreateIngressRequest, change func(*node.Config)) *whipStudio {
	s := new(whipStudio)
	var hooks []node.Webhook
	if testbubble.Inside(t) {
		hooks = append(hooks, node.Webhook{URL: testbubble.Serve(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if e, err := verifiedEvent(r, testSecret); assert.NoError(t, err) && e.IngressInfo != nil {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.events = append(s.events, strings.TrimPrefix(e.Event, "ingress_"))
			}
		})).URL})
	}
	nodes := startMeshWith(t, func(c *node.Config) {
		if c.Projects.SealKey, c.Webhooks = strings.Repeat("seal", 8), hooks; change != nil {
			change(c)
		}
	}, "us-east", "eu-west")
	s.us, s.eu, s.api = nodes[0], nodes[1], lksdk.NewIngressClient(nodes[0].http(), testKey, testSecret)
	q.InputType, q.RoomName, q.ParticipantIdentity = livekit.IngressInput_WHIP_INPUT, "stage", "encoder"
	var err error
	s.info, err = s.api.CreateIngress(t.Context(), q)
	require.NoError(t, err)
	return s
}

// peerWithKey returns a WHIP client without m-lines.
func peerWithKey(t *testing.T, key string) *httpPeer {
	p := newHTTPPeer(t, "unused", "unused")
	p.jwt = key
	return p
}

// cameraWithKey returns a WHIP client that sends VP8 and Opus once it is connected.
func cameraWithKey(t *testing.T, key string) *httpPeer {
	p := peerWithKey(t, key)
	p.send(t, webrtc.MimeTypeVP8, vp8Frame, 40*time.Millisecond)
	p.send(t, webrtc.MimeTypeOpus, opusFrame, 20*time.Millisecond)
	return p
}

// awaitState waits for a state with a status, whose error contains a text.
func (s *whipStudio) awaitState(t *testing.T, status livekit.IngressState_Status, text string, more ...func(*livekit.IngressState) bool) (state *livekit.IngressState) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		list, err := s.api.ListIngress(t.Context(), &livekit.ListIngressRequest{IngressId: s.info.IngressId})
		require.NoError(c, err)
		state = list.Items[0].State
		require.Equal(c, status, state.GetStatus(), state)
		require.Contains(c, state.GetError(), text)
		for _, holds := range more {
			require.True(c, holds(state), state)
		}
	}, patience(t), 50*time.Millisecond)
	return state
}

func (s *whipStudio) awaitEvents(t *testing.T, want string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		s.mu.Lock()
		defer s.mu.Unlock()
		assert.Equal(c, want, strings.Join(s.events, " "))
	}, patience(t), 50*time.Millisecond)
}

// awaitEncoder returns the participant of the session in a state, as a node has it, once that has all its tracks.
func awaitEncoder(t *testing.T, n *testNode, state *livekit.IngressState, tracks int) (p *livekit.ParticipantInfo) {
	t.Helper()
	require.Eventually(t, func() bool {
		p, _ = lksdk.NewRoomServiceClient(n.http(), testKey, testSecret).GetParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: "stage", Identity: "encoder"})
		return p.GetAttributes()["ingress.resourceID"] == state.ResourceId && len(p.Tracks) == tracks
	}, patience(t), 50*time.Millisecond)
	return p
}

func awaitNoEncoder(t *testing.T, guest *person) {
	t.Helper()
	require.Eventually(t, func() bool { return guest.GetParticipantByIdentity("encoder") == nil }, patience(t), 10*time.Millisecond)
}

func requireOfferRefused(t *testing.T, p *httpPeer, n *testNode, path string, status int, text string) {
	t.Helper()
	got, body := p.offer(t, n, path)
	require.Equal(t, status, got, body)
	require.Contains(t, body, text)
}

func TestWHIPIngressPassesThrough(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := newWHIPStudio(t, &livekit.CreateIngressRequest{
			ParticipantName: "Studio", ParticipantMetadata: "hall A",
			Video: &livekit.IngressVideoOptions{Name: "slides", Source: livekit.TrackSource_SCREEN_SHARE}, Audio: &livekit.IngressAudioOptions{Name: "desk"},
		}, nil)
		key, encoder := s.info.StreamKey, &person{name: "encoder"}
		require.True(t, strings.HasSuffix(s.info.Url, "/whip/v1"), s.info.Url)
		guest := join(t, s.us, "stage", "guest", personOptions{silent: true})

		step(t, "a wrong key", func(t *testing.T) {
			requireOfferRefused(t, cameraWithKey(t, key[1:]), s.eu, "/whip/v1", http.StatusUnauthorized, "the stream key is wrong")
			requireOfferRefused(t, cameraWithKey(t, ""), s.eu, "/whip/v1/"+key[1:], http.StatusUnauthorized, "the stream key is wrong")
			requireOfferRefused(t, cameraWithKey(t, key), s.eu, "/whep/v1", http.StatusUnauthorized, "token")
			s.awaitState(t, livekit.IngressState_ENDPOINT_INACTIVE, "")
		})

		step(t, "the key as the bearer token", func(t *testing.T) {
			camera := cameraWithKey(t, key)
			camera.open(t, s.eu, "/whip/v1")
			guest.gets(t, encoder)
			state := s.awaitState(t, livekit.IngressState_ENDPOINT_PUBLISHING, "", func(v *livekit.IngressState) bool {
				return v.GetVideo().GetAverageBitrate() > 0 && v.GetAudio().GetAverageBitrate() > 0
			})
			v, a := state.Video, state.Audio
			require.Equal(t, "video/VP8 640x360, audio/opus 48000 2", fmt.Sprintf("%s %dx%d, %s %d %d", v.MimeType, v.Width, v.Height, a.MimeType, a.SampleRate, a.Channels))
			require.InDelta(t, 25, v.Framerate, 1)
			require.InEpsilon(t, 25*1500*8, v.AverageBitrate, .1)

			p := awaitEncoder(t, s.us, state, 2)
			require.Equal(t, []string{"INGRESS", "Studio", "hall A", s.info.IngressId}, []string{p.Kind.String(), p.Name, p.Metadata, p.Attributes["ingress.ingressID"]})
			describe := func(tracks []*livekit.TrackInfo) (names, ids []string) {
				for _, track := range tracks {
					names, ids = append(names, track.Name+" "+track.Source.String()), append(ids, track.Sid)
				}
				return names, ids
			}
			names, ids := describe(p.Tracks)
			_, shown := describe(state.Tracks)
			require.ElementsMatch(t, []string{"slides SCREEN_SHARE", "desk MICROPHONE"}, names)
			require.ElementsMatch(t, ids, shown)
			s.awaitEvents(t, "started")

			res, _ := peerWithKey(t, key[1:]).request(t, http.MethodDelete, s.us.http()+camera.session, "", "")
			require.Equal(t, http.StatusUnauthorized, res.StatusCode)
			res, _ = camera.request(t, http.MethodDelete, s.us.http()+camera.session, "", "")
			require.Equal(t, http.StatusOK, res.StatusCode)
			require.Empty(t, s.awaitState(t, livekit.IngressState_ENDPOINT_INACTIVE, "").Error)
			awaitNoEncoder(t, guest)
			s.awaitEvents(t, "started ended")
		})

		step(t, "the key in the URL", func(t *testing.T) {
			camera := cameraWithKey(t, "")
			camera.open(t, s.us, "/whip/v1/"+key)
			guest.gets(t, encoder)
			s.awaitEvents(t, "started ended started")
			res, body := camera.request(t, http.MethodPatch, s.eu.http()+camera.session, "application/trickle-ice-sdpfrag", iceOf(camera.LocalDescription().SDP), "If-Match", camera.etag)
			require.Equal(t, http.StatusNoContent, res.StatusCode, body)
			res, _ = camera.request(t, http.MethodDelete, s.eu.http()+camera.session, "", "")
			require.Equal(t, http.StatusOK, res.StatusCode)
			s.awaitEvents(t, "started ended started ended")
		})
		require.NotContains(t, s.us.log.String()+s.eu.log.String(), key[1:])
	})
}

func TestWHIPIngressKeyIsWithdrawn(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := newWHIPStudio(t, new(livekit.CreateIngressRequest), nil)
		key, encoder := s.info.StreamKey, &person{name: "encoder"}
		guest := join(t, s.us, "stage", "guest", personOptions{silent: true})
		enable := func(on bool) {
			_, err := s.api.UpdateIngress(t.Context(), &livekit.UpdateIngressRequest{IngressId: s.info.IngressId, Enabled: &on})
			require.NoError(t, err)
		}
		goLive := func(events string) *httpPeer {
			camera := cameraWithKey(t, key)
			camera.open(t, s.eu, "/whip/v1")
			guest.gets(t, encoder)
			s.awaitEvents(t, events)
			return camera
		}

		camera := goLive("started")
		enable(false)
		awaitNoEncoder(t, guest)
		s.awaitState(t, livekit.IngressState_ENDPOINT_INACTIVE, "")
		require.Eventually(t, func() bool { return !camera.connected.Load() }, patience(t), 10*time.Millisecond)
		requireOfferRefused(t, cameraWithKey(t, key), s.us, "/whip/v1", http.StatusForbidden, "the ingress is disabled")
		enable(true)

		goLive("started ended started")
		_, err := lksdk.NewRoomServiceClient(s.us.http(), testKey, testSecret).RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: "stage", Identity: "encoder", RevokeTokenTs: time.Now().Unix()})
		require.NoError(t, err)
		s.awaitState(t, livekit.IngressState_ENDPOINT_INACTIVE, "removed from the room")
		requireOfferRefused(t, cameraWithKey(t, key), s.eu, "/whip/v1", http.StatusForbidden, "the ingress is disabled")
		enable(true)

		camera = goLive("started ended started ended started")
		_, err = s.api.DeleteIngress(t.Context(), &livekit.DeleteIngressRequest{IngressId: s.info.IngressId})
		require.NoError(t, err)
		awaitNoEncoder(t, guest)
		s.awaitEvents(t, "started ended started ended started ended")
		res, _ := camera.request(t, http.MethodDelete, s.us.http()+camera.session, "", "")
		require.Equal(t, http.StatusNotFound, res.StatusCode)
		requireOfferRefused(t, cameraWithKey(t, key), s.eu, "/whip/v1", http.StatusUnauthorized, "its ingress was deleted")
	})
}

func TestWHIPIngressWithTwoEncoders(t *testing.T) {
	for name, same := range map[string]bool{"at one node": true, "at two nodes": false} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				s := newWHIPStudio(t, new(livekit.CreateIngressRequest), nil)
				key, encoder, other := s.info.StreamKey, &person{name: "encoder"}, s.eu
				if same {
					other = s.us
				}
				guest := join(t, s.eu, "stage", "guest", personOptions{silent: true})
				first := cameraWithKey(t, key)
				first.open(t, s.us, "/whip/v1")
				was := s.awaitState(t, livekit.IngressState_ENDPOINT_PUBLISHING, "")

				// A reconnect replaces a connection that looks alive.
				cameraWithKey(t, key).open(t, other, "/whip/v1")
				is := s.awaitState(t, livekit.IngressState_ENDPOINT_PUBLISHING, "", func(v *livekit.IngressState) bool { return v.ResourceId != was.ResourceId })
				require.Eventually(t, func() bool { return !first.connected.Load() }, patience(t), 10*time.Millisecond)
				guest.gets(t, encoder)

				// But two live encoders do not take turns.
				requireOfferRefused(t, cameraWithKey(t, key), s.us, "/whip/v1", http.StatusConflict, "two encoders use this stream key")
				s.awaitState(t, livekit.IngressState_ENDPOINT_PUBLISHING, "two encoders use this stream key")
				awaitEncoder(t, s.us, is, 2)
				guest.gets(t, encoder)
				s.awaitEvents(t, "started ended started")
			})
		})
	}
}

func TestWHIPIngressNamesBadInput(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := newWHIPStudio(t, new(livekit.CreateIngressRequest), nil)
		key := s.info.StreamKey

		unknown := peerWithKey(t, key)
		unknown.send(t, webrtc.MimeTypeVP8, vp8Frame, time.Second)
		unknown.rewrite = strings.NewReplacer("VP8/", "X1/", "VP9/", "X2/", "AV1/", "X3/", "H264/", "X4/", "H265/", "X5/")
		requireOfferRefused(t, unknown, s.eu, "/whip/v1", http.StatusUnprocessableEntity, "codec")
		s.awaitState(t, livekit.IngressState_ENDPOINT_ERROR, "codec")

		silent := openEncoder(t, s.eu, peerWithKey(t, key), webrtc.MimeTypeVP8, "")
		s.awaitState(t, livekit.IngressState_ENDPOINT_BUFFERING, "")
		s.awaitState(t, livekit.IngressState_ENDPOINT_ERROR, "no audio or video arrived")
		require.Eventually(t, func() bool { return !silent.connected.Load() }, patience(t), 10*time.Millisecond)

		flood := peerWithKey(t, key)
		flood.send(t, webrtc.MimeTypeVP8, func(i int) []byte { // 100 Mbit/s
			if !flood.connected.Load() {
				return nil
			}
			return append(vp8Frame(i), make([]byte, 123_500)...)
		}, 10*time.Millisecond)
		flood.open(t, s.eu, "/whip/v1")
		s.awaitState(t, livekit.IngressState_ENDPOINT_ERROR, "more than 50 Mbit/s")
		require.NoError(t, flood.Close())

		gone := cameraWithKey(t, key)
		gone.open(t, s.eu, "/whip/v1")
		s.awaitState(t, livekit.IngressState_ENDPOINT_PUBLISHING, "")
		require.NoError(t, gone.Close())
		s.awaitState(t, livekit.IngressState_ENDPOINT_ERROR, "the stream stalled")
	})
}

// An encoder belongs to the project of its key, and is forwarded to the regions of its room.
func TestWHIPIngressOfAProject(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := newWHIPStudio(t, new(livekit.CreateIngressRequest), nil)
		foreign := s.info.StreamKey
		shop := s.us.newApplication(t, "shop", `"settings":{"regions":["us-east"]}`, `"limits":{"participants":2}`)
		s.api = lksdk.NewIngressClient(s.eu.http(), shop.key, shop.secret)
		var err error
		s.info, err = s.api.CreateIngress(t.Context(), &livekit.CreateIngressRequest{InputType: livekit.IngressInput_WHIP_INPUT, RoomName: "stage", ParticipantIdentity: "encoder"})
		require.NoError(t, err)
		guest := shop.join(t, s.us, "stage", "guest", personOptions{silent: true})

		camera := cameraWithKey(t, "")
		camera.open(t, s.eu, "/whip/v1/"+s.info.StreamKey)
		require.Regexp(t, "^/whip/v1/"+s.info.StreamKey+"/.*-us-east$", camera.session)
		guest.gets(t, &person{name: "encoder"})
		res, _ := peerWithKey(t, foreign).request(t, http.MethodDelete, s.us.http()+strings.Replace(camera.session, s.info.StreamKey+"/", "", 1), "", "")
		require.Equal(t, http.StatusNotFound, res.StatusCode, "another project has no such session")
		s.us.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"limits":{"publisher_kbit":150}}`)
		s.awaitState(t, livekit.IngressState_ENDPOINT_PUBLISHING, "publisher ceiling")
		res, _ = camera.request(t, http.MethodDelete, s.eu.http()+camera.session, "", "")
		require.Equal(t, http.StatusOK, res.StatusCode)
		awaitNoEncoder(t, guest)

		shop.join(t, s.us, "stage", "second", personOptions{silent: true})
		status, body := cameraWithKey(t, s.info.StreamKey).offer(t, s.us, "/whip/v1")
		require.NotEqual(t, http.StatusCreated, status)
		require.Contains(t, body, "participants")
		s.awaitState(t, livekit.IngressState_ENDPOINT_ERROR, "participants")
	})
}

// widthWatcher is a participant that notes the width of the latest keyframe of VP8, and may choose a quality.
type widthWatcher struct {
	width atomic.Uint32
	video atomic.Pointer[lksdk.RemoteTrackPublication]
}

func watchWidths(t *testing.T, n *testNode) *widthWatcher {
	w, cb := new(widthWatcher), lksdk.NewRoomCallback()
	cb.OnTrackSubscribed = func(track *webrtc.TrackRemote, p *lksdk.RemoteTrackPublication, _ *lksdk.RemoteParticipant) {
		if track.Kind() == webrtc.RTPCodecTypeVideo {
			w.video.Store(p)
		}
		var packet *rtp.Packet
		for err := error(nil); err == nil; packet, _, err = track.ReadRTP() {
			if packet == nil {
				continue
			}
			if size := videoheader.InPayload(track.Codec().MimeType, packet.Payload); size.Valid() && track.Codec().MimeType == webrtc.MimeTypeVP8 {
				w.width.Store(size.Width)
			}
		}
	}
	room, err := connectSDK(t, n.url, newHTTPPeer(t, "stage", "viewer").jwt, cb)
	require.NoError(t, err)
	t.Cleanup(room.Disconnect)
	return w
}

func (w *widthWatcher) choose(t *testing.T, quality livekit.VideoQuality, width uint32) {
	t.Helper()
	require.Eventually(t, func() bool { return w.video.Load() != nil }, patience(t), 10*time.Millisecond)
	require.NoError(t, w.video.Load().SetVideoQuality(quality))
	w.width.Store(0)
	require.EventuallyWithT(t, func(c *assert.CollectT) { assert.Equal(c, width, w.width.Load()) }, patience(t), 10*time.Millisecond, "%v", quality)
}

// OBS names its layers 0, 1, 2 from the largest, and ignores requests for keyframes.
func TestWHIPIngressSwitchesSimulcastLayers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := newWHIPStudio(t, new(livekit.CreateIngressRequest), nil)
		e := openEncoder(t, s.us, peerWithKey(t, s.info.StreamKey), webrtc.MimeTypeVP8, "0", "1", "2")
		var sending sync.WaitGroup
		var done atomic.Bool
		defer func() { done.Store(true); sending.Wait() }()
		sending.Go(func() {
			for i := 0; !done.Load(); i++ {
				for layer, width := range []uint16{320, 160, 80} {
					frame := binary.LittleEndian.AppendUint16([]byte{0x11, 0x02, 0x00, 0x9d, 0x01, 0x2a}, width)
					if frame = binary.LittleEndian.AppendUint16(frame, width/2); i%25 == 0 {
						frame[0] = 0x10
					}
					e.sendPicture(t, layer, uint32(i*3600), new(codecs.VP8Payloader).Payload(1200, frame))
				}
				time.Sleep(40 * time.Millisecond)
			}
		})
		s.awaitState(t, livekit.IngressState_ENDPOINT_PUBLISHING, "", func(v *livekit.IngressState) bool {
			var widths []uint32
			for _, l := range v.Tracks[0].Codecs[0].Layers {
				widths = append(widths, l.Width)
			}
			return v.Video.Width == 320 && fmt.Sprint(widths) == "[80 160 320]"
		})
		w := watchWidths(t, s.eu)
		w.choose(t, livekit.VideoQuality_HIGH, 320)
		w.choose(t, livekit.VideoQuality_LOW, 80)
		w.choose(t, livekit.VideoQuality_MEDIUM, 160)
	})
}

// The encoder sends one layer of H.264, and the room gets the two of VP8 that the ingress asks for.
func TestWHIPIngressTranscodes(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	t.Parallel()
	clip := readFrames(t, "../services/recording/track/testdata/h264.mkv")
	s := newWHIPStudio(t, &livekit.CreateIngressRequest{
		Video: &livekit.IngressVideoOptions{Name: "program", EncodingOptions: &livekit.IngressVideoOptions_Options{Options: &livekit.IngressVideoEncodingOptions{
			VideoCodec: livekit.VideoCodec_VP8,
			Layers:     []*livekit.VideoLayer{{Quality: livekit.VideoQuality_LOW, Width: 50, Height: 50}, {Quality: livekit.VideoQuality_HIGH, Width: 100, Height: 100}},
		}}},
	}, func(c *node.Config) { c.Media.Recording.Composers = 1 })
	guest := join(t, s.eu, "stage", "guest", personOptions{silent: true})
	before := ""
	for range 2 { // The second connection gets the only place for transcoding from the first.
		camera := peerWithKey(t, s.info.StreamKey)
		camera.send(t, webrtc.MimeTypeH264, func(i int) []byte { return withStartCodes(clip[i%len(clip)]) }, time.Second/30)
		camera.send(t, webrtc.MimeTypeOpus, opusFrame, 20*time.Millisecond)
		camera.open(t, s.us, "/whip/v1")
		state := s.awaitState(t, livekit.IngressState_ENDPOINT_PUBLISHING, "", func(v *livekit.IngressState) bool { return v.ResourceId != before && len(v.Tracks) == 2 })
		before = state.ResourceId
		require.Equal(t, "video/H264 100", fmt.Sprint(state.Video.MimeType, " ", state.Video.Width))
		var tracks []string
		for _, track := range awaitEncoder(t, s.eu, state, 2).Tracks {
			tracks = append(tracks, track.Name+" "+track.MimeType)
		}
		require.ElementsMatch(t, []string{"program video/VP8", "audio audio/opus"}, tracks)
		guest.gets(t, &person{name: "encoder"})
	}
	w := watchWidths(t, s.eu)
	w.choose(t, livekit.VideoQuality_LOW, 50)
	w.choose(t, livekit.VideoQuality_HIGH, 100)
	require.Zero(t, guest.counter("encoder", webrtc.MimeTypeH264).Load(), "the input is withheld from the room")

	_, err := s.api.UpdateIngress(t.Context(), &livekit.UpdateIngressRequest{IngressId: s.info.IngressId, Enabled: new(false)})
	require.NoError(t, err)
	s.awaitState(t, livekit.IngressState_ENDPOINT_INACTIVE, "")
	awaitNoEncoder(t, guest)
}
