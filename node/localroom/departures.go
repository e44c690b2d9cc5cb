package localroom

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// departureMemory is longer than the time for which a client can be disconnected and still resume: the time until the node notices the lost
// connection, plus signalGrace.
const departureMemory = time.Minute

// departures contains the participants who left a room recently. Clients that were disconnected at the time get these records when they
// resume: otherwise they would keep showing the participants.
type departures []departure

type departure struct {
	record mesh.Participant // as sent to the other clients
	at     time.Time
}

// add stores the departures among records that are sent to the room's clients.
func (d *departures) add(told []mesh.Participant, now time.Time) {
	for _, p := range told {
		if p.State == mesh.StateDisconnected {
			*d = append(*d, departure{p, now})
		}
	}
}

func (d *departures) expire(now time.Time) {
	for len(*d) > 0 && now.Sub((*d)[0].at) > departureMemory {
		(*d)[0] = departure{}
		*d = (*d)[1:]
	}
}

// missed returns the records to send to a client that resumed. It omits participants who have returned, because clients know participants
// by their identity.
func (d departures) missed(here []mesh.Participant) (out []mesh.Participant) {
	known := make(map[mesh.Identity]bool, len(here))
	for i := range here {
		known[here[i].Identity] = true
	}
	for _, x := range d {
		if !known[x.record.Identity] {
			out = append(out, x.record)
		}
	}
	return out
}
