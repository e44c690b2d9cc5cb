package bwe

import "time"

// Window says what may be sent, in view of the packets in flight.
type Window uint8

// The windows, from the widest.
const (
	Wide    Window = iota
	NoVideo        // The queue is too long for audio to be in time.
	Closed         // The path has stalled: what is sent now would be old when it arrives.
)

const (
	videoQueue     = 120 * time.Millisecond // longest queue into which video is sent, …
	audioQueue     = 700 * time.Millisecond // … and audio
	steadyPatience = 300 * time.Millisecond // is added on a path that is not bursty, where missing feedback was probably lost
	maxClosed      = 8 * time.Second        // A client that is heard for so long without feedback has stopped sending any.

	heardFor       = 100 * time.Millisecond // after each packet of the client
	maxFeedbackGap = 250 * time.Millisecond // of libwebrtc

	blindFlight  = time.Second // So much of the estimate, as far as it is wanted, …
	minBlindRate = 400_000     // … or of this rate, may be in flight while feedback is overdue.
)

// noteAnswer is called before feedback on a newer packet is recorded.
func (e *Estimator) noteAnswer(now time.Duration) {
	if e.unanswered >= time.Second {
		e.stats.StalledFrom, e.stats.StalledUntil = now-e.unanswered-e.feedbackGap, now
	}
	e.feedbackGap += (min(now-e.feedbackAt, maxFeedbackGap) - e.feedbackGap) / 16
	e.unanswered = 0
}

// Heard records that a packet has come from the client. Missing feedback then means that nothing has reached it. Without such packets, it may be
// only the uplink that has stalled.
func (e *Estimator) Heard(at time.Duration) {
	if first, awaited := e.firstAwaited(); awaited {
		e.unanswered += min(max(at-max(e.heardAt, e.feedbackDue(first)), 0), heardFor)
	}
	e.heardAt = at
}

func (e *Estimator) feedbackDue(n uint64) time.Duration {
	return max(e.history.get(n).at+e.rtt, e.feedbackAt) + e.feedbackGap
}

// Window returns what may be sent now. Some packets have to be sent whatever it says, because only feedback opens it.
func (e *Estimator) Window(now time.Duration) Window {
	first, awaited := e.firstAwaited()
	if !awaited {
		return Wide
	}
	due := e.feedbackDue(first)
	unheard := max(now-max(e.heardAt+heardFor, due), 0) // The queue may have drained meanwhile.
	queue := e.unanswered - unheard
	if e.Bursty() {
		queue += max(e.view.queue-(e.history.get(first).at-e.history.get(e.newestReceived).at), 0)
	} else {
		queue -= steadyPatience
	}
	switch {
	case queue > audioQueue && queue < maxClosed && unheard < videoQueue:
		return Closed
	case queue > videoQueue, e.starved(), now-due > videoQueue && rate(int64(e.Flight()), blindFlight+e.rtt) > max(min(e.estimate, wishMargin*e.wish/e.payloadShare), minBlindRate):
		return NoVideo
	}
	return Wide
}

// starved reports whether a path without room for video has a long queue of our packets. Even the lowest pace would keep that full.
func (e *Estimator) starved() bool {
	return e.estimate < poorRate && e.view.queue > videoQueue && !e.share.on && !e.Bursty()
}

// firstAwaited returns the oldest packet for which feedback is still expected.
func (e *Estimator) firstAwaited() (n uint64, ok bool) {
	n = max(e.newestReceived+1, e.settledBefore, e.history.first)
	return n, e.hasFeedback && n < e.history.next
}

// noteLostFeedback infers a stall from the messages that are missing before f, since a single one may report all late packets. A client reports
// at least every maxFeedbackGap while packets arrive. If the missing messages are too few for that, the packets that f skips have come in a burst.
func (e *Estimator) noteLostFeedback(f *feedback, now time.Duration) {
	first, last := max(e.newestReceived+1, e.history.first), e.history.extend(f.base)-1
	if !e.hasFeedback || last <= first || !e.history.has(last) {
		return
	}
	missing := time.Duration(f.number - e.feedbackNumber - 1)
	if stalled := e.history.get(last).at - e.history.get(first).at - missing*maxFeedbackGap; stalled > maxFeedbackGap {
		e.catchUps.Add(stalled, now)
	}
}

// CatchUps changes when packets arrive in time again after a stall.
func (e *Estimator) CatchUps() uint8 { return e.catchUps.Count() }
