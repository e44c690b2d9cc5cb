package test

import (
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"
	"github.com/stretchr/testify/require"
)

// soundTrack returns a track that sends frames of 20 ms until the test ends.
func soundTrack(t *testing.T, codec webrtc.RTPCodecCapability) *lksdk.LocalTrack {
	t.Helper()
	track, err := lksdk.NewLocalTrack(codec)
	require.NoError(t, err)
	done := make(chan struct{})
	t.Cleanup(func() { close(done) })
	go func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
				_ = track.WriteSample(media.Sample{Data: make([]byte, 160), Duration: 20 * time.Millisecond}, nil)
			}
		}
	}()
	return track
}

// A microphone in G.711 reaches subscribers as it is, and those that know only Opus get its second codec (ITU-T G.711, RFC 3551 §4.5.14).
func TestPhoneCodecs(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		pcmu := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypePCMU, ClockRate: 8000, Channels: 1}
		pcma := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypePCMA, ClockRate: 8000, Channels: 1}
		opus := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2}
		alice := join(t, nodes[0], "phones", "alice", personOptions{silent: true})
		_, err := alice.LocalParticipant.PublishTrack(soundTrack(t, pcmu), &lksdk.TrackPublicationOptions{
			Source: livekit.TrackSource_MICROPHONE, BackupCodecPolicy: livekit.BackupCodecPolicy_SIMULCAST,
		}, lksdk.WithBackupCodec(soundTrack(t, opus)))
		require.NoError(t, err)
		bob := join(t, nodes[1], "phones", "bob", personOptions{silent: true})
		getsCodec(t, bob, webrtc.MimeTypePCMU)
		carol := join(t, nodes[1], "phones", "carol", personOptions{silent: true, codecs: []livekit.Codec{{Mime: "audio/opus"}}})
		getsCodec(t, carol, webrtc.MimeTypeOpus)
		getsCodec(t, bob, webrtc.MimeTypePCMU)
		require.Zero(t, carol.counter("alice", webrtc.MimeTypePCMU).Load())

		// A client that announces no codec sends the first one of its offer.
		_, err = bob.LocalParticipant.PublishTrack(soundTrack(t, pcma), &lksdk.TrackPublicationOptions{Source: livekit.TrackSource_MICROPHONE})
		require.NoError(t, err)
		c := alice.counter("bob", webrtc.MimeTypePCMA)
		require.Eventually(t, func() bool { return c.Load() > 20 }, patience(t), 10*time.Millisecond)
	})
}
