package rtpstream

import "time"

// KeyframeReason is the reason for a keyframe request.
type KeyframeReason uint8

// The reasons, in order of increasing urgency.
const (
	// KeyframeForJoin: a subscriber starts, or switches to another encoding, and has no keyframe to start from.
	KeyframeForJoin KeyframeReason = iota
	// KeyframeForRepair: a subscriber lost packets of a picture.
	KeyframeForRepair
	// KeyframeForUnmute: the source was unmuted, and no subscriber can continue without a keyframe. The request is sent at once.
	// Only the publisher's node uses this reason.
	KeyframeForUnmute
)

// KeyframeGates merges and throttles the keyframe requests for one source. Each encoding has at most one request in flight,
// repeated if it is not answered. Requests for new subscribers are at least JoinGap apart, whatever the encoding. Requests for lost
// pictures are sent as soon as the encoder accepts them, and RepairGap apart on average.
//
// A request also covers all other encodings with a pending request. One for new subscribers covers in addition every encoding that
// was not requested recently: subscribers that start with the smallest encoding soon switch to a larger one, and the replay of the
// smallest must not become too old while the next request has to wait. A pending request is kept until a keyframe arrives.
// KeyframeGates is pure: callers pass the time.
type KeyframeGates struct {
	JoinGap   time.Duration // minimum interval between answered requests for new subscribers
	RepairGap time.Duration // average interval between requests for lost pictures; up to repairBurst may follow each other at once

	encodings    [MaxEncodings]keyframeGate
	joined       bool          // lastJoin is valid
	lastJoin     time.Duration // time of the latest request for new subscribers
	sent         bool          // last is valid
	last         time.Duration // time of the latest request
	repairsUntil time.Duration // time up to which requests for lost pictures have used up their average rate
}

// keyframeGate is the state of one encoding.
type keyframeGate struct {
	wanted  bool
	why     KeyframeReason
	waiting bool          // a request is in flight: no keyframe has arrived since it was sent
	tries   uint          // requests without an answer
	sent    bool          // last is valid
	last    time.Duration // time of the latest request
}

// An unanswered request is repeated after keyframeRetry. The interval doubles up to keyframeRetryMax: an encoder that is off does
// not answer, and starts with a keyframe anyway.
const (
	keyframeRetry    = 500 * time.Millisecond
	keyframeRetryMax = 4 * time.Second
)

// encoderPause is the minimum interval between two requests to an encoder. libwebrtc ignores a request within 300 ms of the
// previous one, for whatever encodings (video/encoder_rtcp_feedback.cc, kMinKeyframeSendIntervalMs). The rest allows for varying
// delay on the path to the publisher.
const encoderPause = 330 * time.Millisecond

// repairBurst is how many requests for lost pictures may be sent without waiting for RepairGap, because losses come in bursts.
const repairBurst = 4

// Request records a request for a keyframe of encoding e and reports whether it was merged with another one. Encodings out of range
// are ignored.
func (g *KeyframeGates) Request(e uint8, why KeyframeReason, now time.Duration) (collapsed bool) {
	if e >= MaxEncodings {
		return true
	}
	k := &g.encodings[e]
	collapsed = k.wanted || now < g.next(k, why)
	if !k.wanted || why > k.why {
		k.why = why
	}
	k.wanted = true
	return collapsed
}

// next returns the earliest time for a request.
func (g *KeyframeGates) next(k *keyframeGate, why KeyframeReason) time.Duration {
	switch {
	case why == KeyframeForUnmute:
		return 0
	case k.waiting:
		return k.last + min(keyframeRetry<<min(k.tries-1, 3), keyframeRetryMax)
	case why == KeyframeForRepair:
		next := g.repairsUntil - (repairBurst-1)*g.RepairGap
		if g.sent {
			next = max(next, g.last+encoderPause)
		}
		return next
	}
	next := time.Duration(0)
	if g.joined {
		next = g.lastJoin + g.JoinGap
	}
	if k.sent {
		next = max(next, k.last+g.JoinGap)
	}
	return next
}

// Due returns the encodings to request now, in one message, and counts the request as sent. Encodings outside sendable are left for
// later.
func (g *KeyframeGates) Due(now time.Duration, sendable EncodingSet) (ask EncodingSet) {
	joins, repairs := false, false
	for e := range uint8(MaxEncodings) {
		k := &g.encodings[e]
		if k.wanted && sendable.Has(e) && now >= g.next(k, k.why) {
			ask = ask.With(e)
			joins = joins || !k.waiting && k.why == KeyframeForJoin
			repairs = repairs || !k.waiting && k.why == KeyframeForRepair
		}
	}
	if ask == 0 {
		return 0
	}
	for e := range uint8(MaxEncodings) {
		k := &g.encodings[e]
		renew := joins && (!k.sent || now-k.last >= g.JoinGap/2)
		if sendable.Has(e) && !k.waiting && (k.wanted || renew) {
			ask = ask.With(e)
		}
		if ask.Has(e) {
			k.waiting, k.sent, k.last = k.wanted, true, now
			if k.wanted {
				k.tries++
				k.why = min(k.why, KeyframeForRepair)
			}
		}
	}
	g.sent, g.last = true, now
	if joins {
		g.joined, g.lastJoin = true, now
	}
	if repairs {
		g.repairsUntil = max(g.repairsUntil, now) + g.RepairGap
	}
	return ask
}

// Pending reports whether a request is waiting to be sent or answered.
func (g *KeyframeGates) Pending() bool {
	for e := range g.encodings {
		if g.encodings[e].wanted {
			return true
		}
	}
	return false
}

// Began records that encoding e started sending with a packet that is not a keyframe, for the first time or after a pause that
// began at since. The keyframe was lost, or the encoder saw no need for one. A request sent during the pause reached no encoder and
// is repeated at once. Began reports whether a keyframe is wanted.
func (g *KeyframeGates) Began(e uint8, since time.Duration) (wanted bool) {
	k := &g.encodings[e%MaxEncodings]
	if k.wanted && (!k.sent || k.last >= since) {
		k.waiting, k.sent, k.tries, k.why = false, false, 0, max(k.why, KeyframeForRepair)
		g.sent = false
	}
	return k.wanted
}

// Lost records that the requests in flight went to an address that the publisher has left. They are due again at once.
func (g *KeyframeGates) Lost() {
	for e := range g.encodings {
		if k := &g.encodings[e]; k.waiting {
			k.waiting, k.tries, k.why = false, 0, KeyframeForRepair
			g.sent = false
		}
	}
}

// Arrived records a keyframe of encoding e, which answers all pending requests for it.
func (g *KeyframeGates) Arrived(e uint8) {
	k := &g.encodings[e%MaxEncodings]
	k.wanted, k.waiting, k.tries = false, false, 0
}
