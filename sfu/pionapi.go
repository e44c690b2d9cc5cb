package sfu

import (
	"errors"
	"fmt"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/ice/v4"
	"github.com/pion/logging"
	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// betterPathWait is how long ICE waits for a better candidate pair before it selects one behind a NAT, or TCP where UDP
// may follow: time for two checks. Pion's default is a second for peer-reflexive candidates, which is all that browsers
// with hidden addresses have.
const betterPathWait = 250 * time.Millisecond

// URIs of header extensions (RFC 8285).
const (
	uriAudioLevel     = sdp.AudioLevelURI
	uriAbsCaptureTime = "http://www.webrtc.org/experiments/rtp-hdrext/abs-capture-time"
	uriPlayoutDelay   = "http://www.webrtc.org/experiments/rtp-hdrext/playout-delay"
)

// apis has a factory for each use of a peer connection.
type apis struct{ publisher, subscriber, single api }

// api creates peer connections for one use.
type api struct {
	settings webrtc.SettingEngine
	engine   *webrtc.MediaEngine // Pion copies it
	onlyTCP  bool                // set on the copy for one connection, see EndpointConfig.OnlyTCP
}

// newAPI returns Pion's factory for one connection, whose RTP and RTCP never reach Pion. There are no interceptors: Pion neither
// sends nor receives media.
func (a api) newAPI(s *transport.Sockets, c *connection) *webrtc.API {
	tcp := s.TCPMux(c.transport)
	if tcp != nil {
		a.settings.SetICETCPMux(tcp)
	}
	if tcp != nil && a.onlyTCP {
		a.settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeTCP4, webrtc.NetworkTypeTCP6})
	} else {
		a.settings.SetICEUDPMux(s.UDPMux(c.transport))
	}
	return webrtc.NewAPI(webrtc.WithMediaEngine(a.engine), webrtc.WithInterceptorRegistry(nil), webrtc.WithSettingEngine(a.settings))
}

func newAPIs(cfg Config, s *transport.Sockets, factory logging.LoggerFactory) (apis, error) {
	settings := newSettings(cfg, s, factory)
	var out apis
	for _, a := range []struct {
		api           *api
		receive, send bool
	}{{&out.publisher, true, false}, {&out.subscriber, false, true}, {&out.single, true, true}} {
		engine, err := newMediaEngine(a.receive, a.send)
		if err != nil {
			return apis{}, err
		}
		*a.api = api{settings: settings, engine: engine}
	}
	return out, nil
}

func newSettings(cfg Config, s *transport.Sockets, factory logging.LoggerFactory) webrtc.SettingEngine {
	e := webrtc.SettingEngine{LoggerFactory: factory}
	networks := []webrtc.NetworkType{webrtc.NetworkTypeUDP4, webrtc.NetworkTypeUDP6}
	if s.TCPPort() != 0 {
		networks = append(networks, webrtc.NetworkTypeTCP4, webrtc.NetworkTypeTCP6)
	}
	e.SetNetworkTypes(networks)
	e.DisableActiveTCP(true)
	e.SetIncludeLoopbackCandidate(true) // if it is in the offered addresses
	e.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	e.SetICETimeouts(cfg.ICEDisconnectedTimeout, cfg.ICEFailedTimeout, 0) // packages media and transport renew consent
	e.SetPrflxAcceptanceMinWait(betterPathWait)
	e.SetSrflxAcceptanceMinWait(betterPathWait)
	e.SetRelayAcceptanceMinWait(betterPathWait)
	e.SetReceiveMTU(rtpstream.MaxPacketBytes)
	e.SetSCTPMaxMessageSize(maxMessageBytes)
	e.SetNet(s.PionNet()) // for candidates over TCP
	// A DTLS cookie proves that the client receives packets at its address, at the cost of a round trip. ICE has proven
	// that already.
	e.SetDTLSInsecureSkipHelloVerify(true)
	e.SetFireOnTrackBeforeFirstRTP(true)
	e.SetSRTPProtectionProfiles(dtls.SRTP_AEAD_AES_128_GCM, dtls.SRTP_AES128_CM_HMAC_SHA1_80)
	var suites []dtls.CipherSuiteID
	for _, s := range cipherSuites {
		suites = append(suites, s.id)
	}
	e.SetDTLSCipherSuites(suites...)
	return e
}

// newMediaEngine registers the supported codecs and header extensions.
func newMediaEngine(receive, send bool) (*webrtc.MediaEngine, error) {
	m := &webrtc.MediaEngine{}
	feedback := []webrtc.RTCPFeedback{{Type: "nack"}, {Type: "nack", Parameter: "pli"}, {Type: "ccm", Parameter: "fir"}}
	feedback = append(feedback, webrtc.RTCPFeedback{Type: webrtc.TypeRTCPFBTransportCC})
	opus := webrtc.RTPCodecParameters{
		PayloadType: description.OpusPayloadType,
		RTPCodecCapability: webrtc.RTPCodecCapability{
			MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2, SDPFmtpLine: "minptime=10;useinbandfec=1;usedtx=1",
		},
	}
	if send {
		feedback = append(feedback, webrtc.RTCPFeedback{Type: webrtc.TypeRTCPFBGoogREMB}) // for clients without transport-wide congestion control
		opus.RTCPFeedback = []webrtc.RTCPFeedback{{Type: webrtc.TypeRTCPFBTransportCC}}
	}
	if err := m.RegisterCodec(opus, webrtc.RTPCodecTypeAudio); err != nil {
		return nil, fmt.Errorf("sfu: register %s: %w", opus.MimeType, err)
	}
	if err := registerRED(m); err != nil {
		return nil, fmt.Errorf("sfu: register %s: %w", description.MimeRED, err)
	}
	for _, c := range description.PhoneCodecs {
		phone := webrtc.RTPCodecParameters{PayloadType: webrtc.PayloadType(c.PayloadType), RTPCodecCapability: webrtc.RTPCodecCapability{
			MimeType: c.MIME, ClockRate: 8000, Channels: 1, RTCPFeedback: opus.RTCPFeedback,
		}}
		if err := m.RegisterCodec(phone, webrtc.RTPCodecTypeAudio); err != nil {
			return nil, fmt.Errorf("sfu: register %s: %w", c.MIME, err)
		}
	}
	if send {
		noise := webrtc.RTPCodecParameters{PayloadType: description.NoisePayloadType, RTPCodecCapability: webrtc.RTPCodecCapability{MimeType: description.MimeNoise, ClockRate: 8000}}
		if err := m.RegisterCodec(noise, webrtc.RTPCodecTypeAudio); err != nil {
			return nil, fmt.Errorf("sfu: register %s: %w", noise.MimeType, err)
		}
	}
	if err := registerVideo(m, feedback); err != nil {
		return nil, err
	}
	var err error
	register := func(uri string, in, out bool, kinds ...webrtc.RTPCodecType) {
		var directions []webrtc.RTPTransceiverDirection
		if in {
			directions = append(directions, webrtc.RTPTransceiverDirectionRecvonly)
		}
		if out {
			directions = append(directions, webrtc.RTPTransceiverDirectionSendonly)
		}
		for _, kind := range kinds {
			err = errors.Join(err, m.RegisterHeaderExtension(webrtc.RTPHeaderExtensionCapability{URI: uri}, kind, directions...))
		}
	}
	const audio, video = webrtc.RTPCodecTypeAudio, webrtc.RTPCodecTypeVideo
	register(sdp.SDESMidURI, true, true, audio, video)
	register(uriAudioLevel, true, true, audio)
	register(uriAbsCaptureTime, true, true, audio, video)
	register(rtpstream.DependencyDescriptorURI, true, true, video)
	register(uriPlayoutDelay, receive && send, true, video) // where the client offers, the IDs are read from a receiver (agreedContext)
	register(sdp.TransportCCURI, receive, send, video)
	if receive {
		for _, uri := range []string{sdp.SDESRTPStreamIDURI, sdp.SDESRepairRTPStreamIDURI, rtpstream.AllocationURI, sdp.ABSSendTimeURI} {
			register(uri, true, false, video)
		}
	}
	if send { // audio has transport-wide numbers only where the node sends
		register(sdp.TransportCCURI, receive, send, audio)
	}
	if err != nil {
		return nil, fmt.Errorf("sfu: register header extensions: %w", err)
	}
	return m, nil
}

// registerVideo registers the video codecs and their RTX formats.
func registerVideo(m *webrtc.MediaEngine, feedback []webrtc.RTCPFeedback) error {
	for _, c := range description.VideoCodecs {
		for _, x := range []webrtc.RTPCodecParameters{
			{PayloadType: webrtc.PayloadType(c.PayloadType), RTPCodecCapability: webrtc.RTPCodecCapability{
				MimeType: c.MIME, ClockRate: 90000, SDPFmtpLine: c.FMTP, RTCPFeedback: feedback,
			}},
			{PayloadType: webrtc.PayloadType(c.PayloadType + 1), RTPCodecCapability: webrtc.RTPCodecCapability{
				MimeType: webrtc.MimeTypeRTX, ClockRate: 90000, SDPFmtpLine: fmt.Sprintf("apt=%d", c.PayloadType),
			}},
		} {
			if err := m.RegisterCodec(x, webrtc.RTPCodecTypeVideo); err != nil {
				return fmt.Errorf("sfu: register %s: %w", c.MIME, err)
			}
		}
	}
	return nil
}

// registerRED registers the format. It must come after Opus, as senders prefer the first format.
func registerRED(m *webrtc.MediaEngine) error {
	return m.RegisterCodec(webrtc.RTPCodecParameters{PayloadType: description.REDPayloadType, RTPCodecCapability: webrtc.RTPCodecCapability{
		MimeType: description.MimeRED, ClockRate: 48000, Channels: 2, SDPFmtpLine: description.REDFormat,
	}}, webrtc.RTPCodecTypeAudio)
}
