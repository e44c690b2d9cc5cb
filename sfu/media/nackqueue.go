package media

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// maxNACKed is how many retransmissions may wait for one client. It matches the number of cached video packets.
const maxNACKed = videoHistory

// nackQueue has the packets for which a client sent NACKs. The goroutine that reads the client's RTCP adds them, the
// worker sends them. Retransmissions of video wait for the pacer, ahead of new packets: behind a
// new bottleneck a client sends so many NACKs that the queue on the path would never drain otherwise. It is safe for
// concurrent use.
type nackQueue struct {
	nonEmpty atomic.Bool // list is not empty
	mu       sync.Mutex
	list     []nackedPacket // guarded by mu

	copies []nackedPacket // owned by the worker; retransmissions that leave once more, with the time of the first
}

// add queues a packet, unless too many wait.
func (a *nackQueue) add(x nackedPacket) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.list) < maxNACKed {
		a.list = append(a.list, x)
		a.nonEmpty.Store(true)
	}
}

// nackedPacket is one packet to retransmit.
type nackedPacket struct {
	sender         *Sender
	sequenceNumber uint16        // in the client's numbering
	unasked        bool          // feedback has reported it as lost
	askedAt        time.Duration // when the NACK arrived
}

// queueNACK queues the packets of a generic NACK for an SSRC (RFC 4585 §6.2.1). Each pair has a sequence number and a
// bitmask for the 16 that follow. It never blocks.
func (g *Downlink) queueNACK(ssrc uint32, pairs []byte, now time.Duration) {
	s := g.senderOf(ssrc, now)
	if s == nil {
		return
	}
	tooMany := 0
	s.nackedAt.Store(int64(now))
	if s.kind == mesh.Video {
		g.bandwidth.expectLosses()
		s.noteLoss(true, now)
	}
	a := &g.nacks
	a.mu.Lock()
	for ; len(pairs) >= 4; pairs = pairs[4:] {
		first := binary.BigEndian.Uint16(pairs)
		for i, bits := uint16(0), uint32(binary.BigEndian.Uint16(pairs[2:]))<<1|1; bits != 0; i, bits = i+1, bits>>1 {
			switch {
			case bits&1 == 0:
			case len(a.list) < maxNACKed:
				a.list = append(a.list, nackedPacket{sender: s, sequenceNumber: first + i, askedAt: now})
			default:
				tooMany++
			}
		}
	}
	a.nonEmpty.Store(len(a.list) > 0)
	a.mu.Unlock()
	if tooMany > 0 {
		g.forwarder.metrics.nacksReceived.Add(float64(tooMany))
		g.forwarder.metrics.drops[dropNACKBudget].Add(float64(tooMany))
	}
	g.worker.schedule(g)
}

// answerNACKs sends the queued retransmissions, as far as the pacer allows. The worker calls it, after it has advanced
// the pacer.
func (g *Downlink) answerNACKs(now time.Duration, buf *scratch) {
	a := &g.nacks
	if len(a.copies) > 0 {
		defer g.sendCopies(now, buf)
	}
	if !a.nonEmpty.Load() {
		return
	}
	a.mu.Lock()
	buf.nacked = append(buf.nacked[:0], a.list...)
	clear(a.list)
	if a.list = a.list[:0]; cap(a.list) > 64 {
		a.list = nil // long lists are rare
	}
	a.nonEmpty.Store(false)
	a.mu.Unlock()
	flight, free, left := g.bandwidth.feedbackDelay(), g.bandwidth.isFree(), buf.nacked[:0]
	for _, x := range buf.nacked {
		switch {
		case x.sender.kind == mesh.Video && !g.pacer.ready():
			left = append(left, x)
		case x.unasked && x.sender.retransmits.has(x.sequenceNumber):
		case x.sender.kind == mesh.Audio && (g.pacer.held || x.sender.roundTrip() > maxAudioNACKRoundTrip): // In a full queue it displaces new audio.
			g.forwarder.metrics.nacksReceived.Inc()
			g.forwarder.metrics.drops[dropNACKLate].Inc()
		case x.sender.retransmits.tooSoon(x, now, max(flight, x.sender.roundTrip())):
			g.forwarder.metrics.nacksReceived.Inc()
			g.forwarder.metrics.drops[dropNACKEarly].Inc()
		default:
			bytes := x.sender.retransmit(x.sequenceNumber, buf.out)
			if g.pacer.spend(bytes); bytes > 0 && free && x.sender.hasVideoRTX() && len(a.copies) < maxCopies {
				x.askedAt = now
				a.copies = append(a.copies, x)
			}
		}
	}
	if len(left) > 0 {
		a.mu.Lock()
		a.list = append(append(make([]nackedPacket, 0, len(left)+len(a.list)), left...), a.list...)
		a.list = a.list[:min(len(a.list), maxNACKed)]
		a.nonEmpty.Store(true)
		a.mu.Unlock()
	}
	clear(buf.nacked)
}

// recentRetransmits remembers when the latest packets were retransmitted. Owned by the worker.
type recentRetransmits struct{ latest *[64]recentRetransmit }

type recentRetransmit struct {
	sequenceNumber uint16
	at             time.Duration
}

// has reports whether a packet is among those retransmitted last.
func (r *recentRetransmits) has(sequenceNumber uint16) bool {
	return r.latest != nil && r.latest[sequenceNumber%64].at != 0 && r.latest[sequenceNumber%64].sequenceNumber == sequenceNumber
}

// tooSoon reports whether a packet was retransmitted so recently that the client cannot have known when it sent the
// NACK. Otherwise it records a retransmission now. Clients repeat a NACK every 100 ms, and retransmissions may wait
// longer than that; without this check each NACK would be answered.
func (r *recentRetransmits) tooSoon(a nackedPacket, now, flight time.Duration) bool {
	if r.latest == nil {
		r.latest = new([64]recentRetransmit)
	}
	x := &r.latest[a.sequenceNumber%64]
	if x.at != 0 && x.sequenceNumber == a.sequenceNumber && a.askedAt-x.at < flight {
		return true
	}
	*x = recentRetransmit{a.sequenceNumber, now}
	return false
}
