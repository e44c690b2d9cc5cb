package test

import (
	"context"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/sfu/directory"
)

// bot sends on separate tracks, which the SDK does not mute. It signals sent for each packet.
func (p *person) bot(t *testing.T) (publications []*lksdk.LocalTrackPublication, sent chan struct{}) {
	t.Helper()
	sent = make(chan struct{})
	for _, x := range []struct {
		mime   string
		source livekit.TrackSource
		frame  func(int) []byte
	}{{webrtc.MimeTypeOpus, livekit.TrackSource_MICROPHONE, opusFrame}, {webrtc.MimeTypeVP8, livekit.TrackSource_CAMERA, vp8Frame}} {
		track, err := webrtc.NewTrackLocalStaticSample(webrtc.RTPCodecCapability{MimeType: x.mime}, x.mime, x.mime)
		require.NoError(t, err)
		publication, err := p.LocalParticipant.PublishTrack(track, &lksdk.TrackPublicationOptions{Source: x.source})
		require.NoError(t, err)
		publications = append(publications, publication)
		go func() {
			for i := 0; t.Context().Err() == nil; i++ {
				time.Sleep(20 * time.Millisecond)
				_ = track.WriteSample(media.Sample{Data: x.frame(i), Duration: 20 * time.Millisecond})
				select {
				case sent <- struct{}{}:
				default:
				}
			}
		}()
	}
	return publications, sent
}

// hearsNothing waits until the muted participant is silent: nothing arrives while 50 packets are sent.
func (p *person) hearsNothing(t *testing.T, of *person, sent <-chan struct{}) {
	t.Helper()
	count := func() int64 { return p.counter(of.name, "audio").Load() + p.counter(of.name, "video").Load() }
	for range 20 {
		before := count()
		for range 50 {
			<-sent
		}
		if count() == before {
			return
		}
	}
	t.Fatalf("%s still hears or sees %s, who is muted", p.name, of.name)
}

// Packets of a muted source reach no participant on any node, including those who join later, even if its client still sends.
func TestMutedIsSilent(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		api := lksdk.NewRoomServiceClient(nodes[1].http(), testKey, testSecret)
		alice := join(t, nodes[0], "talk", "alice", personOptions{silent: true})
		tracks, sent := alice.bot(t)
		bob := join(t, nodes[0], "talk", "bob", personOptions{silent: true})
		carol := join(t, nodes[1], "talk", "carol", personOptions{silent: true})
		bob.gets(t, alice)
		carol.gets(t, alice)
		for _, track := range tracks {
			_, err := api.MutePublishedTrack(ctx, &livekit.MuteRoomTrackRequest{Room: "talk", Identity: "alice", TrackSid: track.SID(), Muted: true})
			require.NoError(t, err)
		}
		bob.hearsNothing(t, alice, sent)
		carol.hearsNothing(t, alice, sent)
		for i, name := range []string{"dora", "emil"} {
			late := join(t, nodes[i], "talk", name, personOptions{silent: true})
			late.hearsNothing(t, alice, sent)
			require.Zero(t, late.counter("alice", "audio").Load()+late.counter("alice", "video").Load())
			defer late.gets(t, alice)
		}

		// Neither the server API can unmute her, nor a node of an earlier release, which sends the command without a check.
		for _, track := range tracks {
			_, err := api.MutePublishedTrack(ctx, &livekit.MuteRoomTrackRequest{Room: "talk", Identity: "alice", TrackSid: track.SID()})
			require.ErrorContains(t, err, "failed_precondition")
			require.ErrorContains(t, err, "remote_unmute")
			require.NoError(t, nodes[1].directory.Moderate(ctx, "talk", "alice", directory.Mute{Source: mesh.SourceID(track.SID())}))
		}
		bob.hearsNothing(t, alice, sent)
		for _, track := range tracks {
			track.SetMuted(false)
		}
		bob.gets(t, alice)
		carol.gets(t, alice)
	})
}

// The server API can unmute if the operator allows it.
func TestRemoteUnmute(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) { c.Rooms.RemoteUnmute = true }, "us-east")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		api := lksdk.NewRoomServiceClient(nodes[0].http(), testKey, testSecret)
		alice := join(t, nodes[0], "talk", "alice", personOptions{silent: true})
		tracks, sent := alice.bot(t)
		bob := join(t, nodes[0], "talk", "bob", personOptions{silent: true})
		bob.gets(t, alice)
		for _, track := range tracks {
			track.SetMuted(true)
		}
		bob.hearsNothing(t, alice, sent)
		for _, track := range tracks {
			_, err := api.MutePublishedTrack(ctx, &livekit.MuteRoomTrackRequest{Room: "talk", Identity: "alice", TrackSid: track.SID()})
			require.NoError(t, err)
		}
		bob.gets(t, alice)
	})
}
