package directory

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func (n *node) visit(id string, stay time.Duration) {
	h := n.join(id)
	n.c.pass(stay)
	h.Remove(mesh.ParticipantID(id), reasonClientInitiated)
	h.Close()
}

func eventsOfVisit(id string) []string {
	return []string{"joined " + id, "published TR_" + id, "unpublished TR_" + id, "left " + id}
}

// Whenever people come and go, and wherever the owner is meanwhile, each visit is announced in order, and nothing is left over.
func TestVisitsWithoutAnOwnerAreAnnounced(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withCluster(t, []mesh.NodeID{"a", "b", "c"}, func(c *testMesh) {
				random, nodes := rand.New(rand.NewPCG(seed, 0)), []*node{c.nodes["a"], c.nodes["b"], c.nodes["c"]}
				upTo := func(d time.Duration) time.Duration { return time.Duration(1 + random.Int64N(int64(d))) }
				if seed%2 == 1 {
					nodes[0].visit("first", time.Second)
					c.pass(time.Second)
				}
				switch c.quorum(false, "b", "c"); seed % 3 {
				case 1:
					c.kill("a")
				case 2:
					c.partition([]mesh.NodeID{"b", "c"}, []mesh.NodeID{"a"})
				}
				people := []string{"alice", "bob", "carol", "dora"}[:1+random.IntN(4)]
				for _, id := range people {
					nodes[1+random.IntN(2)].visit(id, upTo(10*time.Second))
					c.pass(upTo(25 * time.Second))
				}
				c.heal()
				c.quorum(true, "b", "c")
				c.pass(90 * time.Second)

				var got []string
				for _, n := range nodes {
					got = append(got, n.announced()...)
					require.Zero(t, n.visits.Load())
				}
				for _, id := range people {
					own := slices.DeleteFunc(slices.Clone(got), func(e string) bool { return !strings.HasSuffix(e, id) })
					require.Equal(t, slices.Repeat(eventsOfVisit(id), max(1, len(own)/4)), own, "%v", got)
				}
				require.Contains(t, got, "started")
				require.Contains(t, got, "finished")
				require.Empty(t, slices.Concat(nodes[1].Rooms(), nodes[2].Rooms()))
			})
		})
	}
}

func TestLateVisitIsSupersededByTheNext(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a"}, func(c *testMesh) {
		a := c.nodes["a"]
		c.quorum(false, "a")
		a.visit("alice.1", time.Second)
		a.join("alice.2")
		c.pass(time.Second)
		c.quorum(true, "a")
		c.pass(20 * time.Second)
		for _, e := range a.events {
			require.Equal(t, e.Participant.ID == "alice.1", e.Superseded)
		}
		require.Equal(t, slices.Concat([]string{"started"}, eventsOfVisit("alice.1"), eventsOfVisit("alice.2")[:2]), a.announced())
	})
}

func TestVisitsAreLimitedInNumberAndAge(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a"}, func(c *testMesh) {
		a := c.nodes["a"]
		c.quorum(false, "a")
		inOtherRooms := int64(a.cfg.MaxRooms/2 - 2)
		a.visits.Add(inOtherRooms)
		for _, id := range []string{"alice", "bob", "carol"} {
			a.visit(id, time.Second)
		}
		c.pass(maxVisitAge - time.Minute)
		require.EqualValues(t, 1, a.counter("visits_dropped_total"))
		c.pass(2 * time.Minute)
		require.EqualValues(t, 3, a.counter("visits_dropped_total"))
		require.Equal(t, inOtherRooms, a.visits.Load())
		require.Empty(t, a.Rooms())
	})
}
