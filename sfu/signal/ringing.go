package signal

import (
	"maps"
	"slices"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// regionScreen keeps the regions of the others from a device that only rings, since they say where people are. The device gets them when its user
// has answered. A hidden participant is sent only to itself, so a record that rings is the client's own.
type regionScreen struct {
	mu       sync.Mutex
	ringing  mesh.ParticipantID                      // guarded by mu; the client while it rings, else empty
	withheld map[mesh.ParticipantID]mesh.Participant // guarded by mu; those in the room that were sent without their region
}

// active reports whether the client rings.
func (s *regionScreen) active() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ringing != ""
}

// pass returns what the client is sent of some records. It does not change them.
func (s *regionScreen) pass(ps []mesh.Participant) []mesh.Participant {
	s.mu.Lock()
	defer s.mu.Unlock()
	answered := false
	for i := range ps {
		if ps[i].Ringing() {
			s.ringing = ps[i].ID
		} else if s.ringing != "" && ps[i].ID == s.ringing {
			answered = !ps[i].Permission.Hidden
		}
	}
	if s.ringing == "" {
		return ps
	}
	out := slices.Clone(ps)
	for i := range out {
		p := &out[i]
		if delete(s.withheld, p.ID); answered || p.ID == s.ringing {
			continue
		}
		if p.State != mesh.StateDisconnected {
			if s.withheld == nil {
				s.withheld = map[mesh.ParticipantID]mesh.Participant{}
			}
			s.withheld[p.ID] = p.Clone()
		}
		p.Region = ""
	}
	if answered {
		out = slices.AppendSeq(out, maps.Values(s.withheld))
		s.ringing, s.withheld = "", nil
	}
	return out
}
