package layers

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
)

// This file lists the steps in which a source can be sent: rising quality with measured rates. Package bwe selects
// steps of all sources that fit the estimate together. The code is pure.

// Limit is the best quality a client may get of a source, whatever it wants.
type Limit struct {
	Encoding int              // NoEncoding: paused
	Layers   rtpstream.Layers // of that encoding; smaller encodings have no limit
}

// Limits of a client with enough bandwidth for everything, and of a source that does not fit.
var (
	Unlimited = Limit{rtpstream.MaxEncodings, rtpstream.AllLayers}
	Paused    = Limit{Encoding: NoEncoding}
)

// within reports whether l is no better than o.
func (l Limit) within(o Limit) bool {
	switch {
	case l.Encoding != o.Encoding:
		return l.Encoding < o.Encoding
	case l.Layers.Spatial != o.Layers.Spatial:
		return l.Layers.Spatial < o.Layers.Spatial
	}
	return l.Layers.Temporal <= o.Layers.Temporal
}

// Rates has the rates of a source in bits per second.
type Rates struct {
	layers    [rtpstream.MaxEncodings][sharedLayers][sharedLayers]uint32 // by encoding, spatial and temporal layer; 0 is unknown
	announced [rtpstream.MaxEncodings]uint32                             // by encoding; 0 is unknown
	structure *rtpstream.Structure
}

const sharedLayers = 4

// MeasureRates returns the rates of a source as they are now.
func MeasureRates(announced []mesh.Encoding, media *rtpstream.Source) (m Rates) {
	for e := range media.Info.Encodings {
		stream := media.Stream(uint8(e))
		for s := range uint8(sharedLayers) {
			for t := range uint8(sharedLayers) {
				m.layers[e][s][t] = stream.Rate(s, t)
			}
		}
		if e < len(announced) {
			m.announced[e] = announced[e].Bitrate
		}
	}
	m.structure = media.Stream(0).Structure()
	return m
}

// Step is a quality in which a source can be sent.
type Step struct {
	Limit
	Rate bwe.Bitrate
}

// SameSize reports whether two steps have the same picture size, and differ at most in their frame rate.
func (s Step) SameSize(o Step) bool {
	return s.Encoding == o.Encoding && s.Layers.Spatial == o.Layers.Spatial
}

// expectedRate estimates the rate of an encoding that was never measured, from its longer side in pixels: one bit per
// second for each pixel of a 16:9 picture. The estimate is low on purpose, because an encoding that seems too expensive
// is never requested and so never measured.
func expectedRate(side uint32) uint32 {
	if side == 0 {
		return 500_000
	}
	return uint32(min(uint64(side)*uint64(side)*9/16, 1<<31))
}

// threeTemporalLayers is the number of temporal layers from which on the first layer has only a quarter of a camera's frames.
// Such a step is useful while a picture no longer fits, but a client should not switch up to it: the smaller picture at
// its full frame rate is better.
const threeTemporalLayers = 3

// Steps appends the steps in which the source can be sent, from the worst to what the client wants.
func (c *Choice) Steps(to []Step, m *Rates) []Step {
	if c.Ideal == NoEncoding {
		return to
	}
	wish := c.layers(m.structure)
	if len(c.Sides) == 1 && c.svc {
		return c.spatialSteps(to, m, wish)
	}
	begin := len(to)
	for e := range c.Ideal + 1 {
		if !c.Available.Has(uint8(e)) {
			continue
		}
		guess := m.announced[e]
		if guess == 0 {
			guess = expectedRate(c.Sides[e])
		}
		var temporal [sharedLayers]uint32
		for _, layer := range m.layers[e] {
			for t, rate := range layer {
				temporal[t] += rate
			}
		}
		first := len(to)
		to = c.temporalSteps(to, Limit{e, rtpstream.AllLayers}, temporal, 0, guess, wish.Temporal)
		if first > begin && !c.Screen && c.Limit.Encoding < e && len(to)-first >= threeTemporalLayers {
			to = slices.Delete(to, first, first+1)
		}
	}
	if len(to) == begin { // no wanted encoding is available
		if e := c.SmallestAvailable(); e != NoEncoding {
			to = append(to, Step{Limit{e, rtpstream.AllLayers}, bwe.Bitrate(expectedRate(c.Sides[e]))})
		}
	}
	return to
}

// AskBeyondAvailable extends the last step to the wanted encoding if that is not available. Otherwise there would never
// be demand for it. Whether it fits is checked once the publisher sends it.
func (c *Choice) AskBeyondAvailable(steps []Step) {
	if len(steps) > 0 && !c.Available.Has(uint8(c.Ideal)) {
		last := &steps[len(steps)-1]
		last.Encoding = max(last.Encoding, c.Ideal)
	}
}

// spatialSteps is steps for a single stream with spatial layers.
func (c *Choice) spatialSteps(to []Step, m *Rates, wish rtpstream.Layers) []Step {
	spatials := 1
	if m.structure != nil {
		spatials = min(m.structure.Spatials, sharedLayers)
	}
	var temporal [sharedLayers]uint32
	below := uint32(0) // expected rate of unmeasured layers
	for s := range spatials {
		if s > 0 && uint8(s) > wish.Spatial {
			break
		}
		known := false
		for t, rate := range m.layers[0][s] {
			temporal[t] += rate
			known = known || rate > 0
		}
		guess := expectedRate(c.longSide >> (spatials - 1 - s))
		if !known && s > 0 {
			below += guess
		}
		at := Limit{0, rtpstream.Layers{Spatial: uint8(s), Temporal: rtpstream.AllTemporal}}
		if s == spatials-1 {
			at.Layers.Spatial = rtpstream.AllSpatial
		}
		to = c.temporalSteps(to, at, temporal, below, guess, wish.Temporal)
	}
	return to
}

// temporalSteps appends the steps for one picture size, one for each temporal layer. more is added to the rate of each.
// Without measured rates there is a single step with the guessed rate.
func (c *Choice) temporalSteps(
	to []Step, at Limit, temporal [sharedLayers]uint32, more, guess uint32, wish uint8,
) []Step {
	sum, last := uint32(0), -1
	for t, rate := range temporal {
		if rate == 0 || uint8(t) > wish {
			continue
		}
		sum += rate
		at.Layers.Temporal = uint8(t)
		to = append(to, Step{at, bwe.Bitrate(sum + more)})
		last = t
	}
	at.Layers.Temporal = wish
	switch {
	case last < 0:
		to = append(to, Step{at, bwe.Bitrate(guess + more)})
	case c.Limit.Encoding == at.Encoding && c.Limit.Layers.Spatial == at.Layers.Spatial && uint8(last) <= c.Limit.Layers.Temporal &&
		c.Limit.Layers.Temporal < wish:
		// Another node does not send layers above the limit, so their rate is unknown: assume as much again.
		to = append(to, Step{at, bwe.Bitrate(2*sum + more)})
	default:
		to[len(to)-1].Layers.Temporal = wish
	}
	return to
}

// Priorities of the sources in a division.
const (
	prioritySmall  = iota
	priorityLarge  // shown at largeSide or more
	prioritySpeaks // active speakers
	priorityFirst  // screens, and sources to which the client gives priority
)

// largeSide is the longer side in pixels from which a picture counts as large.
const largeSide = 480

// Claim returns the source's claim for a division with these steps. to is memory for their rates.
func (c *Choice) Claim(steps []Step, to []bwe.Step, screen, speaks bool) bwe.Claim {
	x := bwe.Claim{Current: bwe.Paused}
	side := max(c.Wanted.Width, c.Wanted.Height)
	if side == 0 && c.Ideal > 0 {
		side = c.Sides[c.Ideal]
	}
	switch {
	case screen, c.Wanted.Priority == 1:
		x.Priority = priorityFirst
	case speaks:
		x.Priority = prioritySpeaks
	case side >= largeSide:
		x.Priority = priorityLarge
	}
	for i, s := range steps {
		to = append(to, bwe.Step{Rate: s.Rate})
		if s.within(c.Limit) {
			x.Current = i
		}
		if i > 0 && !s.SameSize(steps[i-1]) {
			x.Enough = i // the wanted size has priority over higher frame rates of others
			switch {
			case x.Priority == priorityFirst:
				x.Need = i
			case x.Priority == prioritySpeaks && x.Need == 0:
				x.Need = i - 1 // the smallest size at its full frame rate
			}
		}
	}
	x.Steps = to
	return x
}

// SetLimit sets the limit and reports whether it has changed.
func (c *Choice) SetLimit(l Limit, now time.Duration) bool {
	if l == c.Limit {
		return false
	}
	c.Limit = l
	c.updateGoal(now)
	return true
}
