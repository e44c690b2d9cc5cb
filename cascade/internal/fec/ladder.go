package fec

import "math"

// The ladder has rungs of residual loss: rung r stands for the share ladderBest·ladderStep^r.
const (
	ladderRungs = 48
	ladderBest  = 1e-6
	ladderStep  = 1.26
	ladderAfter = 0.03 // a ladder is kept if the loss changes by less than this share
	ladderBurst = 0.08 // … and the burst by less than this
)

// Ladder says how many parity symbols lead to which residual loss, on a path that loses packets by the Gilbert
// model. minPackets[r][m] is the smallest number of packets for which rung r needs more than m symbols. It has no lock.
type Ladder struct {
	plan       Plan
	minPackets [ladderRungs][MaxSymbols + 1]uint16
}

// NewLadder returns the ladder of a plan, nil if the plan has no parity.
func NewLadder(plan Plan) *Ladder {
	if !plan.needed() {
		return nil
	}
	l := &Ladder{plan: plan}
	loss := min(plan.loss, 0.5)
	burst := max(plan.burst, 1/(1-loss))
	stay, fall := 1-1/burst, loss/(1-loss)/burst // in the bad state; into it
	// lost[k] and good[k]: k of the packets so far are lost, and the last one is or is not.
	var lost, good [MaxSymbols + 1]float64
	lost[0], good[0] = loss, 1-loss // before the first packet: stationary
	for n := 1; n <= MaxPackets+MaxSymbols; n++ {
		for k := MaxSymbols; k >= 0; k-- {
			was := 0.0
			if k > 0 {
				was = lost[k-1]*stay + good[k-1]*fall
			}
			good[k] = lost[k]*(1-stay) + good[k]*(1-fall)
			lost[k] = was
		}
		left := loss // expected share of packets lost in runs with more than m losses
		for m := 0; m <= MaxSymbols && m < n; m++ {
			left -= float64(m) * (lost[m] + good[m]) / float64(n)
			if packets := n - m; packets <= MaxPackets {
				l.minPackets[rungOf(left)][m] = uint16(packets)
			}
		}
	}
	for m := range MaxSymbols + 1 { // so far minPackets is the largest number of packets for which m symbols reach the rung; higher rungs allow as many
		most := uint16(0)
		for r := range l.minPackets {
			most = max(most, l.minPackets[r][m])
			l.minPackets[r][m] = most + 1
		}
	}
	return l
}

// Fits reports whether the ladder can be used for a plan. nil is the ladder of a plan without parity.
func (l *Ladder) Fits(plan Plan) bool {
	if l == nil || !plan.needed() {
		return l == nil && !plan.needed()
	}
	return within(ladderAfter, l.plan.loss, plan.loss) && within(ladderBurst, l.plan.burst, plan.burst)
}

// rungOf returns the lowest rung that allows a residual loss.
func rungOf(left float64) int {
	if left <= ladderBest {
		return 0
	}
	return min(int(math.Ceil(math.Log(left/ladderBest)/math.Log(ladderStep))), ladderRungs-1)
}

// within reports whether b differs from a by no more than a share of a.
func within(share, a, b float64) bool { return math.Abs(a-b) <= share*math.Abs(a) }
