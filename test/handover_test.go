package test

import (
	"encoding/base64"
	"encoding/json"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/handover"
	nodemedia "github.com/meridian-sfu/meridian/sfu/media"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testbubble/pionnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// mover is a client with one peer connection that resumes as a browser does, which the Go SDK cannot.
type mover struct {
	signalling
	pc    *webrtc.PeerConnection
	host  *testnet.Host
	heard atomic.Int64 // packets
}

func (m *mover) dial(t *testing.T, n *testNode, jwt string, join *livekit.JoinRequest) {
	t.Helper()
	join.ClientInfo = &livekit.ClientInfo{Sdk: livekit.ClientInfo_JS, Protocol: 16}
	join.ConnectionSettings = &livekit.ConnectionSettings{AutoSubscribe: true}
	b, err := proto.Marshal(join)
	require.NoError(t, err)
	b, err = proto.Marshal(&livekit.WrappedJoinRequest{JoinRequest: b})
	require.NoError(t, err)
	query := url.Values{"access_token": {jwt}, "join_request": {base64.URLEncoding.EncodeToString(b)}}
	ws, _, err := websocket.Dial(t.Context(), n.url+"/rtc/v1?"+query.Encode(), nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = ws.CloseNow() })
	m.ws = ws
}

func (m *mover) say(t *testing.T, request *livekit.SignalRequest) {
	t.Helper()
	b, err := proto.Marshal(request)
	require.NoError(t, err)
	require.NoError(t, m.ws.Write(t.Context(), websocket.MessageBinary, b))
}

// until is await for a client that keeps the tokens and the candidates that come meanwhile.
func (m *mover) until(t *testing.T, wanted func(*livekit.SignalResponse) bool) *livekit.SignalResponse {
	t.Helper()
	return m.await(t, func(r *livekit.SignalResponse) bool {
		if r.GetRefreshToken() != "" {
			m.next = r.GetRefreshToken()
		}
		if r.GetTrickle() != nil {
			var c webrtc.ICECandidateInit
			require.NoError(t, json.Unmarshal([]byte(r.GetTrickle().GetCandidateInit()), &c))
			require.NoError(t, m.pc.AddICECandidate(c))
		}
		return wanted(r)
	})
}

func (m *mover) negotiate(t *testing.T, restart bool) {
	t.Helper()
	first := m.pc.RemoteDescription() == nil
	offer, err := m.pc.CreateOffer(&webrtc.OfferOptions{ICERestart: restart})
	require.NoError(t, err)
	require.NoError(t, m.pc.SetLocalDescription(offer))
	m.say(t, &livekit.SignalRequest{Message: &livekit.SignalRequest_Offer{Offer: &livekit.SessionDescription{Type: "offer", Sdp: offer.SDP}}})
	answer := m.until(t, func(r *livekit.SignalResponse) bool { return r.GetAnswer() != nil }).GetAnswer()
	require.NoError(t, m.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: answer.GetSdp()}))
	if first || restart {
		m.until(t, func(r *livekit.SignalResponse) bool {
			return strings.Contains(r.GetTrickle().GetCandidateInit(), " udp ")
		})
	}
}

// newMover joins a room, publishes a microphone, and receives one. The client sends whenever speak is called.
func newMover(t *testing.T, n *testNode, jwt string) (m *mover, published *livekit.TrackPublishedResponse, speak func()) {
	t.Helper()
	var settings webrtc.SettingEngine
	host := testbubble.NewHost(t)
	pionnet.Attach(&settings, host)
	pc, err := webrtc.NewAPI(webrtc.WithSettingEngine(settings)).NewPeerConnection(webrtc.Configuration{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = pc.Close() })
	m = &mover{pc: pc, host: host}
	pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		for _, _, err := track.ReadRTP(); err == nil; _, _, err = track.ReadRTP() {
			m.heard.Add(1)
		}
	})
	mic, err := webrtc.NewTrackLocalStaticSample(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2}, "mic", "stream")
	require.NoError(t, err)
	_, err = pc.AddTransceiverFromTrack(mic, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
	require.NoError(t, err)
	_, err = pc.AddTransceiverFromKind(webrtc.RTPCodecTypeAudio, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
	require.NoError(t, err)

	m.dial(t, n, jwt, &livekit.JoinRequest{})
	m.joined = m.until(t, func(r *livekit.SignalResponse) bool { return r.GetJoin() != nil }).GetJoin()
	m.say(t, &livekit.SignalRequest{Message: &livekit.SignalRequest_AddTrack{
		AddTrack: &livekit.AddTrackRequest{Cid: "mic", Type: livekit.TrackType_AUDIO, Source: livekit.TrackSource_MICROPHONE},
	}})
	published = m.until(t, func(r *livekit.SignalResponse) bool { return r.GetTrackPublished() != nil }).GetTrackPublished()
	m.negotiate(t, false)
	time.Sleep(time.Second)
	m.negotiate(t, false) // The node has subscribed it meanwhile.
	return m, published, func() { _ = mic.WriteSample(media.Sample{Data: opusFrame(0), Duration: 20 * time.Millisecond}) }
}

// Pion never repeats a DTLS handshake, so its media can go on only under the keys of the first node. The client knows only the draining node, which
// also has to forward its signalling.
func TestDrainHandsOverAConnection(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		bob := join(t, nodes[1], "r", "bob", personOptions{})
		time.Sleep(time.Second)
		alice, published, speak := newMover(t, nodes[0], mintFor(t, "r", token.Claims{Identity: "alice"}))
		talk := func(when string) {
			t.Helper()
			heard, said := alice.heard.Load(), bob.counter("alice", "audio").Load()
			for range 150 {
				speak()
				time.Sleep(20 * time.Millisecond)
			}
			require.Greater(t, alice.heard.Load()-heard, int64(100), "alice hears bob %s", when)
			require.Greater(t, bob.counter("alice", "audio").Load()-said, int64(100), "bob hears alice %s", when)
		}
		talk("before the drain")

		nodes[0].askDrain(t, http.MethodPost, "/v1/drain?within=40s")
		leave := alice.until(t, func(r *livekit.SignalResponse) bool { return r.GetLeave() != nil }).GetLeave()
		require.Equal(t, livekit.LeaveRequest_RESUME, leave.GetAction())
		_ = alice.ws.CloseNow()
		alice.dial(t, nodes[0], alice.next, &livekit.JoinRequest{Reconnect: true, ParticipantSid: alice.joined.GetParticipant().GetSid()})
		alice.until(t, func(r *livekit.SignalResponse) bool { return r.GetReconnect() != nil })
		alice.say(t, &livekit.SignalRequest{Message: &livekit.SignalRequest_SyncState{SyncState: &livekit.SyncState{
			Answer: &livekit.SessionDescription{Type: "answer", Sdp: alice.pc.RemoteDescription().SDP}, PublishTracks: []*livekit.TrackPublishedResponse{published},
		}}})
		alice.negotiate(t, true)
		talk("during the move")

		_, metrics := nodes[1].page(t, "/metrics")
		require.EqualValues(t, 1, sumMetric(t, metrics, `meridian_sfm_handovers_total{result="ok"}`))
		require.Zero(t, nodes[0].rooms.Attached())
		require.Equal(t, 1, nodes[0].drainStatus(t).PassedOn)
		talk("after the move")
	})
}

// A participant has moved once its subscriber connection has. On a slow device the publisher connection follows seconds later.
func TestConnectionIsReleasedAfterItsParticipantHasMoved(t *testing.T) {
	t.Run("the node stays", func(t *testing.T) { releaseLate(t, false) })
	t.Run("the node stops", func(t *testing.T) { releaseLate(t, true) })
}

func releaseLate(t *testing.T, stops bool) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		join(t, nodes[1], "r", "bob", personOptions{silent: true})
		alice, _, _ := newMover(t, nodes[0], mintFor(t, "r", token.Claims{Identity: "alice"}))
		_ = alice.ws.CloseNow()
		time.Sleep(200 * time.Millisecond)
		here, there := net.Pipe()
		go nodes[0].rooms.ServeHandover(nodes[1].cfg.ID, there)
		arrival, err := handover.Request{Room: "r", Participant: mesh.ParticipantID(alice.joined.GetParticipant().GetSid())}.Ask(t.Context(), here)
		require.NoError(t, err)

		joinWith(t, nodes[1], alice.next, "alice", personOptions{silent: true})
		require.Eventually(t, func() bool { return nodes[0].rooms.Attached() == 0 }, patience(t), 20*time.Millisecond)
		if stops {
			var stopping sync.WaitGroup
			stopping.Go(nodes[0].stop)
			defer stopping.Wait()
		}
		time.Sleep(4 * time.Second)
		began := time.Now()
		arrival.Release()
		arrival.Run(func(_ nodemedia.Release, err error) { require.NoError(t, err) })
		require.Less(t, time.Since(began), 3*time.Second, "the former node closes its endpoint")
	})
}
