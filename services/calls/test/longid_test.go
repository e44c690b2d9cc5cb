package test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// The two who are called differ only in the last byte of their IDs, and their devices have the same name.
func TestUsersWithTheLongestIDs(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		id := func(last string) string { return strings.Repeat("é", user.MaxIDBytes/2) + last }
		alice, bob, chandra := m.c.as(id("a")), m.b.as(id("b")), m.a.as(id("c"))
		bob.subscribe("phone")
		bobs, chandras := bob.connect("laptop"), chandra.connect("laptop")
		alice.ok("PUT", "/v1/users/me", `{"contacts":["`+id("b")+`"]}`)

		c := alice.call(id("b"), id("c"))
		require.Equal(t, "phone ring", m.nextPush())
		first, second := m.join(bobs.next("ring").Prepare.ParticipantToken), m.join(chandras.next("ring").Prepare.ParticipantToken)
		require.NotEqual(t, first.Identity, second.Identity)
		_, err := mesh.ParseIdentity(string(first.Identity))
		require.NoError(t, err)
		require.Equal(t, id("b"), first.Attributes[mesh.UserAttribute])

		require.Contains(t, bob.ok("POST", "/v1/calls/"+c.ID+"/accept", `{"device":"laptop","prepared":true}`).text, `"identity":"`+string(first.Identity)+`"`)
		require.Equal(t, id("b"), c.UserOf(string(first.Identity)).User, "a guest cannot choose it")
		alice.act(c.ID, "leave")
		bob.act(c.ID, "leave")
		eventually(t, "the call is in the history", func() bool { return strings.Contains(bob.ok("GET", "/v1/calls", "").text, c.ID) })
	})
}
