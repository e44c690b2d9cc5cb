package roster

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// After each of many random changes, the counts and the index say what a walk over the records says.
func TestIndexFollowsTheRecords(t *testing.T) {
	rng, r := rand.New(rand.NewPCG(1, 2)), New("n0")
	name := func(prefix string, n int) string { return fmt.Sprint(prefix, rng.IntN(n)) }
	for range 5000 {
		p := mesh.Participant{ID: mesh.ParticipantID(name("p", 6)), Identity: mesh.Identity(name("i", 4)), Node: mesh.NodeID(name("n", 3)), Publisher: rng.IntN(2) == 0}
		p.Permission.Agent, p.Permission.Hidden = rng.IntN(2) == 0, rng.IntN(3) == 0
		[]func(){
			func() { r.Put(p) }, func() { r.Remove(p.ID, 1) }, func() { r.Forget(p.ID) }, func() { r.TakeChanged() },
			func() { r.Set(p.Node, p) }, func() { r.Delete(p.Node, p.ID) }, func() { r.Delete(p.Node, p.ID) },
		}[rng.IntN(7)]()

		var count Count
		var here, elsewhere, addressed, known bool
		people := map[mesh.Identity]bool{}
		for q := range r.All() {
			if !q.Helper() {
				people[q.Identity], elsewhere = true, elsewhere || q.Node != "n0"
			}
			known = known || q.Identity == p.Identity && q.Node != "n0"
			if q.Node == p.Node {
				addressed = addressed || q.Identity == p.Identity
				count.People += one(!q.Helper())
				count.Visible += one(!q.Helper() && !q.Permission.Hidden)
				count.Publishers += one(q.Publisher && !q.Permission.Hidden)
			}
		}
		for _, q := range r.Own {
			here, known = here || !q.Helper(), known || q.Identity == p.Identity
		}
		local := 0
		for _, places := range r.local {
			local += len(places)
		}
		_, unknown := r.Reach([]mesh.Identity{p.Identity})
		require.Equal(t,
			[]any{count, len(people), people[p.Identity], here, elsewhere, addressed, known, len(r.Own) + len(r.left)},
			[]any{r.Count(p.Node), r.People(), r.IsPerson(p.Identity), r.PeopleHere(), r.PeopleElsewhere(), r.AddressedAt(p.Node, []mesh.Identity{p.Identity}), len(unknown) == 0, local})
	}
}
