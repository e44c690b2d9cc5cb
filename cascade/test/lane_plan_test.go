package test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestLinkHasAsManyLanesAsItNeeds(t *testing.T) {
	testneed.WithoutRace(t)
	for name, x := range map[string]struct {
		unlimited   bool
		from, to    mesh.NodeID
		least, most int
	}{
		"the dialling side sends": {false, "a", "b", 20, 45},
		"the other side sends":    {false, "b", "a", 20, 45},
		"without windows":         {true, "a", "b", 2, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := linktest.NewHub(75 * ms)
				h.Unlimited = x.unlimited
				path := linktest.NewGilbert(5, 0.01, 1)
				h.SetDrop(func(mesh.NodeID, mesh.NodeID, *linktest.Conn, []byte) bool { return path.Lost() })
				a, b := startTestNode(t, h, x.from), startTestNode(t, h, x.to)
				cam := linktest.NewCamera("TR_1", false, 1)
				a.offer("TR_1", cam.Source)
				r := b.Remote(linktest.Room, cam.MeshSource(), x.from)
				defer r.Close()
				tv := new(linktest.Screen)
				r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
				time.Sleep(time.Second)
				require.LessOrEqual(t, a.status(t, x.to).Lanes, 2, "nothing to carry yet")
				for range 6000 {
					cam.Write(0)
					time.Sleep(ms / 2)
				}
				s := a.status(t, x.to)
				require.GreaterOrEqual(t, s.Lanes, x.least)
				require.LessOrEqual(t, s.Lanes, x.most)
				require.Equal(t, s.Lanes, b.status(t, x.from).Lanes)
				require.InDelta(t, 16e6, float64(s.Offered), 2e6)
				require.GreaterOrEqual(t, s.Drained, s.Offered)
				time.Sleep(3 * time.Minute)
				require.Equal(t, 2, a.status(t, x.to).Lanes, "idle again")
			})
		})
	}
}
