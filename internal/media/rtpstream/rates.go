package rtpstream

import (
	"sync/atomic"
	"time"
)

// Bit rates are measured over periods and smoothed: each new period has a weight of one quarter.
const (
	ratePeriod = 500 * time.Millisecond
	rateWeight = 4
	rateLayers = 4 // spatial and temporal layers each; higher ones count as the highest
)

// rates holds the measured bit rate of each layer of a stream.
type rates struct {
	known     [rateLayers][rateLayers]atomic.Uint32 // bits per second, by spatial and temporal layer
	keyframes atomic.Uint32                         // the part of known[0][0] that keyframes take

	// Used by Write only.
	bytes        [rateLayers][rateLayers]uint32 // in the current period
	keyBytes     uint32                         // the part of bytes[0][0] in keyframes
	keyTimestamp uint32                         // of the latest keyframe
	hasKey       bool                           // a keyframe has arrived
	since        time.Duration                  // start of the period
	begun        bool
	measured     bool // a full period has been measured
	withheld     bool // packets were left out on purpose upstream during the period
}

// count adds a packet. Probes of the publisher and replayed packets do not count.
func (r *rates) count(p *Packet) {
	if p.payload == p.payloadEnd || p.Past {
		return
	}
	switch since := p.Arrival - r.since; {
	case !r.begun || since >= 4*ratePeriod || since < 0: // the stream starts or resumes, which does not mean a lower rate
		r.restart(p.Arrival)
	case since >= ratePeriod:
		r.settle(since)
		r.restart(p.Arrival)
	}
	r.bytes[min(p.Spatial, rateLayers-1)][min(p.Temporal, rateLayers-1)] += uint32(p.size)
	if p.Keyframe {
		r.keyTimestamp, r.hasKey = p.Timestamp, true
	}
	if r.hasKey && p.Timestamp == r.keyTimestamp && p.Spatial == 0 && p.Temporal == 0 {
		r.keyBytes += uint32(p.size)
	}
	r.withheld = r.withheld || p.Withheld > 0
}

func (r *rates) restart(now time.Duration) {
	r.begun, r.since, r.withheld = true, now, false
	r.bytes, r.keyBytes = [rateLayers][rateLayers]uint32{}, 0
}

// settle updates the known rates at the end of a period. A layer that was not sent to this node for the whole period keeps its
// rate.
func (r *rates) settle(length time.Duration) {
	for s := range r.bytes {
		for t, bytes := range r.bytes[s] {
			rate, previous := int64(bytes)*8*1000/length.Milliseconds(), int64(r.known[s][t].Load())
			if r.withheld && rate <= previous*3/4 {
				continue
			}
			weight := int64(1)
			if previous > 0 && r.measured {
				weight = rateWeight
			}
			r.known[s][t].Store(uint32(previous + (rate-previous)/weight))
			if s == 0 && t == 0 {
				rate, previous = int64(r.keyBytes)*8*1000/length.Milliseconds(), int64(r.keyframes.Load())
				r.keyframes.Store(uint32(previous + (rate-previous)/weight))
			}
		}
	}
	r.measured = true
}

// Rate returns the bit rate of one layer in bits per second, counting whole RTP packets. It is an average over the last seconds in
// which the layer arrived, or 0 if it never did. It is safe for concurrent use.
func (s *Stream) Rate(spatial, temporal uint8) uint32 {
	if spatial >= rateLayers || temporal >= rateLayers {
		return 0
	}
	return s.rates.known[spatial][temporal].Load()
}

// KeyframeRate returns the part of Rate(0, 0) that keyframes take. It is safe for concurrent use.
func (s *Stream) KeyframeRate() uint32 { return s.rates.keyframes.Load() }
