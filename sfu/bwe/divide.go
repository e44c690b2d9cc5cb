package bwe

import "slices"

// Step is a quality in which a source can be sent: an encoding or spatial layer, up to one of its temporal layers.
type Step struct {
	Rate Bitrate // measured, including all layers it depends on; 0: not sent by the publisher now, so never selected
}

// Claim is a client's claim to a share of the estimate, for one source.
type Claim struct {
	// Steps are sorted from the worst to the best. All temporal layers of an encoding come before the next encoding, so that frame rate is
	// reduced before size. The last one is the best that the client needs.
	Steps []Step
	// Current is the step that is sent now, or Paused. Higher steps are selected only with a margin.
	Current int
	// Priority orders the claims, highest first. Claims of the same priority rise together. Example: 3 for screens and pinned sources, 2
	// for the active speaker, 1 and 0 for large and small videos.
	Priority int
	// Need is the index of the step that this claim gets before claims of lower priority get any. With 0 every claim gets its first step
	// before any gets a second one.
	Need int
	// Enough is the index of the step that all claims get, in order of priority, before any claim gets more. So one speaker's highest frame
	// rate does not reduce those of all others.
	Enough int
	// Audio always gets its best step, regardless of the estimate.
	Audio bool
}

// Divided contains the totals of a division.
type Divided struct {
	Used   Bitrate // total rate of the selected steps
	Audio  Bitrate // part of Used that is audio
	Wish   Bitrate // total rate of the best steps; pass it to Estimator.Wish
	Least  Bitrate // total rate of audio and of each video's first step
	Paused int     // number of claims with an available step that got none
}

// Paused is the step of a claim that gets no bandwidth.
const Paused = -1

// A step up is selected only if these shares of the estimate and of its own rate remain free, because neither is exact, and each change of
// the encoding costs a keyframe. The margin is larger after a pause, because a video that keeps appearing and disappearing is worse than
// none.
const (
	upEstimate   = 0.03
	upFromPaused = 0.08
	upRate       = 0.08
)

// Divide selects a step for every claim so that their total fits the estimate. out[i] is the index into claims[i].Steps, or Paused. Steps
// up leave free unused. len(out) must be len(claims). It does not allocate and does not change claims.
func Divide(estimate, free Bitrate, claims []Claim, out []int) Divided {
	var d Divided
	for i := range claims {
		c := &claims[i]
		out[i] = Paused
		best := c.best()
		if best == Paused {
			continue
		}
		d.Wish += c.Steps[best].Rate
		if c.Audio {
			out[i] = best
			d.Used += c.Steps[best].Rate
		} else {
			d.Least += c.Steps[slices.IndexFunc(c.Steps, func(s Step) bool { return s.Rate > 0 })].Rate
		}
	}
	d.Audio, d.Least = d.Used, d.Least+d.Used
	v := division{estimate: estimate, free: free, claims: claims, out: out, used: d.Used}
	v.raise(func(c *Claim) int { return c.Need })
	v.raise(func(c *Claim) int { return c.Enough })
	v.raise(func(c *Claim) int { return len(c.Steps) - 1 })
	d.Used = v.used
	for i := range claims {
		if out[i] == Paused && claims[i].best() >= 0 {
			d.Paused++
		}
	}
	return d
}

// best returns the last available step, or Paused.
func (c *Claim) best() int {
	for i := len(c.Steps) - 1; i >= 0; i-- {
		if c.Steps[i].Rate > 0 {
			return i
		}
	}
	return Paused
}

type division struct {
	estimate Bitrate
	free     Bitrate
	claims   []Claim
	out      []int
	used     Bitrate
}

// raise raises the claims up to the step that upTo returns, by priority. Claims of the same priority rise together.
func (v *division) raise(upTo func(*Claim) int) {
	for p, ok := v.nextPriority(0, false); ok; p, ok = v.nextPriority(p, true) {
		for step, more := 0, true; more; step++ {
			more = false
			for _, sent := range [...]bool{true, false} { // claims that already have the step come first
				for i := range v.claims {
					c := &v.claims[i]
					if c.Audio || c.Priority != p || step >= len(c.Steps) || step > upTo(c) {
						continue
					}
					more = true
					if c.Current >= step == sent {
						v.tryStep(i, step)
					}
				}
			}
		}
	}
}

// nextPriority returns the highest priority below p, or the highest of all if not bounded.
func (v *division) nextPriority(p int, bounded bool) (next int, ok bool) {
	for i := range v.claims {
		if q := v.claims[i].Priority; (!bounded || q < p) && (!ok || q > next) {
			next, ok = q, true
		}
	}
	return next, ok
}

// tryStep selects a higher step for a claim if it fits.
func (v *division) tryStep(i, step int) {
	c := &v.claims[i]
	if step <= v.out[i] || c.Steps[step].Rate <= 0 {
		return
	}
	more := c.Steps[step].Rate
	if v.out[i] != Paused {
		more -= c.Steps[v.out[i]].Rate
	}
	room := v.estimate
	if step > c.Current {
		part := upEstimate
		if c.Current == Paused && v.out[i] == Paused {
			part = upFromPaused
		}
		room -= v.free + Bitrate(part*float64(v.estimate)+upRate*float64(c.Steps[step].Rate))
	}
	if v.used+more <= room || more <= 0 {
		v.out[i] = step
		v.used += more
	}
}
