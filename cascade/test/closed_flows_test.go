package test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A large room ends on both sides of a long path at once. The messages of either side about its flows cross, and do not
// count as invalid.
func TestLargeRoomEndsAtOnce(t *testing.T) {
	testneed.SlowWithRace(t)
	synctest.Test(t, func(t *testing.T) {
		const sources = 800 // four times the number of invalid messages per second that closes a link
		h := linktest.NewHub(100 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		defer a.Keep("b")()
		time.Sleep(time.Second)
		cams, pulls, subs := []*linktest.Camera{}, []*cascade.RemoteSource{}, []*rtpstream.Subscription{}
		for i := range sources {
			id := fmt.Sprintf("TR_%d", i)
			cam := linktest.NewCamera(id, false, 1)
			a.offer(mesh.SourceID(id), cam.Source)
			r := b.Remote(linktest.Room, cam.MeshSource(), "a")
			cams, pulls = append(cams, cam), append(pulls, r)
			subs = append(subs, r.Media().Subscribe(new(linktest.Screen)))
			subs[i].SetDemand(rtpstream.Everything(1))
		}
		time.Sleep(2 * time.Second)
		for i, cam := range cams {
			require.Equal(t, 1, cam.Subscribers())
			cam.Stream(0).SetClock(rtpstream.SenderClock{NTP: 1 << 40, RTPTimestamp: uint32(i)})
		}
		for i, cam := range cams {
			subs[i].Close()
			pulls[i].Close()
			cam.Close()
		}
		time.Sleep(2 * time.Second)
		for _, s := range []*testNode{a, b} {
			to := mesh.NodeID("b")
			if s == b {
				to = "a"
			}
			st := s.status(t, to)
			require.Zero(t, st.Drops["bad_control"])
			alive, _ := s.Alive(to)
			require.True(t, alive)
		}
		require.Empty(t, a.linkEvents()[1:], "the link stayed")
		a.stop()
		b.stop()
	})
}
