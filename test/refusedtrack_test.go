package test

import (
	"net/http"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/session"
)

// In a project without an audio codec, the operator, the SDK and the timeline all say that a microphone cannot be published.
func TestMicrophoneWithoutAudioCodec(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startProjectMesh(t, nil, "us-east")[0]
		shop := n.newApplication(t, "shop")
		require.Contains(t, n.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"settings":{"codecs":["video/VP8"]}}`), "cannot publish a microphone")
		time.Sleep(time.Second)
		alice := shop.join(t, n, "r", "alice", personOptions{silent: true})
		me, id := alice.LocalParticipant, alice.LocalParticipant.SID()

		video := []livekit.TrackSource{livekit.TrackSource_UNKNOWN, livekit.TrackSource_CAMERA, livekit.TrackSource_SCREEN_SHARE}
		require.Equal(t, video, me.Permissions().GetCanPublishSources())
		grant := func(sources ...livekit.TrackSource) {
			p, err := shop.roomService(n).UpdateParticipant(t.Context(), &livekit.UpdateParticipantRequest{
				Room: "r", Identity: "alice", Permission: &livekit.ParticipantPermission{CanSubscribe: true, CanPublish: true, CanPublishSources: sources},
			})
			require.NoError(t, err)
			require.Equal(t, sources, p.Permission.CanPublishSources, "the grant itself is not narrowed")
			time.Sleep(time.Second)
		}
		grant(livekit.TrackSource_MICROPHONE)
		require.False(t, me.Permissions().GetCanPublish(), "an empty list would allow all sources")
		grant()
		require.Equal(t, video, me.Permissions().GetCanPublishSources())

		mic, err := lksdk.NewLocalTrack(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus})
		require.NoError(t, err)
		_, err = me.PublishTrack(mic, &lksdk.TrackPublicationOptions{Source: livekit.TrackSource_MICROPHONE})
		require.Error(t, err)
		alice.Disconnect()
		time.Sleep(5 * time.Second)
		events := eventTexts(diagnosis[struct{ Session session.Timeline }](t, n, "/"+id+"?project=shop").Session)
		require.Subset(t, events, []string{"no_codec audio", "publish_refused microphone: codec not enabled"})
		require.NotContains(t, events, "no_codec video")
	})
}
