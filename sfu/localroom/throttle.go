package localroom

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file carries the lag of readers to senders on other nodes.

// throttleRepeat is well within the time for which package directory keeps a report.
const throttleRepeat = time.Second

// reportedBacklog stands for a lag between nodes.
var reportedBacklog = [...]uint64{keepsUp: 0, behind: readerBehind + 1, farBehind: readerFarBehind + 1}

// throttle is a sender on another node whose recipients on this node lag.
type throttle struct {
	node   mesh.NodeID
	to     recipients // of its latest message whose recipients lagged
	told   lag
	toldAt time.Time
}

// throttle has a sender on another node wait for the recipients of its message, for as long as they lag.
func (r *Room) throttle(id mesh.ParticipantID, to recipients) {
	sender, known := r.state.Participant(id)
	if !known || to.lag(time.Now()) == keepsUp {
		return
	}
	if t := r.throttled[id]; t != nil {
		t.node, t.to = sender.Node, to
		return
	}
	r.throttled[id] = &throttle{node: sender.Node, to: to}
	r.followThrottle(id)
}

func (r *Room) followThrottle(id mesh.ParticipantID) {
	t, now := r.throttled[id], time.Now()
	if l := t.to.lag(now); l != t.told || now.Sub(t.toldAt) >= throttleRepeat {
		t.told, t.toldAt = l, now
		r.handle.TellBehind(t.node, id, reportedBacklog[l])
	}
	if t.told == keepsUp {
		delete(r.throttled, id)
		return
	}
	time.AfterFunc(readerPollInterval, func() { r.post(func() { r.followThrottle(id) }) })
}

// lagOfNode returns the lag of a sender's recipients on another node. Senders wait for a link that is behind even if
// other recipients keep up, because its queue is short.
func (r *Room) lagOfNode(node mesh.NodeID, link *reader, sender mesh.ParticipantID) func(time.Time) lag {
	return func(now time.Time) lag {
		onLink, there := link.lag(now), r.handle.ReadersBehind(node, sender)
		switch {
		case onLink >= behind || there > readerFarBehind:
			return farBehind
		case there > readerBehind:
			return behind
		}
		return onLink
	}
}
