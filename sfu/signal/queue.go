package signal

import (
	"slices"
	"time"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"
)

// catchUpTimeout is how long a queue that has overflowed may take to become empty, if it overflows again.
const catchUpTimeout = time.Minute

// outgoing is a message in a sendQueue.
type outgoing struct {
	msg    *livekit.SignalResponse
	shared *sharedMessage // nil if no other client gets the message or a part of it
	size   int
	state  bool // exempt from the queue's limits; see coalesce
}

// sendQueue has the messages that wait for a client. A room's records can be larger than any fixed limit, and a client
// that joins or resumes gets them all at once. So the limits apply to what waits beside one copy of each record.
type sendQueue struct {
	list            []outgoing // list[head:] is waiting
	head            int
	messages, bytes int       // waiting, without the state
	overflowed      time.Time // first since the queue was empty; zero if never
}

func (q *sendQueue) count(o outgoing, sign int) {
	if !o.state {
		q.messages, q.bytes = q.messages+sign, q.bytes+sign*o.size
	}
}

func (q *sendQueue) push(o outgoing) {
	if q.head > 0 && len(q.list) == cap(q.list) { // reuse the space at the front before growing
		n := copy(q.list, q.list[q.head:])
		clear(q.list[n:])
		q.list, q.head = q.list[:n], 0
	}
	q.list = append(q.list, o)
	q.count(o, 1)
}

// pop returns the oldest message, or one without msg, and whether another one follows.
func (q *sendQueue) pop() (o outgoing, more bool) {
	if q.head == len(q.list) {
		*q = sendQueue{list: q.list[:0]}
		return o, false
	}
	o, q.list[q.head] = q.list[q.head], outgoing{}
	q.head++
	q.count(o, -1)
	return o, q.head < len(q.list)
}

func (q *sendQueue) within(cfg *Config) bool {
	return q.messages <= cfg.QueueMessages && (q.messages == 1 || q.bytes <= cfg.QueueBytes)
}

// fit brings the queue within its limits. It reports false if the client is too slow for that.
func (q *sendQueue) fit(cfg *Config) bool {
	if q.within(cfg) {
		return true
	}
	if q.overflowed.IsZero() {
		q.overflowed = time.Now()
	}
	q.coalesce()
	return q.within(cfg) && time.Since(q.overflowed) < catchUpTimeout
}

// coalesce leaves one record of the room and of each participant, and marks their messages as state. The latest record
// takes the place of the earliest, because a client has to know a track before an offer names it. Departures keep
// their place, which is after the last word about the participant.
func (q *sendQueue) coalesce() {
	type place struct{ message, index int }
	var (
		kept    []outgoing
		records [][]*livekit.ParticipantInfo // of each kept message
		first   = map[string]place{}         // by SID
		room    = -1
	)
	for _, o := range q.list[q.head:] {
		update, isRoom := o.msg.GetUpdate(), o.msg.GetRoomUpdate() != nil
		o.state = update != nil || isRoom || o.msg.GetJoin() != nil
		if isRoom && room >= 0 {
			kept[room] = o
			continue
		}
		n := len(kept)
		if isRoom {
			room = n
		}
		kept, records = append(kept, o), append(records, nil)
		for _, p := range update.GetParticipants() {
			at, known := first[p.GetSid()]
			switch {
			case p.GetState() == livekit.ParticipantInfo_DISCONNECTED:
				delete(first, p.GetSid())
			case known:
				records[at.message][at.index] = p
				continue
			default:
				first[p.GetSid()] = place{n, len(records[n])}
			}
			records[n] = append(records[n], p)
		}
	}
	*q = sendQueue{overflowed: q.overflowed}
	for i, o := range kept {
		if !slices.Equal(records[i], o.msg.GetUpdate().GetParticipants()) {
			if len(records[i]) == 0 {
				continue
			}
			o.msg, o.shared = participantUpdate(records[i]), nil
			o.size = proto.Size(o.msg)
		}
		q.push(o)
	}
}
