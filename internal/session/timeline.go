package session

import (
	"cmp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Timeline is a session with the legs and entries that were found of it, each in the order of time.
type Timeline struct {
	Who
	Room    string    `json:"room"` // name within the project; hides Who.Room from JSON
	Began   time.Time `json:"began"`
	Until   time.Time `json:"until"`
	Reason  Reason    `json:"reason,omitempty"` // of the last leg
	Totals  Totals    `json:"totals"`
	Stays   []Stay    `json:"stays"`
	Samples []Sample  `json:"samples,omitempty"`
	Events  []Event   `json:"events,omitempty"`
	Damaged bool      `json:"damaged,omitempty"` // A block could not be read to its end.

	Failures Failures `json:"failures,omitzero"`
}

// Stay is where and when a leg was.
type Stay struct {
	Node   mesh.NodeID `json:"node"`
	Region mesh.Region `json:"region"`
	Began  time.Time   `json:"began"`
	Until  time.Time   `json:"until"`
	Reason Reason      `json:"reason,omitempty"`
	// NodeFailed says that the stay will get no Reason.
	NodeFailed bool `json:"node_failed,omitempty"`
}

// Read joins parts to timelines, the earliest first.
func Read(parts []Part) []Timeline {
	parts = slices.SortedFunc(slices.Values(parts), func(a, b Part) int {
		return cmp.Or(a.Began.Compare(b.Began), cmp.Compare(a.Session, b.Session))
	})
	var all []Timeline
	index := map[mesh.ParticipantID]int{}
	for _, p := range parts {
		if _, known := index[p.Session]; !known {
			index[p.Session], all = len(all), append(all, Timeline{Who: p.Who, Room: p.Room.Local(), Began: p.Began})
		}
		all[index[p.Session]].add(&p)
	}
	for i := range all {
		slices.SortStableFunc(all[i].Samples, func(a, b Sample) int { return a.At.Compare(b.At) })
		slices.SortStableFunc(all[i].Events, func(a, b Event) int { return a.At.Compare(b.At) })
	}
	return all
}

func (t *Timeline) add(p *Part) {
	t.Until, t.Reason = p.Until, p.Reason
	t.Totals.Add(p.Totals)
	t.Failures.Add(p.Failures(), 1)
	t.Stays = append(t.Stays, Stay{p.Node, p.Region, p.Began, p.Until, p.Reason, p.NodeFailed})
	for _, b := range p.Blocks {
		samples, events, err := b.Decode()
		t.Samples, t.Events, t.Damaged = append(t.Samples, samples...), append(t.Events, events...), t.Damaged || err != nil
	}
}
