package test

import (
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/room"
)

// publishCamera announces and offers a camera that sends nothing.
func (c *dataClient) publishCamera() mesh.SourceID {
	c.t.Helper()
	camera, err := webrtc.NewTrackLocalStaticSample(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}, "cam", c.name)
	require.NoError(c.t, err)
	_, err = c.pub.AddTrack(camera)
	require.NoError(c.t, err)
	c.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_AddTrack{AddTrack: &livekit.AddTrackRequest{
		Cid: "cam", Type: livekit.TrackType_VIDEO, Source: livekit.TrackSource_CAMERA, Width: 640, Height: 360,
	}}})
	c.offer(2)
	return mesh.SourceID(*answered(c, "its camera has a name", func(m *livekit.SignalResponse) *string {
		if p := m.GetTrackPublished(); p != nil {
			return &p.Track.Sid
		}
		return nil
	}))
}

// receivesDemand waits until the latest message to a publisher reports demand for its camera, or none.
func (c *dataClient) receivesDemand(want bool) {
	c.t.Helper()
	c.eventually("told what of its camera is wanted", func() bool {
		told := false
		for _, m := range c.answers {
			if u := m.GetSubscribedQualityUpdate(); u != nil {
				told = u.SubscribedCodecs[0].Qualities[0].Enabled == want
			}
		}
		return told
	})
}

// A publisher that resumes receives the demand for its source, because it may have changed while the signalling was disconnected.
func TestResumedPublisherReceivesDemand(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east")
		for _, watched := range []string{"now", "always"} {
			step(t, watched, func(t *testing.T) {
				if watched == "always" {
					join(t, nodes[0], watched, "bob", personOptions{silent: true})
				}
				alice := joinForData(t, nodes[0], watched, "alice")
				id := alice.publishCamera()
				if watched == "now" {
					alice.receivesDemand(false)
					alice.disconnectSignal()
					join(t, nodes[0], watched, "bob", personOptions{silent: true})
				}
				require.Eventually(t, func() bool {
					camera := nodes[0].rooms.Published(id)
					return camera != nil && camera.Demand().Encodings != 0
				}, patience(t), 10*time.Millisecond)
				alice.disconnectSignal()
				alice.resume()
				alice.receivesDemand(true)
			})
		}
	})
}

// Clients show a participant as speaking until they receive an update. So a client that resumes first receives the speakers who have stopped, and then the
// participants who have left.
func TestSpeakersDoNotStay(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east")
		alice := joinForData(t, nodes[0], "ghosts", "alice")
		bob := join(t, nodes[0], "ghosts", "bob", personOptions{})
		carol := joinForData(t, nodes[0], "ghosts", "carol")
		speaks := func(want bool) func() bool { return func() bool { return alice.speaking["bob"] == want } }
		bob.level.Store(30 + 1)
		alice.eventually("bob speaks", speaks(true))
		carol.eventually("bob speaks", func() bool { return carol.speaking["bob"] })
		alice.disconnectSignal()
		bob.level.Store(90 + 1)
		carol.eventually("bob has stopped", func() bool { return !carol.speaking["bob"] })
		alice.resume()
		alice.eventually("bob has stopped", speaks(false))

		bob.level.Store(30 + 1)
		alice.eventually("bob speaks again", speaks(true))
		bob.Disconnect()
		alice.eventually("bob has left", func() bool { return alice.people["bob"].State == livekit.ParticipantInfo_DISCONNECTED })
		alice.eventually("nobody speaks", speaks(false))
	})
}

// A client that resumes receives the participants who left while its signalling was disconnected.
func TestResumedClientReceivesDepartures(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		alice := joinForData(t, nodes[0], "left", "alice")
		bob, carol := join(t, nodes[0], "left", "bob", personOptions{}), join(t, nodes[1], "left", "carol", personOptions{silent: true})
		bob.level.Store(30 + 1)
		alice.eventually("bob speaks and carol is there", func() bool { return alice.speaking["bob"] && alice.people["carol"] != nil })
		first := carol.LocalParticipant.SID()
		alice.disconnectSignal()
		bob.Disconnect()
		carol.Disconnect()
		again := join(t, nodes[1], "left", "carol", personOptions{silent: true})
		require.Eventually(t, func() bool {
			there := false
			nodes[0].rooms.Find("left").View(func(state *room.Room) {
				_, bob := state.ByIdentity("bob")
				carol, _ := state.ByIdentity("carol")
				there = !bob && carol.ID != mesh.ParticipantID(first)
			})
			return there
		}, patience(t), 10*time.Millisecond)
		alice.resume()
		alice.eventually("bob left", func() bool { return alice.people["bob"].State == livekit.ParticipantInfo_DISCONNECTED })
		alice.eventually("and speaks no more", func() bool { return !alice.speaking["bob"] })
		alice.eventually("carol is back", func() bool {
			return alice.people["carol"].State != livekit.ParticipantInfo_DISCONNECTED && alice.people["carol"].Sid == again.LocalParticipant.SID()
		})
	})
}
