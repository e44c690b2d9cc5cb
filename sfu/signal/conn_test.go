package signal

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestRequestsReachTheSession(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		c, s, _ := f.join(t)
		for _, tc := range []struct {
			msg  *livekit.SignalRequest
			want any
		}{
			{&livekit.SignalRequest{Message: &livekit.SignalRequest_Offer{Offer: &livekit.SessionDescription{Type: "offer", Sdp: "a", Id: 3}}}, offered{"offer", "a", 3}},
			{&livekit.SignalRequest{Message: &livekit.SignalRequest_Answer{Answer: &livekit.SessionDescription{Type: "answer", Sdp: "b", Id: 4}}}, answered{"answer", "b", 4}},
			{&livekit.SignalRequest{Message: &livekit.SignalRequest_Trickle{Trickle: &livekit.TrickleRequest{CandidateInit: "{}", Target: 1, Final: true}}}, trickled{TargetSubscriber, "{}", true}},
			{&livekit.SignalRequest{Message: &livekit.SignalRequest_Mute{Mute: &livekit.MuteTrackRequest{Sid: "TR_1", Muted: true}}}, muted{"TR_1", true}},
			{
				&livekit.SignalRequest{Message: &livekit.SignalRequest_Subscription{Subscription: &livekit.UpdateSubscription{
					TrackSids: []string{"TR_1"}, Subscribe: true, ParticipantTracks: []*livekit.ParticipantTracks{{ParticipantSid: "PA_2", TrackSids: []string{"TR_2", "TR_3"}}},
				}}},
				Subscription{Sources: []mesh.SourceID{"TR_1", "TR_2", "TR_3"}, Subscribe: true},
			},
			{
				&livekit.SignalRequest{Message: &livekit.SignalRequest_TrackSetting{TrackSetting: &livekit.UpdateTrackSettings{
					TrackSids: []string{"TR_1"}, Disabled: true, Quality: livekit.VideoQuality_MEDIUM, Width: 640, Height: 360, Fps: 15, Priority: 2,
				}}},
				TrackSettings{Sources: []mesh.SourceID{"TR_1"}, Disabled: true, Quality: QualityMedium, Width: 640, Height: 360, FPS: 15, Priority: 2},
			},
			{
				&livekit.SignalRequest{Message: &livekit.SignalRequest_SubscriptionPermission{SubscriptionPermission: &livekit.SubscriptionPermission{
					TrackPermissions: []*livekit.TrackPermission{{ParticipantIdentity: "bob", TrackSids: []string{"TR_1"}}, {ParticipantSid: "PA_2", AllTracks: true}},
				}}},
				SubscriptionPermission{Grants: []SubscriptionGrant{{Identity: "bob", Sources: []mesh.SourceID{"TR_1"}}, {Participant: "PA_2", AllSources: true, Sources: []mesh.SourceID{}}}},
			},
			{
				&livekit.SignalRequest{Message: &livekit.SignalRequest_UpdateMetadata{UpdateMetadata: &livekit.UpdateParticipantMetadata{
					Name: "n", Metadata: "m", Attributes: map[string]string{"a": ""}, RequestId: 9,
				}}},
				UpdateMetadata{Name: "n", Metadata: "m", Attributes: map[string]string{"a": ""}, RequestID: 9},
			},
			{
				&livekit.SignalRequest{Message: &livekit.SignalRequest_UpdateAudioTrack{UpdateAudioTrack: &livekit.UpdateLocalAudioTrack{
					TrackSid: "TR_1", Features: []livekit.AudioTrackFeature{livekit.AudioTrackFeature_TF_STEREO, livekit.AudioTrackFeature_TF_NOISE_SUPPRESSION},
				}}},
				UpdateAudioTrack{Source: "TR_1", Features: []int32{0, 4}, Stereo: true},
			},
			{
				&livekit.SignalRequest{Message: &livekit.SignalRequest_UpdateVideoTrack{UpdateVideoTrack: &livekit.UpdateLocalVideoTrack{TrackSid: "TR_1", Width: 1, Height: 2}}},
				UpdateVideoTrack{"TR_1", 1, 2},
			},
			{
				&livekit.SignalRequest{Message: &livekit.SignalRequest_SyncState{SyncState: &livekit.SyncState{
					Offer: &livekit.SessionDescription{Type: "offer"}, Subscription: &livekit.UpdateSubscription{TrackSids: []string{"TR_2"}},
					PublishTracks:            []*livekit.TrackPublishedResponse{{Cid: "c", Track: &livekit.TrackInfo{Sid: "TR_1"}}},
					DataChannels:             []*livekit.DataChannelInfo{{Label: "_reliable", Id: 1, Target: 1}},
					TrackSidsDisabled:        []string{"TR_3"},
					DatachannelReceiveStates: []*livekit.DataChannelReceiveState{{PublisherSid: "PA_2", LastSeq: 5}},
				}}},
				SyncState{
					Offer: &SessionDescription{Type: "offer"}, Subscription: Subscription{Sources: []mesh.SourceID{"TR_2"}},
					Published: []PublishedSource{{"c", "TR_1"}}, DataChannels: []DataChannel{{"_reliable", 1, TargetSubscriber}},
					Disabled: []mesh.SourceID{"TR_3"}, ReceiveStates: []DataReceiveState{{"PA_2", 5}},
				},
			},
			{
				&livekit.SignalRequest{Message: &livekit.SignalRequest_Simulate{Simulate: &livekit.SimulateScenario{Scenario: &livekit.SimulateScenario_SpeakerUpdate{SpeakerUpdate: 3}}}},
				Scenario{SimulateSpeakerUpdate, 3},
			},
		} {
			c.send(tc.msg)
			require.Equal(t, tc.want, s.next(t))
		}

		c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_SyncState{SyncState: &livekit.SyncState{
			DataSubscription: &livekit.UpdateDataSubscription{Updates: []*livekit.UpdateDataSubscription_Update{{TrackSid: "DTR_1", Subscribe: true}}},
		}}})
		require.IsType(t, SyncState{}, s.next(t))
		require.Equal(t, []DataSubscription{{Track: "DTR_1", Subscribe: true}}, s.next(t), "a client that resumes names its data tracks")
		// Unknown content is ignored: an empty message, an unset scenario, a field of a later protocol (number 1000, varint 1).
		c.send(&livekit.SignalRequest{})
		c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Simulate{Simulate: &livekit.SimulateScenario{}}})
		c.write(websocket.MessageBinary, []byte{0xc0, 0x3e, 0x01})

		c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Leave{Leave: &livekit.LeaveRequest{Reason: livekit.DisconnectReason_CLIENT_INITIATED}}})
		require.Equal(t, LeaveClientInitiated, s.next(t))
		leave := c.recv().GetLeave()
		require.Equal(t, livekit.DisconnectReason_CLIENT_INITIATED, leave.GetReason())
		require.Equal(t, livekit.LeaveRequest_DISCONNECT, leave.GetAction())
		require.Equal(t, websocket.StatusNormalClosure, c.closeError().Code)
		require.NoError(t, s.waitClosed(t))
		require.EqualValues(t, 2, f.metric(t, "messages_total", "in", "unknown"))
		require.EqualValues(t, 1, f.metric(t, "messages_total", "in", "offer"))
		require.EqualValues(t, 1, f.metric(t, "messages_total", "out", "join"))
		require.Zero(t, f.metric(t, "connections"))
	})
}

func TestPing(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		c, _, _ := f.join(t)
		c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Ping{Ping: 42}})
		require.NotZero(t, c.recv().GetPong())
		c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_PingReq{PingReq: &livekit.Ping{Timestamp: 43}}})
		pong := c.recv().GetPongResp()
		require.EqualValues(t, 43, pong.GetLastPingTimestamp())
		require.NotZero(t, pong.GetTimestamp())
	})
}

func TestRefusedRequestsAreAnswered(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		c, _, _ := f.join(t)
		refused := func(m *livekit.SignalRequest, reason livekit.RequestResponse_Reason) *livekit.RequestResponse {
			t.Helper()
			c.send(m)
			r := c.recv().GetRequestResponse()
			require.Equal(t, reason, r.GetReason())
			require.NotEmpty(t, r.GetMessage())
			return r
		}
		r := refused(&livekit.SignalRequest{Message: &livekit.SignalRequest_AddTrack{AddTrack: &livekit.AddTrackRequest{Cid: "c", Type: livekit.TrackType_DATA}}}, livekit.RequestResponse_UNSUPPORTED_TYPE)
		require.Equal(t, "c", r.GetAddTrack().GetCid())
		r = refused(&livekit.SignalRequest{Message: &livekit.SignalRequest_AddTrack{AddTrack: &livekit.AddTrackRequest{Cid: "c", Name: strings.Repeat("n", 300)}}}, livekit.RequestResponse_LIMIT_EXCEEDED)
		require.Equal(t, "c", r.GetAddTrack().GetCid())
		r = refused(&livekit.SignalRequest{Message: &livekit.SignalRequest_UpdateMetadata{UpdateMetadata: &livekit.UpdateParticipantMetadata{RequestId: 5, Metadata: strings.Repeat("m", 513<<10)}}}, livekit.RequestResponse_LIMIT_EXCEEDED)
		require.EqualValues(t, 5, r.GetRequestId())
		r = refused(&livekit.SignalRequest{Message: &livekit.SignalRequest_GetDataBlobRequest{GetDataBlobRequest: &livekit.GetDataBlobRequest{RequestId: 6}}}, livekit.RequestResponse_UNSUPPORTED_TYPE)
		require.EqualValues(t, 6, r.GetRequestId())
	})
}

func TestTextMode(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		c, s, conn := f.join(t)
		c.write(websocket.MessageText, []byte(`{"mute":{"sid":"TR_1","muted":true},"future":1}`))
		require.Equal(t, muted{"TR_1", true}, s.next(t))
		conn.SendMute("TR_2", true)
		typ, b, err := c.read()
		require.NoError(t, err)
		require.Equal(t, websocket.MessageText, typ)
		m := new(livekit.SignalResponse)
		require.NoError(t, protojson.Unmarshal(b, m))
		require.Equal(t, "TR_2", m.GetMute().GetSid())
		c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Mute{Mute: &livekit.MuteTrackRequest{Sid: "TR_3"}}}) // and back
		require.Equal(t, muted{"TR_3", false}, s.next(t))
		conn.SendMute("TR_4", true)
		require.Equal(t, "TR_4", c.recv().GetMute().GetSid())
	})
}

// Invalid messages close the client's own connection, with a reason.
func TestMalformedFrames(t *testing.T) {
	many := make([]string, maxListed+1)
	over, err := proto.Marshal(&livekit.SignalRequest{Message: &livekit.SignalRequest_Subscription{Subscription: &livekit.UpdateSubscription{TrackSids: many}}})
	require.NoError(t, err)
	for name, tc := range map[string]struct {
		typ    websocket.MessageType
		frame  []byte
		code   websocket.StatusCode
		metric string
	}{
		"binary":   {websocket.MessageBinary, []byte{0x0a, 0xff}, 1007, malformedDecode},
		"text":     {websocket.MessageText, []byte("{nonsense"), 1007, malformedDecode},
		"over":     {websocket.MessageBinary, over, 1008, malformedLimit},
		"10 MB":    {websocket.MessageBinary, make([]byte, 10<<20), 1009, malformedSize},
		"one over": {websocket.MessageBinary, make([]byte, 1<<20+1), 1009, malformedSize},
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				f := newFixture(t)
				other, otherSession, _ := f.join(t)
				c, s, _ := f.join(t)
				c.write(tc.typ, tc.frame)
				ce := c.closeError()
				require.Equal(t, tc.code, ce.Code)
				require.NotEmpty(t, ce.Reason)
				require.ErrorIs(t, s.waitClosed(t), ErrMalformed)
				require.EqualValues(t, 1, f.metric(t, "malformed_frames_total", tc.metric))
				other.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Mute{Mute: &livekit.MuteTrackRequest{Sid: "TR_1"}}})
				require.Equal(t, muted{"TR_1", false}, otherSession.next(t))
			})
		})
	}
}

// An offer of one megabyte is accepted.
func TestLargestFrame(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		c, s, _ := f.join(t)
		sdp := strings.Repeat("s", 1<<20-64)
		c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Offer{Offer: &livekit.SessionDescription{Sdp: sdp}}})
		require.Len(t, s.next(t).(offered).SDP, len(sdp))
	})
}

// A client that declares a huge frame and then stalls cannot hold the connection open during the close handshake.
func TestStalledFrameIsCutOff(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t, func(c *Config) { c.CloseTimeout = 50 * time.Millisecond })
		var raw net.Conn
		c := f.dial(t, "/rtc", queryV0(t), &websocket.DialOptions{HTTPClient: &http.Client{Transport: &http.Transport{
			DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
				var err error
				raw, err = f.connect(ctx, network, addr)
				return raw, err
			},
		}}})
		s := f.session(t)
		require.NotNil(t, c.recv().GetJoin())
		// FIN+binary, masked, 2^40 bytes announced, a little more than the limit sent.
		_, err := raw.Write(append([]byte{0x82, 0xff, 0, 0, 1, 0, 0, 0, 0, 0, 1, 2, 3, 4}, make([]byte, 1<<20+1)...))
		require.NoError(t, err)
		require.ErrorIs(t, s.waitClosed(t), ErrMalformed)
	})
}

func TestSlowClient(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t, func(c *Config) { c.QueueMessages = 8 })
		_, s, conn := f.join(t)
		done := make(chan struct{})
		go func() { // never blocks, whatever the client does
			defer close(done)
			big := strings.Repeat("x", 1<<20)
			for range 1000 {
				select {
				case <-conn.Done():
					return
				default:
					conn.SendRefreshToken(big)
				}
			}
		}()
		select {
		case <-done:
		case <-time.After(patience):
			require.Fail(t, "the sender is blocked")
		}
		require.ErrorIs(t, s.waitClosed(t), ErrSlowClient)
		require.EqualValues(t, 1, f.metric(t, "slow_client_closes_total", closeQueue))
		conn.SendRefreshToken("after the end")
		conn.Close(CloseNormal, "again")
	})
}

func TestWriteTimeout(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t, func(c *Config) { c.WriteTimeout, c.QueueBytes = 50*time.Millisecond, 1<<30 })
		_, s, conn := f.join(t)
		conn.SendRefreshToken(strings.Repeat("x", 2*testnet.TCPBufferBytes))
		require.ErrorIs(t, s.waitClosed(t), ErrSlowClient)
		require.EqualValues(t, 1, f.metric(t, "slow_client_closes_total", closeWrite))
	})
}

// The deadline of a message does not outlast it: the library writes control frames on the same socket.
func TestPingIsAnsweredLongAfterAMessage(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t, func(c *Config) { c.WriteTimeout, c.QuietInterval = 200*time.Millisecond, time.Hour })
		c, _, _ := f.join(t)
		c.ws.CloseRead(t.Context())
		for end := time.Now().Add(400 * time.Millisecond); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			require.NoError(t, c.ws.Ping(ctx))
			cancel()
		}
	})
}

func TestSilentClientTimesOut(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t, func(c *Config) { c.PingInterval, c.ReadTimeout = 50*time.Millisecond, 300*time.Millisecond })
		_, s, _ := f.join(t) // the client does not read, so the pings are not answered
		require.ErrorIs(t, s.waitClosed(t), ErrReadTimeout)
		require.EqualValues(t, 1, f.metric(t, "read_timeouts_total"))
	})
}

func TestClientThatTalksIsNotPinged(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t, func(c *Config) { c.PingInterval = 10 * time.Millisecond })
		var pings atomic.Int32
		c := f.dial(t, "/rtc", queryV0(t), &websocket.DialOptions{OnPingReceived: func(context.Context, []byte) bool { pings.Add(1); return false }})
		conn := f.session(t).conn(t)
		require.NotNil(t, c.recv().GetJoin())
		require.Eventually(t, func() bool { return conn.lastReceived.Load() != 0 }, patience, time.Millisecond)
		conn.lastReceived.Store(time.Now().Add(time.Hour).UnixNano()) // as if a message had always just arrived
		conn.SendRefreshToken("after the earlier pings")
		c.recv()
		before := pings.Load()
		c.ws.CloseRead(t.Context())
		time.Sleep(100 * time.Millisecond)
		require.LessOrEqual(t, pings.Load(), before+1, "one may have been under way")
	})
}

func TestPongsKeepTheConnection(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t, func(c *Config) { c.PingInterval, c.ReadTimeout = 20*time.Millisecond, 2*time.Second })
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		pings := make(chan struct{}, 1024)
		c := f.dial(t, "/rtc", queryV0(t), &websocket.DialOptions{OnPingReceived: func(context.Context, []byte) bool { pings <- struct{}{}; return true }})
		go func() {
			for {
				if _, _, err := c.ws.Read(ctx); err != nil {
					return
				}
			}
		}()
		for range 3 { // pings come one at a time: the second means that the first was answered
			select {
			case <-pings:
			case <-ctx.Done():
				require.Fail(t, "no ping")
			}
		}
		require.EqualValues(t, 1, f.metric(t, "connections"))
	})
}

// SDKs resume after ClientPingTimeout without a message. So a client gets unsolicited pongs, beginning after the session's first message,
// as long as something is received from it.
func TestUnsolicitedPongs(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t, func(c *Config) { c.QuietInterval, c.LossyInterval = 10*time.Millisecond, 10*time.Millisecond })
		c, _, _ := f.join(t)
		for range 3 {
			c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Ping{Ping: 1}})
			for range 3 { // one is the answer
				require.NotZero(t, c.recv().GetPong())
			}
		}
		f.server.mu.Lock()
		for conn := range f.server.conns {
			conn.lastReceived.Store(time.Now().Add(-time.Hour).UnixNano())
		}
		f.server.mu.Unlock()
		sent := func() float64 { return f.metric(t, "messages_total", "out", "pong") }
		require.Eventually(t, func() bool {
			before := sent()
			time.Sleep(10 * 10 * time.Millisecond)
			return sent() == before
		}, patience, time.Millisecond)
	})
}

// SDKs that count from their next ping have to send one often. The others get pongs for the whole time between two.
func TestPingIntervalDependsOnTheSDK(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		for sdk, seconds := range map[string]int32{"js": 60, "go": 60, "swift": 1, "android": 1, "": 1} {
			f := newFixture(t, func(c *Config) { c.QuietInterval, c.RarePingInterval = 10*time.Millisecond, time.Minute })
			c := f.dial(t, "/rtc", queryV0(t, "sdk", sdk))
			conn := f.session(t).conn(t)
			require.Equal(t, seconds, c.recv().GetJoin().GetPingInterval(), sdk)
			if seconds > 1 {
				require.NotZero(t, c.recv().GetPong())
				conn.lastReceived.Store(time.Now().Add(-10 * time.Second).UnixNano())
				before := f.metric(t, "messages_total", "out", "pong")
				require.Eventually(t, func() bool { return f.metric(t, "messages_total", "out", "pong") > before+3 }, patience, time.Millisecond)
			}
		}
	})
}

func TestCloseSendsTheQueueFirst(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		c, s, conn := f.join(t)
		for range 100 {
			conn.SendMute("TR_1", true)
		}
		conn.SendLeave(LeaveParticipantRemoved, ActionDisconnect)
		conn.Close(ClosePolicy, strings.Repeat("r", 200))
		conn.SendMute("never", true)
		for range 100 {
			require.Equal(t, "TR_1", c.recv().GetMute().GetSid())
		}
		leave := c.recv().GetLeave()
		require.Equal(t, livekit.DisconnectReason_PARTICIPANT_REMOVED, leave.GetReason())
		require.False(t, leave.GetCanReconnect())
		ce := c.closeError()
		require.Equal(t, websocket.StatusPolicyViolation, ce.Code)
		require.Len(t, ce.Reason, 123)
		require.NoError(t, s.waitClosed(t))
	})
}

func TestShutdown(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		c, s, _ := f.join(t)
		stopped := make(chan error, 1)
		go func() { stopped <- f.stop() }()
		leave := c.recv().GetLeave()
		require.Equal(t, livekit.DisconnectReason_SERVER_SHUTDOWN, leave.GetReason())
		require.Equal(t, livekit.LeaveRequest_RECONNECT, leave.GetAction())
		require.Equal(t, websocket.StatusGoingAway, c.closeError().Code)
		require.ErrorIs(t, s.waitClosed(t), ErrShutdown)
		require.NoError(t, <-stopped)

		resp, err := f.client.Get(f.http.URL + "/rtc/validate")
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode)
	})
}

// A client that does not answer the close does not hold up the shutdown.
func TestShutdownIsBounded(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t, func(c *Config) { c.ShutdownTimeout, c.CloseTimeout = 100*time.Millisecond, 50*time.Millisecond })
		_, s, _ := f.join(t)
		require.NoError(t, f.stop())
		require.ErrorIs(t, s.waitClosed(t), ErrShutdown)
	})
}

func TestFailedUpgradeEndsTheSession(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		req, err := http.NewRequest(http.MethodGet, f.http.URL+"/rtc?"+queryV0(t).Encode(), nil)
		require.NoError(t, err)
		req.Header.Set("Upgrade", "websocket") // no key, no version: not an upgrade after all
		resp, err := f.client.Do(req)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.GreaterOrEqual(t, resp.StatusCode, 400)
		e, ok := f.session(t).next(t).(closed)
		require.True(t, ok)
		require.Error(t, e.err)
		require.EqualValues(t, 1, f.metric(t, "joins_total", joinUpgrade))
	})
}

func TestJoinerWithoutSession(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		f.joiner.session = func(JoinRequest) Session { return nil }
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		_, resp, err := websocket.Dial(ctx, f.http.URL+"/rtc?"+queryV0(t).Encode(), &websocket.DialOptions{HTTPClient: f.client})
		require.Error(t, err)
		require.Equal(t, http.StatusInternalServerError, resp.StatusCode)
	})
}

// A patient client gets answers to its pings and nothing else, and more pongs only if its pings are late.
func TestPatientClientNeedsFewPongs(t *testing.T) {
	pongs := func(patient bool, pingEvery time.Duration) (n float64) {
		testbubble.Run(t, func(t *testing.T) {
			d := DefaultConfig()
			f := newFixture(t, func(c *Config) { c.QuietInterval, c.LossyInterval = d.QuietInterval, d.LossyInterval })
			c := f.dial(t, "/rtc", queryV0(t, "sdk", "js"))
			conn := f.session(t).conn(t)
			c.recv()
			conn.SendJoin(JoinResponse{Patient: patient})
			require.Equal(t, map[bool]int32{false: 2, true: 6}[patient], c.recv().GetJoin().GetPingTimeout())
			for range 10 {
				c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Ping{Ping: 1}})
				time.Sleep(pingEvery)
			}
			n = f.metric(t, "messages_total", "out", "pong")
		})
		return n
	}
	require.EqualValues(t, 30, pongs(false, 3*time.Second))
	require.EqualValues(t, 10, pongs(true, 3*time.Second))
	require.Greater(t, pongs(false, 3500*time.Millisecond), 300.0)
	require.InDelta(t, 30, pongs(true, 3500*time.Millisecond), 10)
}

// SDKs send each ping in both forms. A client gets the two answers together, unless it times the first.
func TestBothPongsLeaveAtOnce(t *testing.T) {
	for _, client := range []struct {
		sdk               string
		patient, together bool
	}{{"swift", true, true}, {"js", false, true}, {"swift", false, false}} {
		testbubble.Run(t, func(t *testing.T) {
			f := newFixture(t, func(c *Config) { c.PatientPingTimeout, c.RarePingInterval = 2*c.QuietInterval, 3*time.Second })
			c := f.dial(t, "/rtc", queryV0(t, "sdk", client.sdk))
			conn := f.session(t).conn(t)
			c.recv()
			conn.SendJoin(JoinResponse{Patient: client.patient})
			c.recv()
			for round := range 3 {
				synctest.Wait() // a writer that is still awake would take the pong along
				c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Ping{Ping: 1}})
				time.Sleep(100 * time.Millisecond)
				waits := f.metric(t, "messages_total", "out", "pong") == float64(round)
				require.Equal(t, client.together && round > 0, waits, "%+v, round %d", client, round)
				c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_PingReq{PingReq: &livekit.Ping{Timestamp: 1}}})
				require.NotZero(t, c.recv().GetPong())
				require.NotNil(t, c.recv().GetPongResp())
			}
		})
	}
}

// A browser whose ping_req is held up by packet loss still hears from the node after each QuietInterval.
func TestLatePingReqCausesNoSilence(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		d := DefaultConfig()
		f := newFixture(t, func(c *Config) { c.QuietInterval, c.LossyInterval = d.QuietInterval, d.LossyInterval })
		c := f.dial(t, "/rtc", queryV0(t, "sdk", "js"))
		c.recv()
		for after := time.Duration(0); after < d.QuietInterval; after += 70 * time.Millisecond {
			c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_PingReq{PingReq: &livekit.Ping{Timestamp: 1}}})
			for c.recv().GetPongResp() == nil { // skips the pongs
			}
			heard := time.Now()
			time.Sleep(after)
			c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Ping{Ping: 1}})
			require.NotZero(t, c.recv().GetPong())
			require.LessOrEqual(t, time.Since(heard), d.QuietInterval)
		}
	})
}

// The Go SDK sends such a leave before a full reconnect, and closes for good at a reply.
func TestLeaveWithoutAReasonGetsNoReply(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		c, s, _ := newFixture(t).join(t)
		c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Leave{Leave: &livekit.LeaveRequest{}}})
		require.Equal(t, LeaveUnknown, s.next(t))
		_, _, err := c.read()
		require.Equal(t, websocket.StatusNormalClosure, websocket.CloseStatus(err))
		require.NoError(t, s.waitClosed(t))
	})
}
