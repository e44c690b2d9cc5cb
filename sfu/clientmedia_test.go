package sfu

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/media"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// Subscribers to audio are offered NACKs, and get retransmissions.
func TestAudioIsRetransmitted(t *testing.T) {
	modes(t, func(t *testing.T, single bool) {
		s := newSFU(t, nil)
		alice, bob := newClient(t, s, "PA_alice", false, nil), newClient(t, s, "PA_bob", single, nil)
		bob.negotiate()
		sources := []mesh.Source{mic("A"), mic("B")}
		sources[1].Encryption = mesh.EncryptionGCM
		for _, src := range sources {
			alice.ep.Expect(src)
			alice.publish(src)
			bob.ep.Subscribe(alice.source(src))
		}
		bob.eventually("media", func() bool { return bob.count("TR_A") > 20 && bob.count("TR_B") > 20 })
		again := slices.DeleteFunc(strings.Split(bob.sub.RemoteDescription().SDP, "m="), func(m string) bool { return !strings.Contains(m, "a=rtcp-fb:111 nack\r\n") })
		require.Len(t, again, 2)
		bob.eventually("sent again", func() bool {
			got := bob.got["TR_B"]
			lost := &rtcp.TransportLayerNack{
				MediaSSRC: uint32(bob.tracks["TR_B"].SSRC()), Nacks: rtcp.NackPairsFromSequenceNumbers([]uint16{got[len(got)-1].seq}),
			}
			require.NoError(t, bob.sub.WriteRTCP([]rtcp.Packet{lost}))
			return bob.ep.Stats().Subscriptions[1].Retransmits > 0
		})
	})
}

// Stock clients send feedback with every codec and with one or two peer connections. They get padding, which tests
// whether a larger picture would fit that nobody sends yet.
func TestClientsReportAndAreProbed(t *testing.T) {
	realModes(t, func(t *testing.T, single bool) {
		for _, x := range []struct {
			mime string
			rtx  bool
		}{{webrtc.MimeTypeVP8, true}, {webrtc.MimeTypeH264, true}, {webrtc.MimeTypeVP8, false}} {
			mime := x.mime
			t.Run(fmt.Sprintf("%s,rtx=%t", mime, x.rtx), func(t *testing.T) {
				testbubble.Run(t, func(t *testing.T) {
					s := newSFU(t, nil)
					bob := newClientOver(t, s, "PA_bob", single, []webrtc.NetworkType{webrtc.NetworkTypeUDP4}, nil, func(c *client) {
						c.reports, c.bare = true, !x.rtx
					})
					bob.negotiate()
					src := cam("V")
					src.MIMEType, src.FMTP = mime, "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f"
					src.Encodings = []mesh.Encoding{{Width: 320, Height: 180}, {Width: 1280, Height: 720, Bitrate: 1_500_000}} // the latter never comes
					c := newRemoteSource(rtpstream.SourceInfo{ID: string(src.ID), MIMEType: mime, ClockRate: 90000, Encodings: 2})
					bob.ep.Subscribe(Subscribe{Publisher: "PA_x", Source: src, Media: c.media})
					stop := make(chan struct{})
					var wg sync.WaitGroup
					wg.Go(func() {
						tick := time.NewTicker(10 * time.Millisecond)
						defer tick.Stop()
						for i := 0; ; i++ {
							select {
							case <-stop:
								return
							case <-tick.C:
								payload := []byte{0x67, 0x80, 1, 2, 3} // a sequence parameter set, with which keyframes begin
								if mime == webrtc.MimeTypeVP8 {
									payload = []byte{0x10, 0, 0, 0, 0} // the first packet of a keyframe
								}
								c.write(t, rtp.Header{PayloadType: 96, Timestamp: uint32(i * 900), Marker: true}, payload, s.now())
							}
						}
					})
					defer wg.Wait()
					defer close(stop)
					bob.eventually("media", func() bool { return bob.count("TR_V") > 10 })
					require.Eventually(t, func() bool { return metric(t, s, "probe_bytes_total") > 0 }, patience, 10*time.Millisecond, "padding")
					require.Positive(t, bob.ep.Stats().Estimate)
					if !x.rtx {
						bob.eventually("it is among the pictures", func() bool {
							return slices.ContainsFunc(bob.got["TR_V"], func(r received) bool { return len(r.payload) == 0 })
						})
					}
					bob.contiguous("TR_V")
					bob.noFailures()
				})
			})
		}
	})
}

// The demand and the publisher's allocation work together: an encoding that the publisher cannot send keeps its demand,
// and one without demand starts when it is requested.
func TestLayersAllocationOfAClient(t *testing.T) {
	modes(t, func(t *testing.T, single bool) {
		s := newSFU(t, nil)
		alice, bob := newClient(t, s, "PA_alice", single, nil), newClient(t, s, "PA_bob", false, nil)
		v := cam("V")
		alice.ep.Expect(v)
		camera := alice.publish(v, "q", "h", "f")
		camera.sendsAllocation.Store(true)
		published := alice.source(v)
		can := func() rtpstream.EncodingSet { return published.Media.Available() & 0b111 }
		bob.ep.Subscribe(published)
		bob.eventually("the largest", func() bool { return last(bob, "TR_V") == 'f' })

		camera.pause("f", true)
		bob.eventually("it cannot come", func() bool { return can() == 0b011 })
		bob.eventually("the next one", func() bool { return last(bob, "TR_V") == 'h' })
		require.True(t, published.Media.Demand().Encodings.Has(2), "wanted all the same")
		camera.pause("f", false)
		bob.eventually("the largest again", func() bool { return last(bob, "TR_V") == 'f' && can() == 0b111 })

		bob.ep.SetWanted(v.ID, Wanted{Width: 300, Height: 170, Quality: QualityUnset})
		alice.eventually("demand falls", func() bool { return alice.demand[v.ID].Encodings == 1 })
		camera.pause("f", true)
		camera.pause("h", true)
		bob.eventually("the smallest", func() bool { return last(bob, "TR_V") == 'q' })
		was := 0
		bob.eventually("what is said then", func() bool {
			if was == 0 {
				was = bob.count("TR_V")
			}
			return bob.count("TR_V") > was+20
		})
		require.EqualValues(t, 0b111, can(), "nobody asked for more")
		bob.ep.SetWanted(v.ID, Wanted{Quality: 2})
		alice.eventually("demand rises", func() bool { return alice.demand[v.ID].Encodings.Has(2) })
		camera.pause("f", false)
		bob.eventually("what was asked for", func() bool { return last(bob, "TR_V") == 'f' })
		bob.contiguous("TR_V")
		alice.noFailures()
		bob.noFailures()
	})
}

// Clients with and without AEAD_AES_128_GCM both get retransmissions, and their feedback counts.
func TestRTCPWithBothProfiles(t *testing.T) {
	for _, gcm := range []bool{true, false} {
		modes(t, func(t *testing.T, single bool) {
			s := newSFU(t, nil)
			if !gcm {
				s.apis.subscriber.settings.SetSRTPProtectionProfiles(dtls.SRTP_AES128_CM_HMAC_SHA1_80)
				s.apis.single.settings.SetSRTPProtectionProfiles(dtls.SRTP_AES128_CM_HMAC_SHA1_80)
			}
			bob := newClientOver(t, s, "PA_bob", single, []webrtc.NetworkType{webrtc.NetworkTypeUDP4}, nil, func(c *client) { c.reports = true })
			bob.negotiate()
			alice := newClient(t, s, "PA_alice", false, nil)
			v := cam("V")
			alice.ep.Expect(v)
			alice.publish(v)
			bob.ep.Subscribe(alice.source(v))
			bob.eventually("media", func() bool { return bob.count("TR_V") > 10 })
			bob.mu.Lock()
			ssrc, last := uint32(bob.tracks["TR_V"].SSRC()), bob.got["TR_V"][5].seq
			bob.mu.Unlock()
			require.NoError(t, bob.sub.WriteRTCP([]rtcp.Packet{&rtcp.TransportLayerNack{MediaSSRC: ssrc, Nacks: rtcp.NackPairsFromSequenceNumbers([]uint16{last})}}))
			require.Eventually(t, func() bool { return metric(t, s, "nacks_total", "received") > 0 }, patience, 10*time.Millisecond)
			require.Eventually(t, func() bool { return bob.ep.Stats().Way.RTT > 0 }, patience, 10*time.Millisecond)
			bob.noFailures()
		})
	}
}

// Media of a client that does not negotiate AEAD_AES_128_GCM is forwarded and reported on in the same way.
func TestPublishingWithAESCM(t *testing.T) {
	modes(t, func(t *testing.T, single bool) {
		s := newSFU(t, nil)
		s.apis.publisher.settings.SetSRTPProtectionProfiles(dtls.SRTP_AES128_CM_HMAC_SHA1_80)
		s.apis.single.settings.SetSRTPProtectionProfiles(dtls.SRTP_AES128_CM_HMAC_SHA1_80)
		alice, bob := newClient(t, s, "PA_alice", single, nil), newClient(t, s, "PA_bob", false, nil)
		v := cam("V")
		alice.ep.Expect(v)
		alice.publish(v, "q", "h", "f").reports.Store(true)
		bob.ep.Subscribe(alice.source(v))
		bob.eventually("media", func() bool { return bob.count("TR_V") > 20 })
		bob.contiguous("TR_V")
		alice.eventually("its sender reports are heard", func() bool {
			media := alice.published[v.ID].Media
			return media.Stream(0).Clock() != nil
		})
	})
}

// Media of a publisher continues when the client moves to a network that blocks UDP, and back.
func TestPublisherMovesBetweenUDPAndTCP(t *testing.T) {
	realModes(t, func(t *testing.T, single bool) {
		s := newSFU(t, nil)
		alice := newClientOver(t, s, "PA_alice", single, []webrtc.NetworkType{webrtc.NetworkTypeUDP4, webrtc.NetworkTypeTCP4}, nil)
		bob := newClient(t, s, "PA_bob", false, nil)
		udp, tcp := "udp", "tcp"
		alice.only.Store(&udp)
		v := cam("V")
		alice.ep.Expect(v)
		alice.publish(v)
		bob.ep.Subscribe(alice.source(v))
		bob.eventually("media", func() bool { return bob.count("TR_V") > 20 })
		for _, to := range []*string{&tcp, &udp} {
			alice.only.Store(to)
			alice.do(func() { alice.sendOffer(&webrtc.OfferOptions{ICERestart: true}) })
			over := func() string {
				path := make(chan string, 1)
				alice.ep.do(func() {
					pair, err := alice.ep.pub.ice.GetSelectedCandidatePair()
					if err != nil || pair == nil {
						path <- ""
						return
					}
					path <- pair.Local.Protocol.String()
				})
				return <-path
			}
			require.Eventually(t, func() bool { return over() == *to }, patience, 10*time.Millisecond)
			bob.mu.Lock()
			was := bob.count("TR_V")
			bob.mu.Unlock()
			bob.eventually("media over "+*to, func() bool { return bob.count("TR_V") > was+40 })
		}
		require.Zero(t, metric(t, s, "drops_total", "forged"))
		alice.noFailures()
	})
}

// Stock clients get an Writer with each SRTP profile, over UDP and TCP, and also as the DTLS server.
func TestWhichConnectionsHaveAnSRTPWriter(t *testing.T) {
	for _, c := range []struct {
		name     string
		networks webrtc.NetworkType
		profile  dtls.SRTPProtectionProfile
		role     webrtc.DTLSRole // of the client
	}{
		{"UDP", webrtc.NetworkTypeUDP4, dtls.SRTP_AEAD_AES_128_GCM, webrtc.DTLSRoleClient},
		{"TCP", webrtc.NetworkTypeTCP4, dtls.SRTP_AEAD_AES_128_GCM, webrtc.DTLSRoleClient},
		{"AES-CM", webrtc.NetworkTypeUDP4, dtls.SRTP_AES128_CM_HMAC_SHA1_80, webrtc.DTLSRoleClient},
		{"AES-CM over TCP", webrtc.NetworkTypeTCP4, dtls.SRTP_AES128_CM_HMAC_SHA1_80, webrtc.DTLSRoleClient},
		{"DTLS server", webrtc.NetworkTypeUDP4, dtls.SRTP_AEAD_AES_128_GCM, webrtc.DTLSRoleServer},
		{"DTLS server over TCP", webrtc.NetworkTypeTCP4, dtls.SRTP_AES128_CM_HMAC_SHA1_80, webrtc.DTLSRoleServer},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := newSFU(t, func(cfg *Config) { cfg.Advertised = nil })
			s.apis.subscriber.settings.SetSRTPProtectionProfiles(c.profile)
			networks := []webrtc.NetworkType{c.networks}
			alice, bob := newClientOver(t, s, "PA_alice", false, networks, nil), newClientOver(t, s, "PA_bob", false, networks, nil, func(x *client) {
				x.settings = func(e *webrtc.SettingEngine) { require.NoError(t, e.SetAnsweringDTLSRole(c.role)) }
			})
			v := cam("V")
			alice.ep.Expect(v)
			alice.publish(v)
			bob.ep.Subscribe(alice.source(v))
			bob.eventually("media", func() bool { return bob.count("TR_V") > 20 })
			bob.contiguous("TR_V")
			require.Positive(t, metric(t, s, "sending_connections_total"))
			require.Equal(t, c.networks == webrtc.NetworkTypeUDP4, metric(t, s, "udp_messages_total") > 0)
		})
	}
}

// Redundancy is added for clients that negotiated RED, even if the publisher sends none, but not for sources that
// disable it.
func TestRedundancyIsAddedForClients(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		s := newSFU(t, nil)
		alice := newClient(t, s, "PA_alice", false, nil)
		bob := newClientOver(t, s, "PA_bob", false, []webrtc.NetworkType{webrtc.NetworkTypeUDP4}, nil, func(c *client) { c.more = registerRED })
		plain, refusing := mic("A"), mic("B")
		refusing.DisableRED = true
		alice.ep.Expect(plain)
		alice.publish(plain)
		alice.ep.Expect(refusing)
		alice.publish(refusing)
		bob.ep.Subscribe(alice.source(plain))
		bob.ep.Subscribe(alice.source(refusing))
		bob.eventually("media", func() bool { return bob.count("TR_A") > 20 && bob.count("TR_B") > 20 })
		bob.mu.Lock()
		report := &rtcp.ReceiverReport{Reports: []rtcp.ReceptionReport{
			{SSRC: uint32(bob.tracks["TR_A"].SSRC()), FractionLost: 9}, {SSRC: uint32(bob.tracks["TR_B"].SSRC()), FractionLost: 9},
		}}
		bob.mu.Unlock()
		require.NoError(t, bob.sub.WriteRTCP([]rtcp.Packet{report}))
		latest := func(track string) string { return string(bob.got[track][bob.count(track)-1].payload) }
		bob.eventually("redundancy", func() bool {
			return latest("TR_A") == "\xef\x16\x80\x03\xef\x0f\x00\x03\xef\x07\x80\x03\x6f"+strings.Repeat("\x01\x02\x03", 4)
		})
		bob.mu.Lock()
		defer bob.mu.Unlock()
		require.Equal(t, "\x01\x02\x03", latest("TR_B"))
	})
}

// The format of a published source does not change with later offers.
func TestLaterOffersKeepREDAsItIs(t *testing.T) {
	e := newEndpoint(idleSFU(DefaultConfig()), EndpointConfig{}, nil)
	for _, tc := range []struct {
		source  mesh.Source
		formats string
	}{{mesh.Source{}, "111 0"}, {mesh.Source{RED: 63}, "63 111 0"}} {
		var d sdp.SessionDescription
		require.NoError(t, d.UnmarshalString(chromiumAudio))
		e.publishing.byMID["0"] = &publication{Receiver: &media.Receiver{Source: tc.source}}
		e.chooseREDs(&d, []description.Section{{MID: "0", Media: "audio", Direction: "sendonly"}})
		require.Equal(t, tc.formats, strings.Join(d.MediaDescriptions[0].MediaName.Formats, " "))
	}
}

const chromiumAudio = "v=0\r\no=- 0 0 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\n" +
	"m=audio 9 UDP/TLS/RTP/SAVPF 111 63 0\r\na=mid:0\r\na=rtpmap:111 opus/48000/2\r\na=rtcp-fb:111 transport-cc\r\n" +
	"a=fmtp:111 minptime=10;useinbandfec=1\r\na=rtpmap:63 red/48000/2\r\na=fmtp:63 111/111\r\na=rtpmap:0 PCMU/8000\r\na=recvonly\r\n"

// Each packet is forwarded with the publisher's abs-capture-time, which agents and lip sync need.
func TestCaptureTimeIsPassedOn(t *testing.T) {
	modes(t, func(t *testing.T, single bool) {
		s := newSFU(t, nil)
		join := func(id string) *client {
			return newClientOver(t, s, id, single, []webrtc.NetworkType{webrtc.NetworkTypeUDP4}, nil, func(c *client) {
				c.more = func(m *webrtc.MediaEngine) error {
					x := webrtc.RTPHeaderExtensionCapability{URI: uriAbsCaptureTime}
					return errors.Join(m.RegisterHeaderExtension(x, webrtc.RTPCodecTypeAudio), m.RegisterHeaderExtension(x, webrtc.RTPCodecTypeVideo))
				}
			})
		}
		alice, bob := join("PA_alice"), join("PA_bob")
		bob.negotiate()
		for src, step := range map[*mesh.Source]uint32{new(mic("A")): 480, new(cam("V")): 900} {
			alice.ep.Expect(*src)
			alice.publish(*src)
			bob.ep.Subscribe(alice.source(*src))
			track := string(src.ID)
			bob.eventually("media", func() bool { return bob.count(track) > 20 })
			bob.mu.Lock()
			got := bob.got[track]
			bob.mu.Unlock()
			require.Len(t, got[0].first, 16, track)
			first := uint32(binary.BigEndian.Uint64(got[0].first) >> 20)
			for _, p := range got {
				require.Equal(t, capturedAt(first+step*uint32(p.seq-got[0].seq)), p.first, track)
			}
		}
	})
}

// The playout delay of a room reaches clients, whichever side offers.
func TestPlayoutDelayIsSent(t *testing.T) {
	modes(t, func(t *testing.T, single bool) {
		s := newSFU(t, nil)
		alice := newClient(t, s, "PA_alice", single, nil)
		bob := newClientOver(t, s, "PA_bob", single, []webrtc.NetworkType{webrtc.NetworkTypeUDP4}, nil, func(c *client) {
			c.more = func(m *webrtc.MediaEngine) error {
				return m.RegisterHeaderExtension(webrtc.RTPHeaderExtensionCapability{URI: uriPlayoutDelay}, webrtc.RTPCodecTypeVideo)
			}
		})
		bob.negotiate()
		src := cam("V")
		alice.ep.Expect(src)
		alice.publish(src)
		delayed := alice.source(src)
		delayed.Playout = PlayoutDelay{Min: time.Second, Max: 2 * time.Second}
		bob.ep.Subscribe(delayed)
		bob.eventually("media", func() bool { return bob.count(string(src.ID)) > 5 })
		bob.mu.Lock()
		defer bob.mu.Unlock()
		for _, p := range bob.got[string(src.ID)] {
			require.Equal(t, []byte{6, 0x40, 200}, p.first)
		}
	})
}

func TestREDIsAgreedTo(t *testing.T) {
	codec := func(pt webrtc.PayloadType, mime, fmtp string) webrtc.RTPCodecParameters {
		return webrtc.RTPCodecParameters{PayloadType: pt, RTPCodecCapability: webrtc.RTPCodecCapability{MimeType: mime, SDPFmtpLine: fmtp}}
	}
	for name, tc := range map[string]struct {
		codecs []webrtc.RTPCodecParameters
		opus   webrtc.PayloadType
		want   uint8
	}{
		"agreed":                 {[]webrtc.RTPCodecParameters{codec(111, webrtc.MimeTypeOpus, ""), codec(64, description.MimeRED, "111/111")}, 111, 64},
		"no RED":                 {[]webrtc.RTPCodecParameters{codec(111, webrtc.MimeTypeOpus, "")}, 111, 0},
		"Opus of another number": {[]webrtc.RTPCodecParameters{codec(109, webrtc.MimeTypeOpus, ""), codec(64, description.MimeRED, "109/109")}, 109, 0},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, tc.want, agreedRED(tc.codecs, tc.opus))
		})
	}
}
