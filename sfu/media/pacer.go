package media

import (
	"time"
)

// Bursts up to this time at the pace leave at once, which lets usual pictures pass. The rest of larger ones waits.
const (
	pacerBurst    = 40 * time.Millisecond
	minPacerBurst = 3600 // bytes; a burst of this size never waits

	// Packets that are late because the goroutine got no processor time leave at once, up to this time at the pace.
	// Otherwise a probe would always be slower than the rate it tests.
	pacerCatchUp = 50 * time.Millisecond
)

// pacer sends a client's video no faster than the path carries it. In practice only keyframes and replays wait. Without
// a pace it is inactive. Owned by the worker.
type pacer struct {
	pace  int64         // bits per second; 0 is none
	burst int           // packets may leave while debt is below this
	debt  int           // bytes sent ahead of the pace; negative if it is behind
	at    time.Duration // when debt was updated
	held  bool          // nothing leaves; see stall.go
	even  bool          // packets leave evenly, for a probe

	capped bool // The client has a ceiling of its own, …
	credit int  // … which allows so many more bytes.

	queue []queuedPacket // packets that wait, from head on
	head  int
}

// advance lets time pass. If even is true, packets leave evenly, as a probe requires.
func (p *pacer) advance(pace int64, even bool, now time.Duration) {
	if p.pace = pace; pace == 0 {
		p.debt, p.at = 0, now
		return
	}
	least := int64(0)
	if even || p.hasQueued() {
		least = -pace * pacerCatchUp.Milliseconds() / 8000
	}
	p.debt = int(max(int64(p.debt)-pace*min(now-p.at, time.Second).Microseconds()/8_000_000, least))
	p.at = now
	if even && !p.even {
		p.debt = 0
	}
	p.even = even
	p.burst = max(minPacerBurst, int(pace*pacerBurst.Milliseconds()/8000))
	if even {
		p.burst = max(1, int(pace*backlogTick.Milliseconds()/8000))
	}
}

// ready reports whether another packet may leave now.
func (p *pacer) ready() bool {
	return !p.held && (p.pace == 0 || p.debt < p.burst) && (!p.capped || p.credit > 0)
}

// spend counts bytes that have left.
func (p *pacer) spend(bytes int) { p.debt, p.credit = p.debt+bytes, p.credit-bytes }

// hold queues a packet and takes over its reference. If the queue is full, it returns the oldest one, which must be
// dropped.
func (p *pacer) hold(it queuedPacket, maxQueued int) (old queuedPacket, evicted bool) {
	if len(p.queue)-p.head >= maxQueued {
		old, evicted = p.pop()
	}
	if p.head > 0 && len(p.queue) == cap(p.queue) {
		n := copy(p.queue, p.queue[p.head:])
		clear(p.queue[n:])
		p.queue, p.head = p.queue[:n], 0
	}
	p.queue = append(p.queue, it)
	return old, evicted
}

// hasQueued reports whether packets are waiting.
func (p *pacer) hasQueued() bool { return len(p.queue) > p.head }

// pop removes the oldest packet.
func (p *pacer) pop() (it queuedPacket, ok bool) {
	if !p.hasQueued() {
		return it, false
	}
	it, p.queue[p.head] = p.queue[p.head], queuedPacket{}
	if p.head++; p.head == len(p.queue) {
		p.queue, p.head = p.queue[:0], 0
		if cap(p.queue) > 256 {
			p.queue = nil
		}
	}
	return it, true
}

// isLate reports whether the oldest packet has waited for longer than the given time.
func (p *pacer) isLate(now, than time.Duration) bool {
	return p.hasQueued() && now-p.queue[p.head].packet.Arrival > than
}
