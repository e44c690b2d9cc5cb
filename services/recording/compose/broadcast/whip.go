package broadcast

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/logging"
	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"
)

const (
	maxPayloadBytes = 1150
	maxAnswerBytes  = 64 << 10
	deleteTimeout   = 3 * time.Second
)

var (
	h264Codec = webrtc.RTPCodecCapability{
		MimeType: webrtc.MimeTypeH264, ClockRate: 90000, SDPFmtpLine: "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f",
	}
	opusCodec = webrtc.RTPCodecCapability{
		MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2, SDPFmtpLine: "minptime=10;stereo=1;sprop-stereo=1",
	}
)

// WHIP publishes a stream at an endpoint until its source ends. The URL's fragment, or else its password, is the bearer token.
func WHIP(ctx context.Context, s Stream) error { return send(ctx, s, dialWHIP) }

type whipConnection struct {
	pc           *webrtc.PeerConnection
	video, audio whipTrack
	client       http.Client
	endpoint     url.URL // without the token
	token        string
	session      *url.URL // nil until the endpoint has made one

	connected, lost chan struct{}
	readers         sync.WaitGroup
}

type whipTrack struct {
	local     *webrtc.TrackLocalStaticRTP
	payloader rtp.Payloader
	header    rtp.Header // of the latest packet
	base      uint32     // the timestamp at time 0
}

func dialWHIP(ctx context.Context, u *url.URL, s Stream, first Packet) (connection, error) {
	c := &whipConnection{endpoint: *u, token: u.Fragment, connected: make(chan struct{}), lost: make(chan struct{})}
	c.client.Transport = s.httpTransport()
	if c.token == "" {
		c.token, _ = u.User.Password()
	}
	c.endpoint.User, c.endpoint.Fragment, c.endpoint.RawFragment = nil, "", ""
	video := h264Of(first)
	var err error
	if c.pc, err = newPeerConnection(u.Hostname(), video, s.MayReach); err != nil {
		return nil, err
	}
	up, down := sync.OnceFunc(func() { close(c.connected) }), sync.OnceFunc(func() { close(c.lost) })
	c.pc.OnConnectionStateChange(func(state webrtc.PeerConnectionState) {
		switch state {
		case webrtc.PeerConnectionStateConnected:
			up()
		case webrtc.PeerConnectionStateFailed, webrtc.PeerConnectionStateClosed:
			down()
		}
	})
	if s.Audio {
		c.audio, err = c.addTrack(opusCodec, &codecs.OpusPayloader{})
	}
	if s.Video && err == nil {
		c.video, err = c.addTrack(video, &codecs.H264Payloader{})
	}
	if err == nil {
		err = c.negotiate(ctx)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// h264Of returns the codec with the profile of a keyframe, which is the first byte of its SPS (RFC 6184 §8.1).
func h264Of(keyframe Packet) webrtc.RTPCodecCapability {
	codec := h264Codec
	if _, sps, ok := bytes.Cut(keyframe.Data, []byte{0, 0, 1, 0x67}); ok && keyframe.Video && len(sps) > 0 && sps[0] != 0x42 {
		codec.SDPFmtpLine = strings.Replace(codec.SDPFmtpLine, "42e0", fmt.Sprintf("%02x00", sps[0]), 1)
	}
	return codec
}

func newPeerConnection(
	host string, video webrtc.RTPCodecCapability, mayReach func(netip.Addr) bool,
) (*webrtc.PeerConnection, error) {
	var media webrtc.MediaEngine
	var interceptors interceptor.Registry
	err := errors.Join(
		media.RegisterCodec(webrtc.RTPCodecParameters{RTPCodecCapability: video, PayloadType: 102}, webrtc.RTPCodecTypeVideo),
		media.RegisterCodec(webrtc.RTPCodecParameters{RTPCodecCapability: opusCodec, PayloadType: 111}, webrtc.RTPCodecTypeAudio),
		webrtc.ConfigureNack(&media, &interceptors),
		webrtc.ConfigureRTCPReports(&interceptors), // sender reports carry the lip sync
	)
	if err != nil {
		return nil, err
	}
	settings := webrtc.SettingEngine{LoggerFactory: &logging.DefaultLoggerFactory{Writer: io.Discard}}
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	settings.SetIncludeLoopbackCandidate(host == "localhost" || net.ParseIP(host).IsLoopback())
	if mayReach != nil {
		settings.SetRemoteIPFilter(func(ip net.IP) bool {
			a, ok := netip.AddrFromSlice(ip)
			return ok && mayReach(a.Unmap())
		})
	}
	api := webrtc.NewAPI(webrtc.WithMediaEngine(&media), webrtc.WithInterceptorRegistry(&interceptors), webrtc.WithSettingEngine(settings))
	return api.NewPeerConnection(webrtc.Configuration{BundlePolicy: webrtc.BundlePolicyMaxBundle})
}

func (c *whipConnection) addTrack(codec webrtc.RTPCodecCapability, payloader rtp.Payloader) (whipTrack, error) {
	kind, _, _ := strings.Cut(codec.MimeType, "/")
	local, err := webrtc.NewTrackLocalStaticRTP(codec, kind, "meridian")
	if err != nil {
		return whipTrack{}, err
	}
	transceiver, err := c.pc.AddTransceiverFromTrack(local, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
	if err != nil {
		return whipTrack{}, err
	}
	sender := transceiver.Sender()
	c.readers.Go(func() { // reading lets the interceptors answer NACKs
		for buf := make([]byte, 1500); ; {
			if _, _, err := sender.Read(buf); errors.Is(err, io.EOF) || errors.Is(err, io.ErrClosedPipe) {
				return
			}
			select {
			case <-c.lost:
				return
			default:
			}
		}
	})
	return whipTrack{local, payloader, rtp.Header{Version: 2, SequenceNumber: uint16(rand.N(1 << 15))}, rand.Uint32()}, nil
}

// negotiate sends an offer with all candidates (RFC 9725 §4.2), and waits for the connection.
func (c *whipConnection) negotiate(ctx context.Context) error {
	offer, err := c.pc.CreateOffer(nil)
	if err != nil {
		return err
	}
	gathered := webrtc.GatheringCompletePromise(c.pc)
	if err := c.pc.SetLocalDescription(offer); err != nil {
		return err
	}
	select {
	case <-gathered:
	case <-ctx.Done():
		return ctx.Err()
	}
	response, err := c.request(ctx, http.MethodPost, &c.endpoint, c.pc.LocalDescription().SDP)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusCreated {
		return fmt.Errorf("the endpoint answered %s: %s", response.Status, answer)
	}
	c.session, _ = response.Location()
	if err := c.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: string(answer)}); err != nil {
		return fmt.Errorf("the endpoint's answer does not take H.264 and Opus: %w", err)
	}
	select {
	case <-c.connected:
		return nil
	case <-c.lost:
		return errors.New("the endpoint's media port cannot be reached")
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *whipConnection) request(ctx context.Context, method string, u *url.URL, sdp string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, u.String(), strings.NewReader(sdp))
	if err != nil {
		return nil, err
	}
	request.Close = true
	if sdp != "" {
		request.Header.Set("Content-Type", "application/sdp")
	}
	if c.token != "" && (u.Scheme == "https" || c.endpoint.Scheme == "http") {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	return c.client.Do(request)
}

func (c *whipConnection) write(p Packet) error {
	select {
	case <-c.lost:
		return errors.New("the connection was lost")
	default:
	}
	t := &c.audio
	if p.Video {
		t = &c.video
	}
	t.header.Timestamp = t.base + uint32((p.At.Microseconds()*int64(t.local.Codec().ClockRate)+500_000)/1e6)
	payloads := t.payloader.Payload(maxPayloadBytes, p.Data)
	for i, payload := range payloads {
		t.header.SequenceNumber++
		t.header.Marker = p.Video && i == len(payloads)-1
		if err := t.local.WriteRTP(&rtp.Packet{Header: t.header, Payload: payload}); err != nil {
			return err
		}
	}
	return nil
}

func (c *whipConnection) close() {
	if c.session != nil {
		ctx, cancel := context.WithTimeout(context.Background(), deleteTimeout)
		defer cancel()
		if response, err := c.request(ctx, http.MethodDelete, c.session, ""); err == nil {
			_ = response.Body.Close()
		}
	}
	_ = c.pc.Close()
	c.readers.Wait()
}
