package layers

import (
	"cmp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/videoheader"
)

const (
	// rankAfter is how long after the first encoding others may begin and be compared with it, and how long rates are measured.
	rankAfter = 500 * time.Millisecond
	// keyframePatience is how long an encoding that began without a keyframe may take to send one. OBS sends one every 2 s.
	keyframePatience = 3 * time.Second
)

// Ranking orders the encodings of a publisher that has not announced them: by the sizes in their keyframes, or by their rates if
// sizes are equal or unreadable. An encoding that begins late ranks above those that flow, since browsers start the larger ones as
// their bandwidth grows. A rank is given once. It is a pure state machine.
type Ranking struct {
	mime   string
	ranked int           // the encodings below have their ranks
	since  time.Duration // of the first packet that waits for a rank
	all    []candidate   // by encoding
}

// candidate is what has arrived of an encoding.
type candidate struct {
	heard, keyed bool
	since        time.Duration
	size         videoheader.Size
	keyframe     uint32 // timestamp of the latest
	bytes        int    // of other pictures
}

// NewRanking returns the ranking of n encodings of a codec.
func NewRanking(mime string, n int) *Ranking { return &Ranking{mime: mime, all: make([]candidate, n)} }

// Ranked reports whether an encoding has its rank.
func (r *Ranking) Ranked(encoding uint8) bool { return int(encoding) < r.ranked }

// Size returns the size of an encoding, which is zero if it is unknown.
func (r *Ranking) Size(encoding int) videoheader.Size { return r.all[encoding].size }

// Note takes a described packet of an encoding that has no rank. It reports whether the encoding has not had a keyframe.
func (r *Ranking) Note(encoding uint8, p *rtpstream.Packet, now time.Duration) (needsKeyframe bool) {
	if !slices.ContainsFunc(r.all[r.ranked:], func(c candidate) bool { return c.heard }) {
		r.since = now
	}
	c := &r.all[encoding]
	if !c.heard {
		c.heard, c.since = true, now
	}
	if p.Keyframe {
		c.keyed, c.keyframe = true, p.Timestamp
	}
	if !c.keyed || p.Timestamp != c.keyframe {
		c.bytes += len(p.Payload())
	} else if !c.size.Valid() {
		c.size = videoheader.InPayload(r.mime, p.Payload())
	}
	return !c.keyed
}

// Rank gives ranks to the encodings that wait for one, if enough is known of them or it is forced to. Then it returns the former
// number of each encoding, and otherwise nil.
func (r *Ranking) Rank(now time.Duration, forced bool) (former []int) {
	heard, keyed, sized, distinct := 0, true, true, true
	for i, c := range r.all[r.ranked:] {
		if c.heard {
			heard++
			keyed, sized = keyed && c.keyed, sized && c.size.Valid()
			distinct = distinct && !slices.ContainsFunc(r.all[r.ranked:][:i], func(o candidate) bool { return o.pixels() == c.pixels() })
		}
	}
	complete := r.ranked+heard == len(r.all) && sized && distinct
	if waited := now - r.since; !forced && !complete && (waited < rankAfter || !keyed && waited < keyframePatience) {
		return nil
	}
	for e := range r.all {
		former = append(former, e)
	}
	before := slices.Clone(r.all)
	slices.SortStableFunc(former[r.ranked:], func(i, j int) int {
		switch a, b := before[i], before[j]; {
		case a.heard && !b.heard:
			return -1
		case b.heard && !a.heard:
			return 1
		case sized && a.pixels() != b.pixels():
			return cmp.Compare(a.pixels(), b.pixels())
		default:
			return cmp.Compare(a.rate(now), b.rate(now))
		}
	})
	for e, was := range former {
		r.all[e] = before[was]
	}
	r.ranked += heard
	return former
}

func (c candidate) pixels() uint32 { return c.size.Width * c.size.Height }

// rate returns bytes per second.
func (c candidate) rate(now time.Duration) float64 {
	return float64(c.bytes) / max(now-c.since, time.Millisecond).Seconds()
}
