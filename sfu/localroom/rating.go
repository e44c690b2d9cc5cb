package localroom

import (
	"math"
	"time"

	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file rates audio and video on one scale from 0 to 100: the transmission rating R of ITU-T G.107. G.109 names its ranges, such as
// "very satisfied" from 90 and "some users dissatisfied" from 70.

// Audio is rated by the fullband E-model, ITU-T G.107.2, whose scale ends at 148.
const (
	fullband            = 148
	totalLossImpairment = 132  // impairment when all packets are lost
	opusImpairment      = 16.8 // equipment impairment factor Ie of Opus at 31 kbit/s, variable bit rate, super-wideband
	opusRobustness      = 10.4 // its packet-loss robustness factor Bpl. Both from M. Al-Ahmadi, P. Počta, H. Melvin, "Instrumental estimation of E-model parameters for super-wideband Opus" (2019)
	receiverDelay       = 60 * time.Millisecond
)

// audioDelivery describes the delivery of audio in one direction between a participant and this node.
type audioDelivery struct {
	rtt       time.Duration
	loss      float64 // share of packets lost, 0 to 1
	burst     float64 // mean number of packets lost in a row; below 1: unknown
	redundant bool    // each packet also contains the audio of the previous one (RED)
}

// rating computes the E-model. receiverDelay stands for the duration of a packet and the receiver's jitter buffer.
func (s audioDelivery) rating() float64 {
	loss, burst := s.loss, max(s.burst, 1)
	if s.redundant {
		loss *= 1 - 1/burst // the last packet of each burst is recovered from its successor
		burst = max(burst-1, 1)
	}
	percent, together := 100*loss, max(burst*(1-loss), 1) // together is BurstR: 1 if losses are independent
	impairment := opusImpairment + (totalLossImpairment-opusImpairment)*percent/(percent/together+opusRobustness)
	return max(0, (fullband-impairment)/fullband*100-delayImpairment(s.rtt/2+receiverDelay))
}

// delayImpairment returns Idd of G.107 §7.4, which is 0 for delays up to 100 ms from mouth to ear.
func delayImpairment(delay time.Duration) float64 {
	x := math.Log2(delay.Seconds() / 0.1)
	if x <= 0 {
		return 0
	}
	return 25 * (math.Pow(1+math.Pow(x, 6), 1./6) - 3*math.Pow(1+math.Pow(x/3, 6), 1./6) + 2)
}

// videoDelivery compares the video of one source between a participant and this node with the expectation.
type videoDelivery struct {
	frames  float64 // share of the expected frames that arrived, 0 to 1
	bits    float64 // share of the announced bit rate that arrived
	frozen  float64 // share of the time spent in freezes longer than half a second
	missing int     // number of encodings or layers between the best one and the wanted one
}

// rating subtracts impairments from the best rating, with weights chosen for this server. Half the frame rate, the next smaller size, and
// freezes for a tenth of the time each cost one step of G.109. A still scene needs less than the announced bit rate, so the bit rate counts
// only below a tenth of that.
func (p videoDelivery) rating() float64 {
	const step = 13
	off := step * halvings(p.frames, 1)
	off += step * halvings(p.bits, 0.1)
	off += 10 * step * p.frozen
	off += step * float64(p.missing)
	return max(0, 92-off)
}

// halvings returns the number of times that share would have to be doubled to reach enough.
func halvings(share, enough float64) float64 {
	if share >= enough {
		return 0
	}
	return min(math.Log2(enough/max(share, 1e-3)), 8)
}

// opinion converts a rating to a mean opinion score, 1 to 4.5 (G.107 annex B).
func opinion(rating float64) float32 {
	return float32(max(1, 1+0.035*rating+7e-6*rating*(rating-60)*(100-rating)))
}

// The ratings from which clients show a level. To rise to a level, a rating has to exceed its limit by levelMargin.
const (
	excellentFrom = 80
	goodFrom      = 60
	levelMargin   = 3
)

func level(rating float64) signal.ConnectionLevel {
	switch {
	case rating >= excellentFrom:
		return signal.ConnectionExcellent
	case rating >= goodFrom:
		return signal.ConnectionGood
	}
	return signal.ConnectionPoor
}

// smoothedRating smooths the ratings of a participant: lower ratings have more weight, and the level has hysteresis. An excellent rating
// ends the level poor at once, because apps warn of a weak network for as long as it lasts.
type smoothedRating struct {
	rating float64
	level  signal.ConnectionLevel
	known  bool
}

func (s *smoothedRating) update(rating float64) {
	if !s.known {
		*s = smoothedRating{rating, level(rating), true}
		return
	}
	weight := 0.35
	if rating < s.rating {
		weight = 0.7
	}
	if s.rating += weight * (rating - s.rating); rating >= excellentFrom {
		s.rating = max(s.rating, goodFrom+levelMargin)
	}
	if to := level(s.rating); to < s.level {
		s.level = to
	} else if to = level(s.rating - levelMargin); to > s.level {
		s.level = to
	}
}
