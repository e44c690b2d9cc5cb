package test

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/pion/interceptor"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// dataClient is a client with its own implementation of the protocol, for tests that the Go SDK does not support. It sends data and no media.
type dataClient struct {
	t        *testing.T
	name     string
	url      string // of its node, including the token
	pub, sub *webrtc.PeerConnection
	up       map[string]*webrtc.DataChannel

	mu         sync.Mutex
	ws         *websocket.Conn
	answers    []*livekit.SignalResponse
	codecs     []*livekit.Codec // that it may publish
	people     map[string]*livekit.ParticipantInfo
	speaking   map[string]bool
	got        map[string][][]byte // by channel
	open       map[string]bool
	early      []webrtc.ICECandidateInit   // guarded by mu; for sub, before its offer
	gate       chan struct{}               // guarded by mu; the client reads reliable messages after it is closed
	media      atomic.Int64                // packets
	deaf       bool                        // guarded by mu; offers are not answered
	unanswered *livekit.SessionDescription // guarded by mu; the offer that arrived while deaf
}

// dataNetworks are the networks clients may use; empty: UDP.
var dataNetworks []webrtc.NetworkType

func joinForData(t *testing.T, n *testNode, room, name string) *dataClient {
	t.Helper()
	c := enterForData(t, n, name, token.Grant{RoomJoin: true, Room: room}, false)
	c.eventually("channels open", func() bool { return len(c.open) == 6 })
	return c
}

// enterForData is joinForData with any grant. If deaf is set, the client does not answer offers until listen is called.
func enterForData(t *testing.T, n *testNode, name string, grant token.Grant, deaf bool) *dataClient {
	t.Helper()
	jwt, err := token.Mint(testKey, testSecret, token.Claims{Identity: mesh.Identity(name), Grant: grant}, time.Hour, time.Now())
	require.NoError(t, err)
	c := &dataClient{
		t: t, name: name, url: n.url + "/rtc?protocol=16&access_token=" + jwt, up: map[string]*webrtc.DataChannel{}, people: map[string]*livekit.ParticipantInfo{},
		speaking: map[string]bool{}, got: map[string][][]byte{}, open: map[string]bool{}, deaf: deaf, gate: make(chan struct{}),
	}
	close(c.gate)
	c.pub, c.sub = c.connection(livekit.SignalTarget_PUBLISHER), c.connection(livekit.SignalTarget_SUBSCRIBER)
	ordered, again := false, uint16(0)
	for label, init := range map[string]*webrtc.DataChannelInit{"_reliable": nil, "_lossy": {Ordered: &ordered, MaxRetransmits: &again}, sfu.LabelDataTracks: {Ordered: &ordered, MaxRetransmits: &again}} {
		dc, err := c.pub.CreateDataChannel(label, init)
		require.NoError(t, err)
		c.up[label] = dc
		dc.OnOpen(func() { c.note(func() { c.open["up"+label] = true }) })
	}
	c.sub.OnDataChannel(func(dc *webrtc.DataChannel) {
		dc.OnOpen(func() { c.note(func() { c.open["down"+dc.Label()] = true }) })
		dc.OnMessage(func(m webrtc.DataChannelMessage) {
			if dc.Label() == "_reliable" {
				var gate chan struct{}
				c.note(func() { gate = c.gate })
				<-gate
			}
			c.note(func() { c.got[dc.Label()] = append(c.got[dc.Label()], m.Data) })
		})
	})
	c.sub.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		for {
			if _, _, err := track.ReadRTP(); err != nil {
				return
			}
			c.media.Add(1)
		}
	})
	t.Cleanup(func() {
		_ = c.pub.Close()
		_ = c.sub.Close()
	})
	c.dial("")
	c.offer(1)
	c.eventually("may send", func() bool { return c.open["up_reliable"] && c.open["up_lossy"] && c.open["up"+sfu.LabelDataTracks] })
	return c
}

// dial opens the signalling connection.
func (c *dataClient) dial(query string) {
	c.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ws, _, err := websocket.Dial(ctx, c.url+query, nil)
	require.NoError(c.t, err)
	ws.SetReadLimit(1 << 20)
	c.note(func() { c.ws = ws })
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.read(ctx, ws)
	}()
	c.t.Cleanup(func() {
		cancel()
		<-ended
		_ = ws.CloseNow()
	})
}

// disconnectSignal closes the signalling connection, and drops the messages received over it.
func (c *dataClient) disconnectSignal() {
	c.note(func() { _, c.answers = c.ws.CloseNow(), nil })
}

// resume reconnects and resumes the session.
func (c *dataClient) resume() {
	c.t.Helper()
	var id string
	c.note(func() { id = c.people[c.name].GetSid() })
	c.dial(fmt.Sprintf("&reconnect=1&reconnect_reason=%d&sid=%s", signal.ReconnectSignalLost, id))
}

func (c *dataClient) offer(id uint32) {
	c.t.Helper()
	offer, err := c.pub.CreateOffer(nil)
	require.NoError(c.t, err)
	require.NoError(c.t, c.pub.SetLocalDescription(offer))
	c.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_Offer{Offer: &livekit.SessionDescription{Type: "offer", Sdp: offer.SDP, Id: id}}})
}

// pauseReading makes the client stop reading reliable messages until the test ends or the returned function is called.
func (c *dataClient) pauseReading() (resumeReading func()) {
	gate := make(chan struct{})
	c.note(func() { c.gate = gate })
	resumeReading = sync.OnceFunc(func() { close(gate) })
	c.t.Cleanup(resumeReading)
	return resumeReading
}

// listen answers the offer that arrived while the client was deaf.
func (c *dataClient) listen() {
	c.t.Helper()
	c.eventually("was offered to listen", func() bool { return c.unanswered != nil })
	var offer *livekit.SessionDescription
	c.note(func() { c.deaf, offer = false, c.unanswered })
	require.NoError(c.t, c.answer(offer))
}

func (c *dataClient) connection(target livekit.SignalTarget) *webrtc.PeerConnection {
	var se webrtc.SettingEngine
	se.SetIncludeLoopbackCandidate(true)
	se.SetNetworkTypes(dataNetworks)
	attach(c.t, &se)
	silent := &interceptor.Registry{} // without interceptors the client sends no reports about received media
	pc, err := webrtc.NewAPI(webrtc.WithSettingEngine(se), webrtc.WithInterceptorRegistry(silent)).NewPeerConnection(webrtc.Configuration{})
	require.NoError(c.t, err)
	pc.OnICECandidate(func(x *webrtc.ICECandidate) {
		if x != nil {
			text, _ := json.Marshal(x.ToJSON())
			c.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_Trickle{Trickle: &livekit.TrickleRequest{CandidateInit: string(text), Target: target}}})
		}
	})
	return pc
}

func (c *dataClient) say(m *livekit.SignalRequest) {
	b, err := proto.Marshal(m)
	c.mu.Lock()
	ws := c.ws
	c.mu.Unlock()
	if err == nil {
		err = ws.Write(context.Background(), websocket.MessageBinary, b)
	}
	if err != nil {
		c.t.Logf("%s: %v", c.name, err) // the test ends, or a later call fails
	}
}

func (c *dataClient) read(ctx context.Context, ws *websocket.Conn) {
	for {
		_, b, err := ws.Read(ctx)
		m := new(livekit.SignalResponse)
		if err != nil || proto.Unmarshal(b, m) != nil {
			return
		}
		switch v := m.Message.(type) {
		case *livekit.SignalResponse_Answer:
			err = c.pub.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: v.Answer.Sdp})
		case *livekit.SignalResponse_Offer:
			deaf := false
			c.note(func() { c.unanswered, deaf = v.Offer, c.deaf })
			if !deaf {
				err = c.answer(v.Offer)
			}
		case *livekit.SignalResponse_Trickle:
			err = c.trickle(v.Trickle)
		case *livekit.SignalResponse_Update:
			c.note(func() {
				for _, p := range v.Update.Participants {
					c.people[p.Identity] = p
				}
			})
		case *livekit.SignalResponse_Join:
			c.note(func() {
				c.codecs = v.Join.EnabledPublishCodecs
				for _, p := range append(v.Join.OtherParticipants, v.Join.Participant) {
					c.people[p.Identity] = p
				}
			})
		case *livekit.SignalResponse_SpeakersChanged:
			c.note(func() { c.updateSpeakers(v.SpeakersChanged.Speakers) })
		default:
			c.note(func() { c.answers = append(c.answers, m) })
		}
		if err != nil {
			c.t.Errorf("%s: %v", c.name, err)
		}
	}
}

// updateSpeakers updates the speakers like livekit-client, which ignores participants that it does not know.
func (c *dataClient) updateSpeakers(changed []*livekit.SpeakerInfo) {
	for _, s := range changed {
		for _, p := range c.people {
			if p.Sid == s.Sid && p.State != livekit.ParticipantInfo_DISCONNECTED {
				c.speaking[p.Identity] = s.Active
			}
		}
	}
}

func (c *dataClient) answer(offer *livekit.SessionDescription) error {
	if err := c.sub.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: offer.Sdp}); err != nil {
		return err
	}
	c.mu.Lock()
	early := c.early
	c.early = nil
	c.mu.Unlock()
	for _, x := range early {
		if err := c.sub.AddICECandidate(x); err != nil {
			return err
		}
	}
	answer, err := c.sub.CreateAnswer(nil)
	if err == nil {
		err = c.sub.SetLocalDescription(answer)
	}
	if err == nil {
		c.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_Answer{Answer: &livekit.SessionDescription{Type: "answer", Sdp: answer.SDP, Id: offer.Id}}})
	}
	return err
}

func (c *dataClient) trickle(m *livekit.TrickleRequest) error {
	var x webrtc.ICECandidateInit
	if err := json.Unmarshal([]byte(m.CandidateInit), &x); err != nil {
		return err
	}
	switch {
	case m.Target == livekit.SignalTarget_PUBLISHER:
		return c.pub.AddICECandidate(x) // the node sends these after its answer
	case c.sub.RemoteDescription() == nil:
		c.note(func() { c.early = append(c.early, x) })
		return nil
	}
	return c.sub.AddICECandidate(x)
}

func (c *dataClient) note(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *dataClient) eventually(what string, f func() bool) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return f()
	}, patience(c.t), 10*time.Millisecond, "%s: %s", c.name, what)
}

// answered waits for a message from the node for which f returns a value, and returns that value.
func answered[T any](c *dataClient, what string, f func(*livekit.SignalResponse) *T) *T {
	c.t.Helper()
	var found *T
	c.eventually(what, func() bool {
		for _, m := range c.answers {
			if v := f(m); v != nil {
				found = v
			}
		}
		return found != nil
	})
	return found
}
