package test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPushRingsAndWithdraws(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob := m.c.as("alice"), m.b.as("bob")
		bob.subscribe("phone")
		bob.subscribe("laptop")
		laptop := bob.connect("laptop")

		c := alice.call("bob")
		laptop.next("ring")
		require.Equal(t, "phone ring", m.nextPush())
		bob.ok("POST", "/v1/calls/"+c.ID+"/accept", `{"device":"laptop"}`)
		laptop.next("answered")
		require.Equal(t, "phone answered", m.nextPush())
		alice.act(c.ID, "leave")
		laptop.next("ended")

		laptop.silent = true
		c = alice.call("bob")
		require.Equal(t, "phone ring", m.nextPush())
		require.Equal(t, "laptop ring", m.nextPush(), "a device that does not acknowledge is pushed")
		m.push.Unsubscribe("phone")
		alice.act(c.ID, "cancel")
		require.Equal(t, "laptop missed", m.nextPush())
		eventually(t, "the dead address is forgotten", func() bool {
			return strings.Contains(bob.ok("GET", "/v1/users/me", "").text, `[{"id":"phone"},{"id":"laptop","service":"webpush"}]`)
		})
		require.Empty(t, m.pushed)
	})
}

func TestPushIsRepeatedOnlyWhileItRings(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob := m.c.as("alice"), m.b.as("bob")
		bob.subscribe("phone")

		m.refuse.Store(true)
		c := alice.call("bob")
		time.AfterFunc(300*time.Millisecond, func() { m.refuse.Store(false) })
		require.Equal(t, "phone ring", m.nextPush())
		bob.act(c.ID, "decline")
		require.Equal(t, "phone ended", m.nextPush())

		m.refuse.Store(true)
		alice.act(alice.call("bob").ID, "cancel")
		m.refuse.Store(false)
		require.Equal(t, "phone missed", m.nextPush())
	})
}
