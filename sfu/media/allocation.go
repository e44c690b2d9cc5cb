package media

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// This file divides the estimated bandwidth of a client over its sources. It runs on the client's worker:
//
//	measured rates, wishes ─▶ steps, claims (package layers) ─▶ bwe.Divide ─▶ a limit for each sender, which retargets
//
//
// A lower limit applies to a sender at once. A higher one takes effect at the next keyframe.

// divisionState is what a division needs to know of the earlier ones.
type divisionState struct {
	observedAt    time.Duration // when the estimate was last added to the metrics
	limited       bool          // the senders have limits
	lastPictureAt time.Duration // when a division last had room for video
	leastVideo    bwe.Bitrate   // total rate of each video's lowest step
	videoLateAt   time.Duration // when the pacer was last late; 0 is never
}

// divisionBuffer is scratch memory for a division.
type divisionBuffer struct {
	senders []*Sender
	begin   []int // index into steps and rates at which each claim starts
	steps   []layers.Step
	rates   []bwe.Step
	claims  []bwe.Claim
	given   []int
}

// divide sets the limit of every sender. The worker calls it, before the senders' ticks.
func (g *Downlink) divide(now time.Duration, x *divisionBuffer) {
	list := g.senders.Load()
	if list == nil {
		return
	}
	estimate, bound := g.bandwidth.estimate(now)
	ceiling := g.ceiling.divided()
	if !bound && ceiling == 0 {
		if g.division.limited {
			for _, s := range *list {
				s.setLimit(layers.Unlimited, now)
			}
		}
		g.division.limited = false
		return
	}
	g.division.limited = true
	x.senders, x.begin, x.steps, x.rates, x.claims = x.senders[:0], x.begin[:0], x.steps[:0], x.rates[:0], x.claims[:0]
	for _, s := range *list {
		if !s.active.Load() {
			continue
		}
		begin := len(x.steps)
		var c bwe.Claim
		if c, x.steps, x.rates = s.claim(x.steps, x.rates, now); len(c.Steps) > 0 {
			x.senders, x.begin, x.claims = append(x.senders, s), append(x.begin, begin), append(x.claims, c)
		}
	}
	for len(x.given) < len(x.claims) {
		x.given = append(x.given, 0)
	}
	given := x.given[:len(x.claims)]
	if g.pacer.isLate(now, maxPictureDelay) {
		g.division.videoLateAt = now
	}
	room, narrow, free := estimate, estimate, bwe.Bitrate(0)
	if ceiling > 0 && (!bound || ceiling <= estimate) {
		room, narrow = ceiling, 0
	}
	if g.division.videoLateAt != 0 && now-g.division.videoLateAt < catchUpFor {
		free = room / catchUpReserve
	}
	d := bwe.Divide(room, free, x.claims, given)
	g.division.leastVideo = d.Least - d.Audio
	if g.bandwidth.unproven(now) {
		x.capFirstPictures(given)
	}
	if g.keepLastPicture(x, given, narrow, now) {
		d.Paused--
	}
	for i, s := range x.senders {
		l := layers.Paused
		if given[i] != bwe.Paused {
			l = x.steps[x.begin[i]+given[i]].Limit
		}
		s.setLimit(l, now)
	}
	clear(x.senders)
	if ceiling > 0 {
		d.Wish = g.noteCeiling(d, ceiling, narrow, now)
	}
	if !bound {
		return
	}
	g.bandwidth.noteDivision(estimate, d, now)
	if now-g.division.observedAt >= observeEvery {
		g.division.observedAt = now
		g.forwarder.metrics.estimates.Observe(float64(estimate))
	}
}

// capFirstPictures limits every claim to its smallest picture size. A keyframe of a larger one could block an unknown
// path for a second; feedback on the first packets arrives a round trip later.
func (x *divisionBuffer) capFirstPictures(given []int) {
	for i, c := range x.claims {
		steps := x.steps[x.begin[i]:][:len(c.Steps)]
		for !c.Audio && given[i] > 0 && !steps[given[i]].SameSize(steps[0]) {
			given[i]--
		}
	}
}

// While the pacer is late, and for catchUpFor after that, this share of the estimate is reserved, so that no source gets a
// better picture and the pacer can catch up. After a path has become narrower, about a second of packets waits in the
// pacer, and all new ones wait behind them.
const (
	catchUpReserve = 7
	catchUpFor     = time.Second
)

// lastPictureFor is how long the smallest picture of one source continues when the estimate has no room for any. A
// client that gets no processor time for a moment looks like a client without bandwidth, and the packets that still
// arrive prove otherwise. If the path is really that narrow, the pacer keeps the picture behind the audio.
//
// The first picture of a client gets the same time, as long as its path was never congested: the initial estimate is a
// guess, and a source with a single encoding may need more. Probes measure the path meanwhile.
const lastPictureFor = time.Second

// keepLastPicture gives the claim with the highest priority its first step if all video would be paused, for
// lastPictureFor at most unless the path is bursty. It reports whether it did. estimate is 0 if a ceiling is the limit.
func (g *Downlink) keepLastPicture(x *divisionBuffer, given []int, estimate bwe.Bitrate, now time.Duration) bool {
	last := -1
	tried := func(i int) bool {
		return estimate > 0 && g.bandwidth.leftToWindow(x.senders[i].rateBetweenKeyframes(x.steps[x.begin[i]]), estimate)
	}
	for i, c := range x.claims {
		switch {
		case c.Audio:
		case given[i] != bwe.Paused:
			g.division.lastPictureAt = now
			return false
		case (c.Current != bwe.Paused || tried(i)) && (last < 0 || c.Priority > x.claims[last].Priority):
			last = i
		}
	}
	if last < 0 {
		return false
	}
	if x.senders[last].isNew() && g.bandwidth.neverFull() {
		g.division.lastPictureAt = now
	}
	if tried(last) || now-g.division.lastPictureAt < lastPictureFor {
		given[last] = 0
	}
	return given[last] == 0
}

// rateBetweenKeyframes returns the rate of a step without its keyframes. That of a shared screen multiplies the measured rate for seconds. A pause
// for it would waste the keyframe, and end with another one.
func (s *Sender) rateBetweenKeyframes(step layers.Step) bwe.Bitrate {
	return step.Rate - min(bwe.Bitrate(s.input.Load().media.Stream(uint8(step.Encoding)).KeyframeRate()), step.Rate)
}

// isNew reports whether the sender never had a limit.
func (s *Sender) isNew() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.choice.Limit == layers.Unlimited
}

// observeEvery is how often a client's estimate is added to the metrics.
const observeEvery = 10 * time.Second

// Audio claims its measured rate and the overhead of one SRTP tag per packet, at a packet every 20 ms. Silent audio
// claims minAudioRate, as a step with a rate of 0 counts as not available.
const (
	audioOverhead = 50 * srtp.MaxTagBytes * 8 // bits per second
	minAudioRate  = 1000                      // bits per second
	audioSilent   = time.Second               // without a packet, after which what was measured does not count
)

// claim appends the steps in which the source can be sent, and returns the claim for them.
func (s *Sender) claim(steps []layers.Step, rates []bwe.Step, now time.Duration) (bwe.Claim, []layers.Step, []bwe.Step) {
	begin, first := len(steps), len(rates)
	if s.kind == mesh.Audio {
		rate := s.audioRate(now)
		steps, rates = append(steps, layers.Step{Limit: layers.Unlimited, Rate: rate}), append(rates, bwe.Step{Rate: rate})
		return bwe.Claim{Steps: rates[first:], Audio: true}, steps, rates
	}
	m := layers.MeasureRates(s.choice.Announced, s.input.Load().media)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.choice.Allow(s.input.Load().media.Available(), now)
	steps = s.choice.Steps(steps, &m)
	c := s.choice.Claim(steps[begin:], rates, s.choice.Screen, s.activeSpeaker.Load())
	rates, c.Steps = c.Steps, c.Steps[first:]
	s.choice.AskBeyondAvailable(steps[begin:])
	return c, steps, rates
}

func (s *Sender) audioRate(now time.Duration) bwe.Bitrate {
	s.mu.Lock()
	defer s.mu.Unlock()
	rate := s.publishedRateLocked(now)
	switch b := s.bound.Load(); {
	case b != nil && b.RED.spared:
		rate = primaryRate(rate)
	case b != nil && b.RED.added:
		rate *= b.RED.addedFactor()
	}
	return max(rate+min(rate, audioOverhead), minAudioRate)
}

// publishedRateLocked returns the rate at which audio arrives for the client, or 0 if it is silent.
func (s *Sender) publishedRateLocked(now time.Duration) bwe.Bitrate {
	if now-s.sentAt > audioSilent {
		return 0
	}
	return bwe.Bitrate(s.input.Load().media.Stream(0).Rate(0, 0))
}

// setLimit sets the best step the sender may send. If that begins or ends a pause, it notifies the endpoint, which tells the client.
func (s *Sender) setLimit(l layers.Limit, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.choice.Limit == layers.Paused
	if s.closed || !s.choice.SetLimit(l, now) || was == (l == layers.Paused) {
		return
	}
	switch {
	case was:
		s.metrics.paused.Dec()
		if now-s.choice.pausedAt >= pausedReportDelay {
			s.choice.resumed = now
		}
	case s.choice.resumed != 0: // paused again before a picture arrived
		s.metrics.paused.Inc()
		s.choice.resumed = 0
	default:
		s.metrics.paused.Inc()
		s.choice.pausedAt = now
	}
	s.down.notifyEndpoint()
}

// pausedReportDelay is how long a source must be paused before the client is told. Short pauses are normal at the
// beginning, before the bandwidth is known.
const pausedReportDelay = 600 * time.Millisecond

// resumeTimeout is how long a resumed source still counts as paused while no picture arrives: a muted camera may not
// send any.
const resumeTimeout = 3 * time.Second

// Paused reports whether the source is paused for lack of bandwidth, for longer than pausedReportDelay, or is resumed
// and its picture has not arrived yet.
func (s *Sender) Paused(now time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.choice.Limit == layers.Paused {
		return now-s.choice.pausedAt >= pausedReportDelay
	}
	return s.choice.resumed != 0 && now-s.choice.resumed < resumeTimeout
}

// PausePending reports whether Paused will change without a notification, as time passes.
func (s *Sender) PausePending(now time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.choice.Limit == layers.Paused {
		return now-s.choice.pausedAt < pausedReportDelay
	}
	return s.choice.resumed != 0 && now-s.choice.resumed < resumeTimeout
}
