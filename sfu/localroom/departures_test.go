package localroom

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

func TestDepartures(t *testing.T) {
	start, all := time.Unix(1, 0), func(*mesh.Participant) bool { return true }
	removed, hidden, lost := sessionName{"r", "alice", "PA_a"}, sessionName{"r", "hidden", "PA_h"}, sessionName{"r", "bob", "PA_b"}
	told := []mesh.Participant{
		{ID: "PA_a", Identity: "alice", State: mesh.StateDisconnected},
		{ID: "PA_b", Identity: "bob", State: mesh.StateDisconnected, Node: "n1", DisconnectReason: int32(signal.LeaveConnectionTimeout)},
		{ID: "PA_c", Identity: "carol", State: mesh.StateJoining},
	}
	for name, dropRecords := range map[string]func(*departures){
		"a minute passes": func(d *departures) { d.expire(start.Add(departureMemory + 1)) },
		"the room closes": func(d *departures) { d.closeRoom("r"); d.expire(start) },
	} {
		t.Run(name, func(t *testing.T) {
			var d departures
			d.end(removed, signal.LeaveParticipantRemoved, start)
			d.end(hidden, signal.LeaveRoomDeleted, start)
			d.end(lost, signal.LeaveConnectionTimeout, start)
			d.announce("r", told, start)
			d.expire(start)
			require.Equal(t, told[:2], d.announced("r", all))
			require.Empty(t, d.announced("other", all))
			require.EqualValues(t, "n1", d.lostAt("r", "bob"))
			require.Equal(t, signal.LeaveUnknown, d.dismissal(lost))
			require.Equal(t, signal.LeaveUnknown, d.dismissal(sessionName{"r", "bob", "PA_a"}), "a client asks only about itself")

			dropRecords(&d)
			require.Empty(t, d.announced("r", all))
			require.Equal(t, signal.LeaveParticipantRemoved, d.dismissal(removed))
			require.Equal(t, signal.LeaveRoomDeleted, d.dismissal(hidden))

			d.expire(start.Add(dismissalMemory))
			require.Empty(t, d.rooms)
		})
	}
}

func TestDismissalsAreBounded(t *testing.T) {
	var d departures
	name := func(i int) sessionName { return sessionName{"r", "alice", mesh.ParticipantID(strconv.Itoa(i))} }
	for i := range maxDismissals + 1 {
		d.end(name(i), signal.LeaveDuplicateIdentity, time.Unix(0, int64(i)))
	}
	d.expire(time.Unix(1, 0))
	require.Len(t, d.rooms["r"], maxDismissals)
	require.Equal(t, signal.LeaveUnknown, d.dismissal(name(0)), "the oldest goes first")
}
