package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

// A caller need not be in the room while the call rings, whichever node has the call.
func TestFailoverDoesNotShortenALongRing(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t, ringFor(300))
		phone := m.c.as("bob").connect("phone")
		c := m.b.as("alice").call("bob")
		phone.next("ring")
		m.b.kill()
		time.Sleep(90 * time.Second)
		require.Equal(t, call.Ringing, m.c.as("bob").ok("GET", "/v1/calls/"+c.ID, "").State)
	})
}
