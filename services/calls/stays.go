package calls

import (
	"cmp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	timeline "github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/services/calls/call"
)

// This file works out a user's quality from the user's stays on nodes:
//
//	stay on node A          between stays        stay on node B
//	From ─── ░░░ ─── Heard ░░░ Until ░░░░░░░░░░░ From ─────── Heard, Until          ░ is an outage
//
// The node of a stay detects the outages within it. The time between two stays is an outage too, unless the first ended on purpose, or the user was
// not in the call meanwhile.

const (
	maxStays = 64 // of one user in a call; the earliest are forgotten
	// sameMoment is the most by which the end of an outage precedes the end of the session that it lasted until.
	sameMoment = 100 * time.Millisecond
)

// stay is the time that one participant of a user has spent on one node. Only that node changes it.
type stay struct {
	ID      string             `json:"id"`
	Seq     uint32             `json:"seq"` // grows with every change
	Session mesh.ParticipantID `json:"session"`
	Round   uint32             `json:"round"` // of the user's invitation
	Node    mesh.NodeID        `json:"node"`
	Region  string             `json:"region"`

	From      time.Time `json:"from"`
	Heard     time.Time `json:"heard"`     // before Until if the stay has ended in an outage
	Until     time.Time `json:"until"`     // the end, or else the latest change
	OutageMs  int64     `json:"outage_ms"` // between From and Heard
	Ended     bool      `json:"ended"`     // stays false if the node fails
	OnPurpose bool      `json:"on_purpose"`
	Rescued   bool      `json:"rescued"` // begins with the outage from the failure of the former node

	Samples  int     `json:"samples"`
	Loss     float64 `json:"loss"` // sum over the samples, like the next two
	JitterMs float64 `json:"jitter_ms"`
	DelayMs  float64 `json:"delay_ms"`
	Freezes  int     `json:"freezes"`
	Network  string  `json:"network"`

	outageFrom, outageUntil time.Time // of the latest outage
}

func (v *stay) sample(x Sample) {
	v.Samples++
	v.Loss += x.Loss
	v.JitterMs += x.Jitter.Seconds() * 1000
	v.DelayMs += x.Delay.Seconds() * 1000
	if x.Froze {
		v.Freezes++
	}
	if slices.Contains(call.Networks, x.Network) {
		v.Network = x.Network
	}
}

// outage adds an outage that is over. It may have begun on the participant's former node.
func (v *stay) outage(from, until time.Time) {
	v.outageFrom, v.outageUntil = from, until
	v.From = earlier(v.From, from)
	v.OutageMs += until.Sub(from).Milliseconds()
}

// end ends the stay at Until. An outage that has lasted until then goes on, whatever the reason says.
func (v *stay) end(why timeline.Reason) {
	v.Ended = true
	v.OnPurpose = slices.Contains([]timeline.Reason{timeline.Left, timeline.Replaced, timeline.Removed, timeline.RoomEnded, timeline.Suspended}, why)
	if v.Until.Sub(v.outageUntil) <= sameMoment {
		v.Heard = v.outageFrom
		v.OutageMs -= v.outageUntil.Sub(v.outageFrom).Milliseconds()
	}
}

// outageBefore returns the outage from Heard until the next stay, which may be nil.
func (v *stay) outageBefore(next *stay) time.Duration {
	switch {
	case next == nil || next.Round != v.Round:
		return v.Until.Sub(v.Heard)
	case !v.Ended && next.Rescued: // The failed node has heard the user for longer than it could say.
		return 0
	case v.Heard.Equal(v.Until) && (v.OnPurpose || next.Session == v.Session): // The next node of a session knows whether its move was an outage.
		return 0
	}
	return max(0, next.From.Sub(v.Heard))
}

// qualityOf sums up the stays of a user, which are sorted by From. Its MOS does not count the outages yet. It reports false if nothing was measured.
func qualityOf(stays []stay) (q call.Quality, ok bool) {
	var samples float64
	var last *stay // the one heard last so far
	for n := range stays {
		v := &stays[n]
		if last != nil {
			q.OutageMs += last.outageBefore(v).Milliseconds()
		}
		if last == nil || !v.Heard.Before(last.Heard) {
			last = v
		}
		q.OutageMs += v.OutageMs
		q.ConnectedMs += max(0, v.Heard.Sub(v.From).Milliseconds()-v.OutageMs)
		q.Loss, q.JitterMs, q.DelayMs, q.Freezes = q.Loss+v.Loss, q.JitterMs+v.JitterMs, q.DelayMs+v.DelayMs, q.Freezes+v.Freezes
		q.Region, q.Network = cmp.Or(v.Region, q.Region), cmp.Or(v.Network, q.Network, "unknown")
		samples += float64(v.Samples)
	}
	if last != nil {
		q.OutageMs += last.outageBefore(nil).Milliseconds()
	}
	if samples > 0 {
		q.Loss, q.JitterMs, q.DelayMs = q.Loss/samples, q.JitterMs/samples, q.DelayMs/samples
	}
	q.Score()
	return q, samples > 0 || q.OutageMs > 0
}

// withStay returns a sorted list that has v, unless it has a later state of v. It does not change the list.
func withStay(stays []stay, v stay) (_ []stay, changed bool) {
	if slices.ContainsFunc(stays, func(o stay) bool { return o.ID == v.ID && o.Seq >= v.Seq }) {
		return stays, false
	}
	stays = append(slices.DeleteFunc(slices.Clone(stays), func(o stay) bool { return o.ID == v.ID }), v)
	slices.SortStableFunc(stays, func(a, b stay) int { return a.From.Compare(b.From) })
	return stays[max(0, len(stays)-maxStays):], len(stays) <= maxStays || stays[0].ID != v.ID
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
