package test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A room is on twelve nodes of a region. The publisher's node sends each source to eight of them, and those pass it on to the rest.
func TestTreeWithinARegion(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, slices.Repeat([]mesh.Region{"eu-west"}, 12)...)
		origin, others := nodes[0], nodes[1:]
		alice := join(t, origin, "call", "alice", personOptions{})
		var people []*person
		for _, n := range others {
			people = append(people, join(t, n, "call", "bob-"+string(n.cfg.ID), personOptions{silent: true}))
		}
		require.Eventually(t, func() bool {
			copies := incoming(origin, others...)
			return copies[sourceOfKind(origin, "audio")] == 8 && copies[sourceOfKind(origin, "video")] == 8
		}, patience(t), 20*time.Millisecond)
		for _, p := range people {
			p.gets(t, alice)
		}
	})
}
