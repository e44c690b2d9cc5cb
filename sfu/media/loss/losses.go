package loss

import (
	"slices"
	"time"
)

// Timing of NACKs to a publisher.
const (
	NACKDelay       = 5 * time.Millisecond   // a missing packet may only be late
	MaxNACKInterval = 100 * time.Millisecond // between two NACKs for a packet, at most, and while the response time is unknown
	minNACKInterval = 30 * time.Millisecond  // the same, at least
	NACKTimeout     = time.Second
	maxLost         = 256 // missing packets per stream; after more than that only a keyframe helps
)

// AudioResponseTimeout is how long the retransmission of an audio packet may take.
const AudioResponseTimeout = 70 * time.Millisecond

// NACKs are repeated once, as they may be lost. libwebrtc ignores a second NACK for a packet within a round trip
// (modules/rtp_rtcp/source/rtp_packet_history.cc).
const (
	AudioNACKAttempts = 2
	NACKRepeatDelay   = 15 * time.Millisecond
)

// List has the missing packets of a stream, by index. The zero value is ready for use.
type List struct {
	Begun        bool
	Newest       uint64
	NewestAt     time.Duration // when that arrived
	Missing      []Packet      // ascending
	ResponseTime time.Duration // smoothed time from a NACK to the retransmission; 0 is unknown
	Unanswered   uint8         // NACKs in a row without any response
	Early        EarlyNACK     // the latest one
	repeated     bool          // every NACK is repeated after NACKRepeatDelay
}

// Packet is a missing packet.
type Packet struct {
	Index     uint64
	due       time.Duration // when to send the next NACK
	FirstNACK time.Duration // when the first NACK was sent; before that, when the packet was found missing
	Nacks     uint8         // number sent
}

// Received records a packet. Missing packets before it get a first NACK after the given delay. It returns the time
// since the first NACK for this packet, or 0 if there was none.
func (l *List) Received(index uint64, now, after time.Duration) (asked time.Duration) {
	switch {
	case !l.Begun || index > l.Newest+maxLost:
		l.Begun, l.Newest, l.NewestAt, l.Missing = true, index, now, l.Missing[:0]
	case index > l.Newest:
		for i := l.Newest + 1; i < index; i++ {
			if len(l.Missing) == maxLost {
				l.Missing = slices.Delete(l.Missing, 0, 1)
			}
			l.Missing = append(l.Missing, l.missing(i, now, after))
		}
		l.Newest, l.NewestAt = index, now
	case len(l.Missing) > 0:
		i, found := slices.BinarySearchFunc(l.Missing, index, func(x Packet, index uint64) int {
			return int(int64(x.Index) - int64(index))
		})
		if found {
			if x := l.Missing[i]; x.Nacks > 0 {
				asked = now - x.FirstNACK
				l.NoteResponse(asked, x.Nacks)
			}
			l.Missing = slices.Delete(l.Missing, i, i+1)
		}
	}
	return asked
}

// missing returns the entry for a packet that a gap revealed. If an early NACK has already asked for it, the next NACK
// waits for the response.
func (l *List) missing(index uint64, now, after time.Duration) Packet {
	at := l.Early.At(index, now)
	if at == 0 || l.Early.Step == 0 && now-at >= l.RetryInterval() {
		return Packet{Index: index, due: now + after, FirstNACK: now}
	}
	wait := l.RetryInterval()
	if l.Early.Sent == 1 {
		wait = NACKRepeatDelay
	}
	return Packet{Index: index, due: max(now+after, at+wait), FirstNACK: at, Nacks: min(l.Early.Sent, AudioNACKAttempts)}
}

// GapBefore reports whether a packet before index is missing and may still arrive in time for audio.
func (l *List) GapBefore(index uint64, now time.Duration) bool {
	for _, x := range l.Missing {
		if x.Index >= index {
			break
		}
		if now-x.FirstNACK < AudioResponseTimeout {
			return true
		}
	}
	return false
}

// NoteResponse updates the response time. After several NACKs it is unknown which one the response is to, so only a
// shorter time counts.
func (l *List) NoteResponse(after time.Duration, questions uint8) {
	l.Unanswered = 0
	switch {
	case l.ResponseTime == 0:
		l.ResponseTime = after
	case questions == 1 || l.repeated && questions == 2 || after < l.ResponseTime:
		l.ResponseTime += (after - l.ResponseTime) / 8
	}
}

// RetryInterval returns the time between two NACKs for a video packet. libwebrtc ignores a second one within a round
// trip (modules/rtp_rtcp/source/rtp_packet_history.cc).
func (l *List) RetryInterval() time.Duration {
	if l.ResponseTime == 0 {
		return MaxNACKInterval
	}
	return min(max(l.ResponseTime*5/4, minNACKInterval), MaxNACKInterval)
}

// NACKPolicy says how NACKs are sent for a packet.
type NACKPolicy struct {
	Attempts uint8         // maximum number of NACKs
	Interval time.Duration // between two of them
	Repeated bool          // each one is repeated after NACKRepeatDelay
}

// DueNACKs appends the sequence numbers for which a NACK is due, and removes packets whose NACKs had no response.
func (l *List) DueNACKs(now time.Duration, q NACKPolicy, out []uint16) []uint16 {
	l.repeated = q.Repeated
	if len(l.Missing) == 0 {
		return out
	}
	keep, unanswered := l.Missing[:0], uint8(0)
	for _, x := range l.Missing {
		switch {
		case now < x.due || x.Nacks >= q.Attempts && now < x.FirstNACK+AudioResponseTimeout:
		case x.Nacks >= q.Attempts:
			unanswered = 1
			continue
		default:
			out = append(out, uint16(x.Index))
			if x.Nacks++; x.Nacks == 1 {
				x.FirstNACK = now
			}
			switch {
			case !q.Repeated:
				x.due = now + q.Interval
			case x.Nacks%2 == 1:
				x.due = now + NACKRepeatDelay
			default:
				x.due = now + q.Interval - NACKRepeatDelay
			}
		}
		keep = append(keep, x)
	}
	l.Missing, l.Unanswered = keep, l.Unanswered+min(unanswered, 255-l.Unanswered)
	return out
}

// A client counts as losing packets while its latest LosingGaps gaps lie within LosingFor. Then its uplink is checked
// every WatchEvery.
const (
	LosingGaps = 4
	LosingFor  = 8 * time.Second
	WatchEvery = 5 * time.Millisecond
)

// When early NACKs are sent.
const (
	OverdueAfter    = 10 * time.Millisecond  // the least time a packet must be late before it is asked for
	OverdueFor      = 120 * time.Millisecond // a stream that is silent for longer has probably stopped
	MaxEarlyNACKs   = 17                     // sequence numbers in an early NACK: as many as one pair names
	slowestPictures = 100 * time.Millisecond // streams with more time between pictures get no early NACKs: a shared page may stay as it is
	EarlyPause      = time.Second            // pause after an early NACK for a packet that was only late, and so arrives twice
	EarlyPatience   = 15 * time.Millisecond  // video does not pause, but has to be later by this much for each such NACK in a row
	EarlyPauses     = 5                      // how often the pause doubles if that happens again
)

// Gaps are the times of a client's latest gaps, over all of its streams.
type Gaps struct {
	at   [LosingGaps]time.Duration // a ring; next is the oldest
	next uint8
}

// Note records a gap. Gaps of several streams at the same time count as one, as one burst of losses hits them all.
func (g *Gaps) Note(now time.Duration) {
	if latest := g.Latest(); latest != 0 && now-latest < WatchEvery {
		return
	}
	g.at[g.next] = now
	g.next = (g.next + 1) % LosingGaps
}

// Latest returns the time of the latest gap, or 0.
func (g *Gaps) Latest() time.Duration { return g.at[(g.next+LosingGaps-1)%LosingGaps] }

// Losing reports whether the client keeps losing packets.
func (g *Gaps) Losing(now time.Duration) bool {
	oldest := g.at[g.next]
	return oldest != 0 && now-oldest < LosingFor
}

// Timing predicts when the next packet of a stream is due. Each audio packet counts as a picture.
type Timing struct {
	Index     uint64        // of the newest packet
	At        time.Duration // when that came
	timestamp uint32        // of the newest picture
	began     time.Duration // when its first packet came
	ended     bool          // its last packet came
	Every     time.Duration // between the latest two pictures, by their timestamps; 0 is unknown or too long
	jitter    time.Duration // mean deviation of their arrivals from that
	spacing   time.Duration // mean time between the packets of a picture
}

// Received notes a packet. One that was overtaken changes nothing.
func (t *Timing) Received(index uint64, timestamp uint32, ended bool, clockRate uint32, now time.Duration) {
	if t.At != 0 && index <= t.Index {
		return
	}
	inRow := t.At != 0 && index == t.Index+1
	switch {
	case t.At == 0 || timestamp != t.timestamp:
		if inRow {
			if t.Every = rtpDuration(timestamp-t.timestamp, clockRate); t.Every > slowestPictures {
				t.Every = 0
			}
			if t.Every != 0 {
				t.jitter += (min((now-t.began-t.Every).Abs(), slowestPictures) - t.jitter) / 8
			}
		}
		t.timestamp, t.began = timestamp, now
	case inRow:
		t.spacing += (now - t.At - t.spacing) / 8
	}
	t.Index, t.At, t.ended = index, now, ended
}

// Restored notes a retransmission of a packet that is newer than all others.
func (t *Timing) Restored(index uint64, timestamp uint32, ended bool, clockRate uint32, now time.Duration) {
	if t.At == 0 || index <= t.Index {
		return
	}
	t.began += rtpDuration(timestamp-t.timestamp, clockRate) // when it should have come
	t.timestamp, t.Index, t.At, t.ended = timestamp, index, now, ended
}

// Overdue returns when the packet after the newest one is overdue, or 0 if that cannot be predicted.
func (t *Timing) Overdue() time.Duration {
	switch {
	case t.At == 0:
		return 0
	case !t.ended:
		return t.At + max(OverdueAfter, 4*t.spacing)
	case t.Every == 0:
		return 0
	}
	return max(t.began+t.Every, t.At) + max(OverdueAfter, 2*t.jitter)
}

// rtpDuration converts a difference of RTP timestamps to time. It returns 0 without a clock rate.
func rtpDuration(units, clockRate uint32) time.Duration {
	if clockRate == 0 {
		return 0
	}
	return time.Duration(units) * time.Second / time.Duration(clockRate)
}

// EarlyNACK is the latest early NACK of a stream.
type EarlyNACK struct {
	From, To uint64        // indices, both included
	First    time.Duration // when from was first asked for,
	Step     time.Duration // and how much later each of the others
	Latest   time.Duration // when the NACK was last repeated
	Sent     uint8         // how often it was sent; 0 is never
}

// At returns when an early NACK asked for a packet. It returns 0 if none did, and once the response is overdue: then
// the NACK or the response was lost, or the client had not sent the packet yet.
func (n *EarlyNACK) At(index uint64, now time.Duration) time.Duration {
	if n.Sent == 0 || index < n.From || index > n.To {
		return 0
	}
	if at := n.First + time.Duration(index-n.From)*n.Step; now-at < MaxNACKInterval {
		return at
	}
	return 0
}
