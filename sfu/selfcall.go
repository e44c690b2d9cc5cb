package sfu

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/logging"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// selfCallID is the participant of CallSelf, and the name of its track.
const selfCallID = "self-call"

// CallSelf makes a call to this node as a client would, over the loopback address: it connects to the media port, publishes a microphone
// and receives it back. It returns nil when the first packet has returned, or the step that had not succeeded when ctx ended.
func (s *SFU) CallSelf(ctx context.Context) error {
	if s.cfg.UDPConn != nil {
		return errors.New("sfu: an emulated network has no loopback address")
	}
	pc, microphone, err := s.newSelfCaller()
	if err != nil {
		return fmt.Errorf("sfu: client for the node's call to itself: %w", err)
	}
	defer func() { _ = pc.GracefulClose() }()
	c := &selfCall{answer: make(chan string, 1), published: make(chan Subscribe, 1)}
	heard := make(chan struct{})
	pc.OnTrack(func(*webrtc.TrackRemote, *webrtc.RTPReceiver) { close(heard) }) // Pion calls it for the first packet of the only track
	e, err := s.NewEndpoint(EndpointConfig{ID: selfCallID, SinglePC: true, OneOffer: true, CanPublish: true, CanSubscribe: true}, c)
	if err != nil {
		return err
	}
	defer e.Close()
	e.Expect(mesh.Source{ID: selfCallID, ClientID: selfCallID, Kind: mesh.Audio, Type: mesh.SourceMicrophone})
	e.HandleOffer(Description{Type: "offer", SDP: pc.LocalDescription().SDP})

	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	step := "the node does not answer an offer"
	for packet := (rtp.Packet{Header: rtp.Header{Version: 2}, Payload: []byte{0xf8, 0xff, 0xfe}}); ; { // 20 ms of silence in Opus
		select {
		case sdp := <-c.answer:
			step = "ICE or DTLS does not connect"
			err = pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: onLoopback(sdp, s.UDPPort())})
		case echo := <-c.published:
			e.Subscribe(echo)
		case <-tick.C:
			if c.connected.Load() {
				step = "the node forwards no media"
				packet.SequenceNumber, packet.Timestamp = packet.SequenceNumber+1, packet.Timestamp+960
				err = microphone.WriteRTP(&packet)
			}
		case <-heard:
			return nil
		case <-ctx.Done():
			return errors.New(step)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", step, err)
		}
	}
}

// newSelfCaller returns a client with its offer.
func (s *SFU) newSelfCaller() (*webrtc.PeerConnection, *webrtc.TrackLocalStaticRTP, error) {
	opus := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2}
	engine, settings := &webrtc.MediaEngine{}, webrtc.SettingEngine{LoggerFactory: &logging.DefaultLoggerFactory{}}
	settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	settings.SetIncludeLoopbackCandidate(true)
	settings.SetIPFilter(net.IP.IsLoopback)
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	microphone, err := webrtc.NewTrackLocalStaticRTP(opus, selfCallID, selfCallID)
	if err = errors.Join(err, engine.RegisterCodec(webrtc.RTPCodecParameters{RTPCodecCapability: opus, PayloadType: 111}, webrtc.RTPCodecTypeAudio)); err != nil {
		return nil, nil, err
	}
	pc, err := newPeerConnection(webrtc.NewAPI(webrtc.WithMediaEngine(engine), webrtc.WithInterceptorRegistry(nil), webrtc.WithSettingEngine(settings)), s.certificate)
	if err != nil {
		return nil, nil, err
	}
	_, sending := pc.AddTransceiverFromTrack(microphone, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
	_, receiving := pc.AddTransceiverFromKind(webrtc.RTPCodecTypeAudio, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
	offer, err := pc.CreateOffer(nil)
	if err = errors.Join(sending, receiving, err, pc.SetLocalDescription(offer)); err != nil {
		return nil, nil, errors.Join(err, pc.Close())
	}
	return pc, microphone, nil
}

// onLoopback replaces the candidates of an answer: many networks do not route a machine's public address from inside.
func onLoopback(sdp string, port int) string {
	var b strings.Builder
	for line := range strings.Lines(sdp) {
		if !strings.HasPrefix(line, "a=candidate:") {
			b.WriteString(line)
		}
		if strings.HasPrefix(line, "a=mid:") {
			fmt.Fprintf(&b, "a=candidate:1 1 udp 2130706431 127.0.0.1 %d typ host\r\n", port)
		}
	}
	return b.String()
}

// selfCall takes the events of the endpoint of CallSelf.
type selfCall struct {
	answer    chan string    // of the only offer
	published chan Subscribe // of the only source
	connected atomic.Bool
}

var _ Handler = (*selfCall)(nil)

// SendDescription implements Handler.
func (c *selfCall) SendDescription(_ Target, d Description) { c.answer <- d.SDP }

// Published implements Handler.
func (c *selfCall) Published(source mesh.Source, media *rtpstream.Source) {
	c.published <- Subscribe{Publisher: selfCallID, Source: source, Media: media}
}

// StateChanged implements Handler.
func (c *selfCall) StateChanged(s State) { c.connected.Store(s == Connected) }

// The other events of Handler do not occur, or show in the result.

func (*selfCall) SendCandidate(Target, string)                  {}
func (*selfCall) NeedSections(int, int)                         {}
func (*selfCall) NegotiationFailed(Target, error)               {}
func (*selfCall) Unpublished(mesh.SourceID)                     {}
func (*selfCall) DemandChanged(mesh.SourceID, rtpstream.Demand) {}
func (*selfCall) PausedChanged([]Paused)                        {}
func (*selfCall) CodecRefused(mesh.SourceID)                    {}
func (*selfCall) Data(bool, string, []byte)                     {}
