package test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// person is a participant with the Go SDK. It publishes a microphone and a camera, and counts the packets it receives.
type person struct {
	warned atomic.Bool // The node has rated somebody's connection as poor or lost.

	*lksdk.Room
	name  string
	level atomic.Int32 // level of the microphone in −dBov, plus one; 0: none sent

	mu       sync.Mutex
	received map[string]*atomic.Int64 // "alice/video" → packets
	streams  map[string]string        // "alice/video" → ID of the stream it is synchronised with
	data     []string
	left     chan lksdk.DisconnectionReason
}

type personOptions struct {
	silent bool // publishes nothing
	listen bool // its token lets it publish nothing
	single bool
	manual bool            // no auto-subscribe
	codecs []livekit.Codec // codecs it can decode; empty: those of the SDK
}

func join(t *testing.T, n *testNode, room, name string, o personOptions) *person {
	t.Helper()
	jwt, err := token.Mint(testKey, testSecret, token.Claims{
		Identity: mesh.Identity(name), Name: name, Grant: token.Grant{RoomJoin: true, Room: room, CanUpdateOwnMetadata: new(true), CanPublish: new(!o.listen)},
	}, time.Hour, time.Now())
	require.NoError(t, err)
	return joinWith(t, n, jwt, name, o)
}

// joinWith is join with a given access token.
func joinWith(t *testing.T, n *testNode, jwt, name string, o personOptions) *person {
	t.Helper()
	var err error
	p := &person{name: name, received: map[string]*atomic.Int64{}, streams: map[string]string{}, left: make(chan lksdk.DisconnectionReason, 1)}
	cb := lksdk.NewRoomCallback()
	cb.OnTrackSubscribed = func(track *webrtc.TrackRemote, _ *lksdk.RemoteTrackPublication, rp *lksdk.RemoteParticipant) {
		p.mu.Lock()
		p.streams[rp.Identity()+"/"+track.Kind().String()] = track.StreamID()
		p.mu.Unlock()
		counter, codec := p.counter(rp.Identity(), track.Kind().String()), p.counter(rp.Identity(), track.Codec().MimeType)
		for {
			packet, _, err := track.ReadRTP()
			if err != nil {
				return
			}
			if len(packet.Payload) > 0 { // otherwise it only announces the track
				counter.Add(1)
				codec.Add(1)
			}
		}
	}
	cb.OnConnectionQualityChanged = func(info *livekit.ConnectionQualityInfo, _ lksdk.Participant) {
		if q := info.GetQuality(); q == livekit.ConnectionQuality_POOR || q == livekit.ConnectionQuality_LOST {
			p.warned.Store(true)
		}
	}
	cb.OnDataPacket = func(data lksdk.DataPacket, params lksdk.DataReceiveParams) {
		if u, ok := data.(*lksdk.UserDataPacket); ok {
			p.mu.Lock()
			p.data = append(p.data, fmt.Sprintf("%s: %s", params.SenderIdentity, u.Payload))
			p.mu.Unlock()
		}
	}
	cb.OnDisconnectedWithReason = func(reason lksdk.DisconnectionReason) { p.left <- reason }
	options := []lksdk.ConnectOption{lksdk.WithAutoSubscribe(!o.manual)}
	if o.single {
		options = append(options, lksdk.WithSinglePeerConnection())
	}
	if o.codecs != nil {
		options = append(options, lksdk.WithCodecs(o.codecs))
	}
	p.Room, err = connectSDK(t, n.url, jwt, cb, options...)
	require.NoError(t, err)
	t.Cleanup(func() {
		if n.explain != nil {
			n.explain() // before the connection, and with it the state to log, is gone
		}
		p.Disconnect()
	})
	if !o.silent {
		p.publish(t)
	}
	return p
}

// publish sends 10 frames of two packets and 50 audio packets a second until the person leaves.
func (p *person) publish(t *testing.T) {
	t.Helper()
	video, err := lksdk.NewLocalTrack(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000})
	require.NoError(t, err)
	audio, err := lksdk.NewLocalTrack(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2})
	require.NoError(t, err)
	_, err = p.LocalParticipant.PublishTrack(audio, &lksdk.TrackPublicationOptions{Name: "mic", Source: livekit.TrackSource_MICROPHONE})
	require.NoError(t, err)
	_, err = p.LocalParticipant.PublishTrack(video, &lksdk.TrackPublicationOptions{Name: "cam", Source: livekit.TrackSource_CAMERA, VideoWidth: 640, VideoHeight: 360})
	require.NoError(t, err)
	p.send(t, video, 100*time.Millisecond, nil, vp8Frame)
	p.send(t, audio, 20*time.Millisecond, &p.level, opusFrame)
}

// share sends screen audio, 50 packets a second, until the person leaves.
func (p *person) share(t *testing.T, level *atomic.Int32) {
	t.Helper()
	sound, err := lksdk.NewLocalTrack(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2})
	require.NoError(t, err)
	_, err = p.LocalParticipant.PublishTrack(sound, &lksdk.TrackPublicationOptions{Name: "film", Source: livekit.TrackSource_SCREEN_SHARE_AUDIO})
	require.NoError(t, err)
	p.send(t, sound, 20*time.Millisecond, level, opusFrame)
}

// send writes a frame in each interval until the test ends, with an audio level if there is one.
func (p *person) send(t *testing.T, track *lksdk.LocalTrack, every time.Duration, level *atomic.Int32, frame func(i int) []byte) {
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
				var options *lksdk.SampleWriteOptions
				if level != nil && level.Load() > 0 {
					options = &lksdk.SampleWriteOptions{AudioLevel: new(uint8(level.Load() - 1))}
				}
				_ = track.WriteSample(media.Sample{Data: frame(i), Duration: every}, options)
			}
		}
	}()
}

func opusFrame(int) []byte { return []byte{0xf8, 0xff, 0xfe} }

// vp8Frame returns a frame with a valid header (RFC 6386 §9.1) and random content: a keyframe every second.
func vp8Frame(i int) []byte {
	frame := make([]byte, 1500)
	if i%10 == 0 {
		copy(frame, []byte{0x10, 0x02, 0x00, 0x9d, 0x01, 0x2a, 0x80, 0x02, 0x68, 0x01})
	} else {
		frame[0] = 0x11
	}
	return frame
}

func (p *person) counter(who, kind string) *atomic.Int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.received[who+"/"+kind]
	if c == nil {
		c = new(atomic.Int64)
		p.received[who+"/"+kind] = c
	}
	return c
}

// gets waits until p has received packets of audio and video from each of the others, counted from now.
func (p *person) gets(t *testing.T, others ...*person) {
	t.Helper()
	for _, o := range others {
		for _, kind := range []string{"audio", "video"} {
			c := p.counter(o.name, kind)
			from := c.Load()
			require.Eventually(t, func() bool { return c.Load() > from+20 }, patience(t), 10*time.Millisecond,
				"%s gets no %s of %s", p.name, kind, o.name)
		}
	}
}

func (p *person) messages() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]string(nil), p.data...)
}
