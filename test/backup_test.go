package test

import (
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
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/room"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// h264Frame returns a frame with valid NAL units (RFC 6184 §1.3) and random content: a keyframe every second.
func h264Frame(i int) []byte {
	unit := func(kind byte, size int) []byte { return append([]byte{0, 0, 0, 1, kind}, make([]byte, size)...) }
	if i%10 == 0 {
		return append(append(unit(0x67, 10), unit(0x68, 4)...), unit(0x65, 1500)...)
	}
	return unit(0x41, 500)
}

// publishTwice publishes a camera in H.264, and also in VP8 while the server requests it.
func publishTwice(t *testing.T, p *person, policy livekit.BackupCodecPolicy) {
	t.Helper()
	track := func(mime string) *lksdk.LocalTrack {
		track, err := lksdk.NewLocalTrack(webrtc.RTPCodecCapability{MimeType: mime, ClockRate: 90000})
		require.NoError(t, err)
		return track
	}
	first, second := track(webrtc.MimeTypeH264), track(webrtc.MimeTypeVP8)
	done := make(chan struct{})
	t.Cleanup(func() { close(done) })
	for track, frame := range map[*lksdk.LocalTrack]func(int) []byte{first: h264Frame, second: vp8Frame} {
		go func() {
			tick := time.NewTicker(100 * time.Millisecond) // as in publish
			defer tick.Stop()
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				case <-tick.C:
					_ = track.WriteSample(media.Sample{Data: frame(i), Duration: 100 * time.Millisecond}, nil)
				}
			}
		}()
	}
	_, err := p.LocalParticipant.PublishTrack(first, &lksdk.TrackPublicationOptions{
		Name: "cam", Source: livekit.TrackSource_CAMERA, VideoWidth: 640, VideoHeight: 360, BackupCodecPolicy: policy,
	}, lksdk.WithBackupCodec(second))
	require.NoError(t, err)
}

// sessionOf returns the session of a connected participant.
func sessionOf(n *testNode, name mesh.RoomName, p *person) *localroom.Session {
	for _, s := range n.rooms.Find(name).Connected() {
		if s.Participant() == mesh.ParticipantID(p.LocalParticipant.SID()) {
			return s
		}
	}
	return nil
}

// getsCodec waits until a participant receives alice's camera in a codec.
func getsCodec(t *testing.T, p *person, mime string) {
	t.Helper()
	c := p.counter("alice", mime)
	from := c.Load()
	require.Eventually(t, func() bool { return c.Load() > from+20 }, patience(t), 10*time.Millisecond, "%s gets no %s", p.name, mime)
}

// A subscriber that cannot decode a source receives its second codec, in other regions too. The publisher sends that codec only while a subscriber needs
// it. The other subscribers keep the first codec if the publisher prefers that.
func TestBackupCodec(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) { c.Rooms.RemoteUnmute = true }, "us-east", "eu-west")
		alice := join(t, nodes[0], "codecs", "alice", personOptions{silent: true})
		publishTwice(t, alice, livekit.BackupCodecPolicy_SIMULCAST)
		bob := join(t, nodes[0], "codecs", "bob", personOptions{silent: true})
		getsCodec(t, bob, webrtc.MimeTypeH264)
		publisher := func() *localroom.Session { return sessionOf(nodes[0], "codecs", alice) }
		backups := func() (list []mesh.Backup, wanted bool) {
			nodes[0].rooms.Find("codecs").View(func(state *room.Room) {
				p, _ := state.ByIdentity("alice")
				list = p.Backups
			})
			for _, b := range list {
				demand, _ := publisher().Wanted(b.ID)
				wanted = wanted || demand.Encodings != 0
			}
			return list, wanted
		}
		list, _ := backups()
		require.Empty(t, list, "no subscriber needs the second codec")

		plain := []livekit.Codec{{Mime: "video/vp8"}, {Mime: "audio/opus"}}
		carol := join(t, nodes[1], "codecs", "carol", personOptions{silent: true, codecs: plain})
		getsCodec(t, carol, webrtc.MimeTypeVP8)
		dora := join(t, nodes[0], "codecs", "dora", personOptions{silent: true, single: true, codecs: plain})
		getsCodec(t, dora, webrtc.MimeTypeVP8)
		getsCodec(t, bob, webrtc.MimeTypeH264)
		require.Len(t, carol.GetParticipantByIdentity("alice").TrackPublications(), 1, "it is one source")
		require.Zero(t, carol.counter("alice", webrtc.MimeTypeH264).Load())
		require.Zero(t, bob.counter("alice", webrtc.MimeTypeVP8).Load())

		for _, muted := range []bool{true, false} {
			list, _ := backups()
			require.Len(t, list, 1)
			nodes[0].rooms.Command("codecs", publisher().Participant(), directory.Mute{Source: list[0].Of, Muted: muted})
			require.Eventually(t, func() bool {
				return nodes[0].rooms.Published(list[0].Of).Muted() == muted && nodes[0].rooms.Published(list[0].ID).Muted() == muted
			}, patience(t), 10*time.Millisecond, "it is the same camera")
		}
		getsCodec(t, carol, webrtc.MimeTypeVP8)

		carol.Disconnect()
		dora.Disconnect()
		require.Eventually(t, func() bool {
			_, wanted := backups()
			return !wanted
		}, patience(t), 50*time.Millisecond, "its publisher is told to stop")
		getsCodec(t, bob, webrtc.MimeTypeH264)
	})
}

// If the publisher prefers a single codec, all subscribers get the second as soon as one of them needs it, except clients that cannot decode it.
func TestBackupCodecForAll(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		alice := join(t, nodes[0], "codecs", "alice", personOptions{silent: true})
		publishTwice(t, alice, livekit.BackupCodecPolicy_REGRESSION)
		bob, bert := join(t, nodes[0], "codecs", "bob", personOptions{silent: true}), join(t, nodes[1], "codecs", "bert", personOptions{silent: true})
		getsCodec(t, bob, webrtc.MimeTypeH264)
		getsCodec(t, bert, webrtc.MimeTypeH264)
		publisher, camera := sessionOf(nodes[0], "codecs", alice), mesh.SourceID(alice.LocalParticipant.GetTrackPublication(livekit.TrackSource_CAMERA).SID())
		firstWanted := func() bool {
			demand, known := publisher.Wanted(camera)
			return !known || demand.Encodings != 0
		}
		require.True(t, firstWanted())

		carol := join(t, nodes[1], "codecs", "carol", personOptions{silent: true, codecs: []livekit.Codec{{Mime: "video/vp8"}, {Mime: "audio/opus"}}})
		for _, p := range []*person{carol, bob, bert} {
			getsCodec(t, p, webrtc.MimeTypeVP8)
		}
		require.Eventually(t, func() bool { return !firstWanted() }, patience(t), 50*time.Millisecond, "the publisher receives a request to stop the first codec")
		dan := join(t, nodes[0], "codecs", "dan", personOptions{silent: true})
		getsCodec(t, dan, webrtc.MimeTypeVP8)
		require.Zero(t, dan.counter("alice", webrtc.MimeTypeH264).Load())

		eve := join(t, nodes[1], "codecs", "eve", personOptions{silent: true, codecs: []livekit.Codec{{Mime: "video/h264"}, {Mime: "audio/opus"}}})
		getsCodec(t, eve, webrtc.MimeTypeH264)
		getsCodec(t, bob, webrtc.MimeTypeVP8)
		require.True(t, firstWanted())
		carol.Disconnect()
		getsCodec(t, bert, webrtc.MimeTypeVP8)
		require.Len(t, bert.GetParticipantByIdentity("alice").TrackPublications(), 1, "it is one source")

		var backup mesh.SourceID
		nodes[0].rooms.Find("codecs").View(func(state *room.Room) {
			p, _ := state.ByIdentity("alice")
			require.Len(t, p.Backups, 1)
			backup = p.Backups[0].ID
		})
		publisher.Unpublished(backup)
		getsCodec(t, bert, webrtc.MimeTypeH264)
	})
}
