package broadcast

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// reservedFor is the time that a viewer has from getting a place until it is in the roster.
const reservedFor = 10 * time.Second

// places counts the WebRTC viewers of a link. The zero value has none.
type places struct {
	present  map[mesh.Identity]viewer
	reserved map[mesh.Identity]reservation
	taken    int // identities in either
}

type viewer struct {
	session mesh.ParticipantID
	joined  time.Time
}

type reservation struct {
	until    time.Time
	replaces mesh.ParticipantID // session that the roster still had, which does not use the reservation up
}

// take reserves a place, and reports whether there is one. A viewer who has one keeps it.
func (p *places) take(who mesh.Identity, limit int, now time.Time) bool {
	former, present := p.present[who]
	if _, reserved := p.reserved[who]; !present && !reserved {
		if p.taken >= limit {
			return false
		}
		p.taken++
	}
	if p.reserved == nil {
		p.reserved = map[mesh.Identity]reservation{}
	}
	p.reserved[who] = reservation{now.Add(reservedFor), former.session}
	return true
}

// see takes the viewers in the roster, and returns the latest of them as far as they exceed the limit.
func (p *places) see(present map[mesh.Identity]viewer, limit int, now time.Time) (excess []mesh.Identity) {
	p.present, p.taken = present, len(present)
	for who, r := range p.reserved {
		switch v, in := present[who]; {
		case now.After(r.until) || in && v.session != r.replaces:
			delete(p.reserved, who)
		case !in:
			p.taken++
		}
	}
	if len(present) <= limit {
		return nil
	}
	excess = slices.SortedFunc(maps.Keys(present), func(a, b mesh.Identity) int {
		return cmp.Or(present[a].joined.Compare(present[b].joined), cmp.Compare(a, b))
	})[limit:]
	return excess
}
