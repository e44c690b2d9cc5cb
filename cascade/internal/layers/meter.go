package layers

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Parameters for the measurement of layer rates.
const (
	averageRounds  = 30 // rounds a rate is averaged over
	settlingRounds = 10 // rounds after the start of a layer in which its rate is not measured
)

// Meters measures the rates of the layers of all flows of a link, in rounds. It has no lock and no clock.
type Meters struct {
	flows  map[uint32]*flowMeter // by flow ID
	rounds uint64
}

// Begin starts a round.
func (m *Meters) Begin() {
	m.rounds++
	if m.flows == nil {
		m.flows = make(map[uint32]*flowMeter)
	}
}

// Count takes the bytes that a flow has brought so far, and the layers of it that are sent. past is the time since the
// previous round.
func (m *Meters) Count(flow uint32, sent *Passing, bytes *Count, past time.Duration) {
	f := m.flows[flow]
	if f == nil || f.seen != m.rounds-1 { // a new flow, perhaps under an ID that was used before
		f = new(flowMeter)
		m.flows[flow] = f
	}
	f.seen = m.rounds
	f.round(sent, bytes, past)
}

// End forgets the flows that were not counted in this round.
func (m *Meters) End() {
	for id, f := range m.flows {
		if f.seen != m.rounds {
			delete(m.flows, id)
		}
	}
}

// Rates returns the rates of a flow measured so far.
func (m *Meters) Rates(flow uint32) (rates Rates, uppers UpperRates) {
	if f := m.flows[flow]; f != nil {
		return f.rates()
	}
	return rates, uppers
}

// flowMeter measures the rates of the layers of one flow. A layer that is withheld keeps the rate it had.
type flowMeter struct {
	temporals [rtpstream.MaxEncodings][numTemporals]layerMeter
	uppers    [rtpstream.MaxEncodings][numUppers]layerMeter
	seen      uint64 // number of the latest round
}

// layerMeter measures the rate of one layer.
type layerMeter struct {
	last   uint64 // bytes at the previous round
	rounds int    // consecutive rounds in which the layer was sent
	rate   float64
	known  bool // rate is an average of averageRounds
}

// Count counts the bytes of layers.
type Count struct {
	temporals [rtpstream.MaxEncodings][numTemporals]uint64 // of the lowest spatial layer
	uppers    [rtpstream.MaxEncodings][numUppers]uint64    // of the spatial layers above
}

// Add counts a packet for its layer.
func (c *Count) Add(p *rtpstream.Packet) {
	e, n := p.Stream.Encoding%rtpstream.MaxEncodings, uint64(len(p.Raw()))
	if p.Spatial > 0 {
		c.uppers[e][min(p.Spatial, numUppers)-1] += n
		return
	}
	c.temporals[e][min(p.Temporal, numTemporals-1)] += n
}

// Passing holds the layers of a flow that are sent, by encoding.
type Passing struct {
	Set    rtpstream.EncodingSet
	Layers [rtpstream.MaxEncodings]rtpstream.Layers
}

func (p *Passing) has(e, spatial, temporal int) bool {
	return p.Set.Has(uint8(e)) && p.Layers[e].Has(uint8(spatial), uint8(temporal))
}

func (m *flowMeter) round(sent *Passing, bytes *Count, past time.Duration) {
	for e := range bytes.temporals {
		for t, n := range bytes.temporals[e] {
			m.temporals[e][t].round(sent.has(e, 0, t), n, past)
		}
		for i, n := range bytes.uppers[e] {
			m.uppers[e][i].round(sent.has(e, i+1, 0), n, past)
		}
	}
}

func (r *layerMeter) round(sent bool, bytes uint64, past time.Duration) {
	now := 8 * float64(bytes-r.last) / past.Seconds()
	r.last = bytes
	if !sent {
		r.rounds = 0
		return
	}
	n := r.rounds
	r.rounds++
	switch {
	case !r.known:
		if r.rate += (now - r.rate) / float64(n+1); n >= averageRounds {
			r.known = true
		}
	case n < settlingRounds: // it starts with a keyframe, which would distort the rate
	default:
		r.rate += (now - r.rate) / averageRounds
	}
}

// rates returns the rates measured so far.
func (m *flowMeter) rates() (rates Rates, uppers UpperRates) {
	for e := range rates {
		for t := range rates[e] {
			rates[e][t] = m.temporals[e][t].rate
		}
		for i := range uppers[e] {
			uppers[e][i] = m.uppers[e][i].rate
		}
	}
	return rates, uppers
}
