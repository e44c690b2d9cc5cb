package layers

import (
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// NoEncoding as a choice means that nothing is sent.
const NoEncoding = rtpstream.NoEncoding

// starvedAfter is how long a wanted encoding may be silent before another one is selected.
const starvedAfter = time.Second

// highQuality stands for the best encoding, also of four.
const highQuality = 2

// LongSides returns the longer side in pixels of each of n encodings, as announced. An encoding without an announced
// size has half the size of the next one (the RIDs q, h and f stand for a quarter, a half and the full size).
func LongSides(src mesh.Source, n int) []uint32 {
	sides := make([]uint32, n)
	full := max(src.Width, src.Height)
	for e := n - 1; e >= 0; e-- {
		if e < len(src.Encodings) {
			sides[e] = max(src.Encodings[e].Width, src.Encodings[e].Height)
		}
		if sides[e] == 0 {
			sides[e] = full >> (n - 1 - e)
		}
	}
	return sides
}

// chooseEncoding returns the smallest encoding that is large enough for what the client wants, limited by the quality
// it asked for.
func chooseEncoding(sides []uint32, w Wanted) int {
	if w.Disabled {
		return NoEncoding
	}
	best := len(sides) - 1
	if want := max(w.Width, w.Height); want > 0 {
		for e, side := range sides {
			if side >= want {
				best = e
				break
			}
		}
	}
	if w.Quality >= 0 && w.Quality < highQuality {
		best = min(best, w.Quality)
	}
	return best
}

// thumbnailSide is the longer side in pixels up to which a picture counts as a thumbnail, for which 15 frames per
// second suffice.
const thumbnailSide = 240

// maxTemporal returns the highest temporal layer that is useful for what the client wants. It assumes a source of 30
// frames per second with up to three layers.
func maxTemporal(w Wanted) uint8 {
	fps := w.FPS
	if side := max(w.Width, w.Height); fps == 0 && side > 0 && side <= thumbnailSide {
		fps = 15
	}
	switch {
	case fps == 0 || fps > 15:
		return rtpstream.AllTemporal
	case fps > 8:
		return 1
	}
	return 0
}

// chooseSpatial returns the highest spatial layer that is useful for what the client wants. st is nil before the first
// keyframe.
func chooseSpatial(st *rtpstream.Structure, full uint32, w Wanted) uint8 {
	if st == nil { // unknown until the first keyframe
		if w.Quality == 0 {
			return 0
		}
		return rtpstream.AllSpatial
	}
	sides := make([]uint32, st.Spatials)
	for l := range sides {
		if sides[l] = full >> (st.Spatials - 1 - l); st.HasSizes {
			sides[l] = uint32(max(st.Sizes[l].Width, st.Sizes[l].Height))
		}
	}
	if best := chooseEncoding(sides, w); best >= 0 && best < st.Spatials-1 {
		return uint8(best)
	}
	return rtpstream.AllSpatial
}

// HasSpatialLayers reports whether a codec may have spatial layers.
func HasSpatialLayers(mime string) bool {
	return strings.EqualFold(mime, "video/VP9") || strings.EqualFold(mime, "video/AV1")
}

// Choice selects the encoding of one source for one client. It is a pure state machine: callers provide the time.
type Choice struct {
	Sides     []uint32
	Wanted    Wanted
	longSide  uint32                                // longer side of the source in pixels
	svc       bool                                  // its codec may have spatial layers
	Announced []mesh.Encoding                       // at the time of the subscription
	Screen    bool                                  // a shared screen, for which few frames per second may suffice
	Ideal     int                                   // the encoding for what the client wants, without limits
	GoalSince time.Duration                         // when goal was chosen
	Seen      [rtpstream.MaxEncodings]time.Duration // time of the latest packet; 0 is never
	starved   bool                                  // no packets of goal arrive

	Limit     Limit                 // by the client's bandwidth
	Available rtpstream.EncodingSet // encodings that the publisher can send
	goal      int                   // the available encoding nearest to the allowed one
}

// New returns the choice for a source with this many encodings.
func New(src mesh.Source, encodings int, w Wanted, now time.Duration) Choice {
	c := Choice{Announced: src.Encodings, Sides: LongSides(src, encodings), longSide: max(src.Width, src.Height), svc: HasSpatialLayers(src.MIMEType), Screen: src.Type == mesh.SourceScreenShare, Ideal: NoEncoding, goal: NoEncoding, Limit: Unlimited, Available: rtpstream.AllEncodings}
	c.Want(w, now)
	return c
}

// Want sets what the client wants.
func (c *Choice) Want(w Wanted, now time.Duration) {
	c.Wanted = w
	c.Ideal = chooseEncoding(c.Sides, w)
	c.updateGoal(now)
}

// Allowed returns the ideal encoding, or the best one within the client's bandwidth.
func (c *Choice) Allowed() int { return min(c.Ideal, c.Limit.Encoding) }

// AllowedLayers returns the useful layers of an encoding that fit the client's bandwidth.
func (c *Choice) AllowedLayers(encoding int, st *rtpstream.Structure) rtpstream.Layers {
	l := c.layers(st)
	if encoding >= c.Limit.Encoding {
		l = l.Intersect(c.Limit.Layers)
	}
	return l
}

// layers returns the useful layers of a stream. st is nil if the stream has not described its structure.
func (c *Choice) layers(st *rtpstream.Structure) rtpstream.Layers {
	l := rtpstream.Layers{Spatial: rtpstream.AllSpatial, Temporal: maxTemporal(c.Wanted)}
	if len(c.Sides) == 1 && c.svc { // with simulcast the encodings are the sizes
		l.Spatial = chooseSpatial(st, c.longSide, c.Wanted)
	}
	return l
}

// Allow sets the available encodings. The sender does not wait for an encoding that is not available.
func (c *Choice) Allow(set rtpstream.EncodingSet, now time.Duration) {
	c.Available = set
	c.updateGoal(now)
}

// updateGoal sets goal to the best encoding that is allowed and available, or else to the smallest available one.
func (c *Choice) updateGoal(now time.Duration) {
	best := c.Allowed()
	goal := best
	if goal != NoEncoding && !c.Available.Has(uint8(goal)) {
		for e := range len(c.Sides) {
			if c.Available.Has(uint8(e)) && (e < best || goal == best) {
				goal = e
			}
		}
	}
	if goal != c.goal {
		c.goal, c.GoalSince, c.starved = goal, now, false
	}
}

// RestartPatience gives goal another starvedAfter to arrive.
func (c *Choice) RestartPatience(now time.Duration) { c.GoalSince, c.starved = now, false }

// Target returns the encoding to send now. alsoAll asks for all encodings of the source, as the goal does not arrive.
func (c *Choice) Target(now time.Duration) (encoding int, alsoAll bool) {
	if c.goal == NoEncoding {
		return NoEncoding, false
	}
	if now-max(c.Seen[c.goal], c.GoalSince) < starvedAfter {
		// A starved encoding counts as back only once it sent something.
		if !c.starved || c.isFlowing(c.goal, now) {
			c.starved = false
			return c.goal, false
		}
	} else {
		c.starved = true
	}
	if len(c.Sides) == 1 {
		return c.goal, false
	}
	for e := c.goal - 1; e >= 0; e-- {
		if c.isFlowing(e, now) {
			return e, true
		}
	}
	for e := c.goal + 1; e < len(c.Sides) && e <= c.Limit.Encoding; e++ {
		if c.isFlowing(e, now) {
			return e, true
		}
	}
	return c.goal, true
}

// SmallestAvailable returns the encoding with which a client starts that must wait for the keyframe of its goal.
// Publishers keep sending the smallest encoding, and several seconds of it are cached.
func (c *Choice) SmallestAvailable() int {
	for e := range len(c.Sides) {
		if c.Available.Has(uint8(e)) {
			return e
		}
	}
	return NoEncoding
}

// UnlimitedEncoding returns the encoding the client would get without a bandwidth limit. If the publisher does not send
// that, it is the current one.
func (c *Choice) UnlimitedEncoding(current int) int {
	if c.Ideal != NoEncoding && (c.starved || !c.Available.Has(uint8(c.Ideal))) {
		return current
	}
	return c.Ideal
}

// Sizes returns how many encodings or spatial layers the source has, the one that is sent with the current encoding, and the one that would be
// without a bandwidth limit. st is the structure of the first encoding, and may be nil.
func (c *Choice) Sizes(current int, st *rtpstream.Structure) (sizes, sent, unlimited int) {
	sizes, sent, unlimited = len(c.Sides), current, current
	switch {
	case c.Ideal == NoEncoding:
		return sizes, NoEncoding, NoEncoding
	case c.Limit == Paused:
		sent, unlimited = NoEncoding, c.Ideal
	case c.Limit.Encoding < c.Ideal:
		unlimited = max(current, c.UnlimitedEncoding(current))
	}
	if sizes > 1 || !c.svc || st == nil || st.Spatials < 2 || unlimited == NoEncoding {
		return sizes, sent, unlimited
	}
	sizes = st.Spatials
	if sent != NoEncoding {
		sent = min(int(c.AllowedLayers(0, st).Spatial), sizes-1)
	}
	return sizes, sent, min(int(c.layers(st).Spatial), sizes-1)
}

func (c *Choice) isFlowing(e int, now time.Duration) bool {
	return c.Seen[e] != 0 && now-c.Seen[e] < starvedAfter
}

// With adaptive stream, pages report a new source as hidden until their layout is known, some 50 ms later. Without a
// delay, the first picture would be interrupted by that.
const (
	newSourceFor = time.Second            // a source is new for this time after the client joined it
	hideDelay    = 150 * time.Millisecond // after which a new source is really hidden
)

// Hiding delays a client's request to hide a new source.
type Hiding struct {
	Adaptive bool // the client reports its layout
	wanted   Wanted
	At       time.Duration // when wanted takes effect; 0 is never
}

// Postpone reports whether the latest request of a client has to wait. It replaces a waiting one either way.
func (h *Hiding) Postpone(w Wanted, joinedAt, now time.Duration) bool {
	h.At = 0
	if !h.Adaptive || !w.Disabled || joinedAt == 0 || now-joinedAt >= newSourceFor {
		return false
	}
	h.wanted, h.At = w, now+hideDelay
	return true
}

// Due returns the waiting request once it takes effect.
func (h *Hiding) Due(now time.Duration) (w Wanted, ok bool) {
	if h.At == 0 || now < h.At {
		return w, false
	}
	h.At = 0
	return h.wanted, true
}
