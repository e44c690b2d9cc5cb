package test

import (
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/pion/rtcp"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// The path to a client has the bandwidth for one of two cameras of 300 kbit/s: it gets the speaker's. The client is informed that the other source is
// paused, and that its connection is poor.
func TestSpeakerHasPriorityOnNarrowPath(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		alice := join(t, nodes[0], "narrow", "alice", personOptions{})
		bob := join(t, nodes[1], "narrow", "bob", personOptions{})
		speaks := func(who, other *person) {
			who.level.Store(30 + 1)
			other.level.Store(90 + 1)
		}
		speaks(alice, bob)
		carol := joinForData(t, nodes[0], "narrow", "carol")
		done := make(chan struct{})
		t.Cleanup(func() { close(done) })
		go func() {
			for {
				select {
				case <-done:
					return
				case <-time.After(200 * time.Millisecond):
					_ = carol.sub.WriteRTCP([]rtcp.Packet{&rtcp.ReceiverEstimatedMaximumBitrate{Bitrate: 210_000}})
				}
			}
		}()
		held := func(who *person, paused bool) bool {
			state, told := livekit.StreamState_ACTIVE, !paused
			for _, m := range carol.answers {
				for _, s := range m.GetStreamStateUpdate().GetStreamStates() {
					if s.ParticipantSid == who.LocalParticipant.SID() {
						state, told = s.State, true
					}
				}
			}
			return told && (state == livekit.StreamState_PAUSED) == paused
		}
		carol.eventually("bob's picture is held back", func() bool { return held(bob, true) && held(alice, false) })
		carol.eventually("the pause is repeated, because an SDK ignores it until it has the track", func() bool {
			inARow := 0
			for _, m := range carol.answers {
				for _, s := range m.GetStreamStateUpdate().GetStreamStates() {
					if s.ParticipantSid != bob.LocalParticipant.SID() {
						continue
					}
					if inARow++; s.State != livekit.StreamState_PAUSED {
						inARow = 0
					}
				}
			}
			return inARow > 1
		})
		speaks(bob, alice)
		carol.eventually("alice's picture is held back", func() bool { return held(alice, true) && held(bob, false) })
		carol.eventually("her connection is told to be poor", func() bool {
			quality := livekit.ConnectionQuality_EXCELLENT
			for _, m := range carol.answers {
				for _, u := range m.GetConnectionQuality().GetUpdates() {
					if u.ParticipantSid == carol.people["carol"].GetSid() {
						quality = u.Quality
					}
				}
			}
			return quality == livekit.ConnectionQuality_POOR
		})
	})
}
