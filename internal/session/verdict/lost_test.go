package verdict_test

import (
	"testing"

	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
)

func TestLostConnectionIsDiagnosedWhoeverStays(t *testing.T) {
	lost := []want{{60, 80, verdict.Connection, "Bob", "Bob's connection was lost", "Bob*"}}
	check(t, []story{
		{"the other leaves at once", func(s *scene, alice, bob, _ *actor) {
			s.only(alice, bob)
			bob.silent(60, 80, "").ends(80, session.ConnectionLost)
			alice.ends(60.5, session.Left)
		}, lost},
		{"the room ends before the node gives up", func(s *scene, alice, bob, _ *actor) {
			s.only(alice, bob)
			bob.silent(60, 80, "").ends(80, session.RoomEnded)
			alice.ends(60.5, session.Left)
		}, lost},
		{"nobody else is there", func(s *scene, _, bob, _ *actor) {
			s.only(bob.silent(60, 80, "").ends(80, session.ConnectionLost))
		}, lost},
	})
}
