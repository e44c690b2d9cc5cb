package test

import (
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// A page that unpublishes a camera and publishes it again announces the new track before the old one has ended.
func TestRepublishCamera(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east")
		alice := joinForData(t, nodes[0], "again", "alice")
		first := alice.publishCamera()
		require.Eventually(t, func() bool { return nodes[0].rooms.Published(first) != nil }, patience(t), 10*time.Millisecond)
		announce := func() {
			alice.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_AddTrack{AddTrack: &livekit.AddTrackRequest{
				Cid: "cam", Type: livekit.TrackType_VIDEO, Source: livekit.TrackSource_CAMERA, Width: 640, Height: 360,
			}}})
		}
		names := func() (list []string) {
			for _, m := range alice.answers {
				if p := m.GetTrackPublished(); p != nil {
					list = append(list, p.Track.Sid)
				}
			}
			return list
		}
		announce()
		alice.eventually("told to wait", func() bool {
			for _, m := range alice.answers {
				if r := m.GetRequestResponse(); r != nil && r.Reason == livekit.RequestResponse_QUEUED {
					return true
				}
			}
			return false
		})
		sender := alice.pub.GetSenders()[0]
		camera := sender.Track()
		require.NoError(t, alice.pub.RemoveTrack(sender))
		alice.offer(3)
		alice.eventually("the second has a name", func() bool { return len(names()) == 2 })
		announce()
		alice.eventually("and hears it again, should the first answer be lost", func() bool { return len(names()) == 3 })
		var all []string
		alice.note(func() { all = names() })
		require.NotEqual(t, string(first), all[1])
		require.Equal(t, all[1], all[2])

		_, err := alice.pub.AddTrack(camera)
		require.NoError(t, err)
		alice.offer(4)
		require.Eventually(t, func() bool { return nodes[0].rooms.Published(mesh.SourceID(all[1])) != nil }, patience(t), 10*time.Millisecond)
		require.Nil(t, nodes[0].rooms.Published(first))
	})
}
