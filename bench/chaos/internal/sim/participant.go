package sim

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/logging"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// opusSilence is a frame of 20 ms.
var opusSilence = []byte{0xf8, 0xff, 0xfe}

// participant is a client that publishes audio, subscribes to nothing, and does not resume. It costs a fraction of an SDK's CPU.
type participant struct {
	*run
	conn  *websocket.Conn
	track atomic.Pointer[string] // SID; nil until it is published
	gone  chan struct{}
}

// join enters a room, and returns nil if that fails.
func (r *run) join(ctx context.Context, n *node, room, jwt string) *participant {
	l, asked := n.life.Load(), time.Now()
	conn, err := r.dial(ctx, n, "/rtc?protocol=16&auto_subscribe=0", jwt)
	if r.logf("%s is asked to join %s: error %v", l.ID, room, err); err != nil {
		if !r.faulty.Load() && ctx.Err() == nil {
			r.violate(ruleStatus, "without a fault, a join of %s at %s: %v", room, l.ID, err)
		}
		r.locked(func() { r.usage.failed += time.Since(asked) + time.Second })
		return nil
	}
	p, joined := &participant{run: r, conn: conn, gone: make(chan struct{})}, time.Now()
	active := make(chan struct{}, 1)
	r.wg.Go(func() {
		defer close(p.gone)
		err := p.attend(ctx, room, active)
		_ = conn.CloseNow()
		r.logf("a client of %s is out of %s: %v", l.ID, room, err)
		r.locked(func() {
			r.usage.sessions = append(r.usage.sessions, session{l, joined, time.Now(), r.cutOff.Load() != nil})
		})
	})
	select {
	case <-active:
	case <-p.gone:
	case <-time.After(2 * time.Second):
	}
	return p
}

// attend follows the signalling until the session ends.
func (p *participant) attend(ctx context.Context, room string, active chan<- struct{}) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var pc *webrtc.PeerConnection
	var sid string
	for {
		var m livekit.SignalResponse
		_, data, err := p.conn.Read(ctx)
		if err = errors.Join(err, proto.Unmarshal(data, &m)); err != nil {
			return err
		}
		switch {
		case m.GetJoin() != nil:
			sid = m.GetJoin().GetParticipant().GetSid()
			if p.logf("%s is in %s", sid, room); m.GetJoin().GetSubscriberPrimary() { // It stays without media, like a client behind a firewall.
				wait.Wake(active)
			} else if pc, err = p.publish(ctx); err != nil {
				return err
			}
		case m.GetAnswer() != nil && pc != nil:
			if err := pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: m.GetAnswer().GetSdp()}); err != nil {
				return err
			}
		case m.GetTrickle() != nil && pc != nil:
			var candidate webrtc.ICECandidateInit
			if err := json.Unmarshal([]byte(m.GetTrickle().GetCandidateInit()), &candidate); err != nil {
				return err
			} else if err := pc.AddICECandidate(candidate); err != nil {
				return err
			}
		case m.GetLeave() != nil:
			p.sayLeave()
			return errors.New(m.GetLeave().GetReason().String())
		}
		for _, info := range m.GetUpdate().GetParticipants() {
			if info.GetSid() == sid && info.GetState() == livekit.ParticipantInfo_ACTIVE && len(info.GetTracks()) > 0 && p.track.Swap(&info.Tracks[0].Sid) == nil {
				wait.Wake(active)
				p.wg.Go(func() {
					if wait.For(ctx, 2*time.Second) && p.announcesJoins(room) {
						p.webhooks.expect("participant_joined", room+" "+sid)
					}
				})
			}
		}
	}
}

// publish offers a microphone on a peer connection that ends with ctx.
func (p *participant) publish(ctx context.Context) (*webrtc.PeerConnection, error) {
	socket, err := p.world.ListenUDP()
	if !p.must(err) {
		return nil, err
	}
	quiet := &logging.DefaultLoggerFactory{Writer: io.Discard}
	mux := webrtc.NewICEUDPMux(quiet.NewLogger("mux"), socket)
	settings := webrtc.SettingEngine{LoggerFactory: quiet}
	settings.SetICEUDPMux(mux)
	settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	settings.SetIncludeLoopbackCandidate(true)
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	settings.DisableCloseByDTLS(true)
	pc, err := webrtc.NewAPI(webrtc.WithSettingEngine(settings), webrtc.WithInterceptorRegistry(&interceptor.Registry{})).NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		return nil, errors.Join(err, mux.Close())
	}
	track, err := webrtc.NewTrackLocalStaticSample(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus}, "microphone", "microphone")
	if err != nil {
		return nil, errors.Join(err, pc.Close(), mux.Close())
	}
	p.wg.Go(func() {
		const interval = 400 * time.Millisecond // as with Opus DTX
		for wait.For(ctx, interval) {
			_ = track.WriteSample(media.Sample{Data: opusSilence, Duration: interval}) // The signalling tells of a lost node.
		}
		_, _ = pc.Close(), mux.Close()
	})
	if _, err := pc.AddTransceiverFromTrack(track, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly}); err != nil {
		return nil, err
	}
	offer, err := pc.CreateOffer(nil)
	if err != nil {
		return nil, err
	}
	microphone := &livekit.AddTrackRequest{Cid: "microphone", Type: livekit.TrackType_AUDIO, Source: livekit.TrackSource_MICROPHONE}
	p.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_AddTrack{AddTrack: microphone}})
	p.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_Offer{Offer: &livekit.SessionDescription{Type: "offer", Sdp: offer.SDP}}})
	return pc, pc.SetLocalDescription(offer)
}

// say sends a message. If that fails, so does the next read.
func (p *participant) say(m *livekit.SignalRequest) {
	if data, err := proto.Marshal(m); p.must(err) {
		_ = p.conn.Write(context.Background(), websocket.MessageBinary, data)
	}
}

func (p *participant) sayLeave() {
	p.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_Leave{Leave: &livekit.LeaveRequest{}}})
}

// leave ends the session. It does nothing if p is nil.
func (p *participant) leave() {
	if p == nil {
		return
	}
	p.sayLeave()
	select {
	case <-p.gone:
	case <-time.After(500 * time.Millisecond):
		_ = p.conn.CloseNow()
		<-p.gone
	}
}

func (p *participant) isGone() bool {
	select {
	case <-p.gone:
		return true
	default:
		return false
	}
}
