package layers

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Published tracks which encodings of a source are available, from the video layers allocation that its
// publisher sends. An encoding that is requested but not sent is unavailable: the publisher lacks bandwidth or
// processor time. One that nobody requested is not sent either, but available. It is a pure state machine.
type Published struct {
	order []uint8 // the encoding of each RTP stream, in the publisher's order

	requested   rtpstream.EncodingSet                 // encodings the publisher was told to send
	requestedAt [rtpstream.MaxEncodings]time.Duration // when each was requested; 0 is from the beginning
	sent        rtpstream.EncodingSet                 // encodings in the latest allocation
	reportedAt  time.Duration                         // when that arrived; 0 is never
	reportedBy  [rtpstream.MaxEncodings]uint64        // by encoding, the packet with the latest allocation on its stream

	startedAt [rtpstream.MaxEncodings]time.Duration // since when each encoding is sent
	probation [rtpstream.MaxEncodings]time.Duration // how long each must be sent before it counts as available; 0 if it never stopped
}

// encoderStartTimeout is how long a publisher may take to send an encoding after the request: the way there, a new
// encoder, the way back. Chromium takes 40 to 300 ms without the network.
const encoderStartTimeout = time.Second

// reportGrace is how long packets of an encoding may still arrive after the allocation that no longer has it.
const reportGrace = 500 * time.Millisecond

// A publisher that barely lacks the bandwidth for an encoding may start it every few seconds, fill its path with the
// keyframe, and stop it again. Each subscriber that switches to the encoding sees the picture freeze twice. So an
// encoding that has stopped must be sent for minProbation before it counts as available again. That time doubles with
// each stop, up to maxProbation, and starts over after the encoding was sent for stableAfter.
const (
	minProbation = 2 * time.Second
	maxProbation = 16 * time.Second
	stableAfter  = 30 * time.Second
)

// NewPublished takes the RIDs from the lowest to the highest encoding, and in the order of the publisher's
// offer.
func NewPublished(rids, offered []string) Published {
	o := Published{requested: 1<<max(len(rids), 1) - 1}
	o.Reorder(rids, offered)
	return o
}

// Reorder takes the RIDs again, after the ranks of encodings have changed.
func (o *Published) Reorder(rids, offered []string) {
	o.order = nil
	for _, rid := range offered {
		if e := slices.Index(rids, rid); e >= 0 {
			o.order = append(o.order, uint8(e))
		}
	}
}

// Request records which encodings the publisher is told to send.
func (o *Published) Request(set rtpstream.EncodingSet, now time.Duration) {
	for e := range uint8(rtpstream.MaxEncodings) {
		if set.Has(e) && !o.requested.Has(e) {
			o.requestedAt[e] = now
		}
	}
	o.requested = set
}

// TakeReport handles a video layers allocation, which arrived on an encoding's stream in the packet extSeq. It reports
// whether something changed. Allocations in older packets are ignored: these may be retransmissions or probes.
func (o *Published) TakeReport(encoding uint8, extSeq uint64, raw []byte, now time.Duration) (news bool) {
	if extSeq <= o.reportedBy[encoding] {
		return false
	}
	streams, err := rtpstream.ParseAllocation(raw)
	if err != nil {
		return false
	}
	o.reportedBy[encoding] = extSeq
	var sent rtpstream.EncodingSet
	for i, e := range o.order {
		if streams.Has(uint8(i)) {
			sent = sent.With(e)
		}
	}
	news = sent != o.sent || o.reportedAt == 0
	for _, e := range o.order {
		switch {
		case sent.Has(e) == o.sent.Has(e):
		case sent.Has(e):
			o.startedAt[e] = now
		case sent&(1<<e-1) != 0 && o.requested.Has(e) && (o.requestedAt[e] == 0 || now-o.requestedAt[e] >= encoderStartTimeout): // smaller ones continue, and it was requested
			if now-o.startedAt[e] >= stableAfter {
				o.probation[e] = 0
			}
			o.probation[e] = min(max(2*o.probation[e], minProbation), maxProbation)
		}
	}
	o.sent, o.reportedAt = sent, now
	return news
}

// Available returns the available encodings. came returns when the latest packet of an encoding arrived, as allocations
// may be lost. A publisher that reports no encoding at all has paused, and may continue with any.
func (o *Published) Available(came func(encoding uint8) time.Duration, now time.Duration) rtpstream.EncodingSet {
	set := rtpstream.AllEncodings
	if o.reportedAt == 0 || o.sent == 0 {
		return set
	}
	for _, e := range o.order {
		if !o.requested.Has(e) {
			continue
		}
		if o.sent.Has(e) {
			if now-o.startedAt[e] < o.probation[e] && o.sent&(1<<e-1) != 0 {
				set &^= 1 << e
			}
			continue
		}
		latest := came(e)
		started := o.requestedAt[e] == 0 || now-o.requestedAt[e] >= encoderStartTimeout || latest > o.requestedAt[e] // or it has started and stopped again
		if started && latest <= o.reportedAt+reportGrace {
			set &^= 1 << e
		}
	}
	return set
}
