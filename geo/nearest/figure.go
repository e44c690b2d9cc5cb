package nearest

import (
	"math"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	halfLife     = 7 * 24 * time.Hour  // A call counts half after this time.
	maxAge       = 30 * 24 * time.Hour // A figure is forgotten this long after its last call.
	maxSkew      = 5 * time.Minute     // A figure from further in the future comes from a wrong clock.
	trustedCalls = 2.5                 // Three recent calls are enough.
	fewestCalls  = 0.25                // A figure of fewer calls is forgotten.
	memoryCalls  = 3                   // The past outweighs a new call by at most this, so a figure follows a change within a few calls.
	jumpCalls    = 3                   // So many odd calls in a row mean that the path has changed.

	// gain is the difference that people can notice, and for which it is worth trying another region.
	gain = 20 * time.Millisecond

	// These limit how much worse than its figure a call counts, so that one client's bad connection does not move its network.
	maxOdd     = 100 * time.Millisecond
	maxOddLoss = 0.03

	rttUnit   = 100 * time.Microsecond
	callsUnit = 1.0 / 16
	lossUnit  = 0.001
)

// figure is what is known of the path between a network and a region. It is stored and sent as a whole, and the later of two wins.
type figure struct {
	region      uint32 // hash of the region's name
	at          uint32 // Unix time of the last call, or 0 if there is no figure
	rtt, spread uint16 // moving mean and its mean deviation, in rttUnit
	calls       uint16 // number of calls at the time of the last one, in callsUnit
	loss        uint8  // in lossUnit
	step        uint8  // number of changes within the second at

	// A call is odd if it is further from the mean than the spread explains. It is set aside until the next ones tell a jump from a wide spread.
	odd     uint16 // mean RTT of the odd calls in a row
	oddRun  uint8  // number of those calls
	suspect bool   // Another path of the network has jumped since the last call, so this one may have, too.
}

// regionHash is FNV-1a.
func regionHash(r mesh.Region) uint32 {
	h := uint32(2166136261)
	for i := range len(r) {
		h = (h ^ uint32(r[i])) * 16777619
	}
	return h
}

func unix(t time.Time) uint32 { return uint32(min(max(t.Unix(), 1), math.MaxUint32)) }

func units(x float64) uint16 { return uint16(min(max(math.Round(x), 0), math.MaxUint16)) }

func (f figure) age(now uint32) time.Duration { return time.Duration(now-min(f.at, now)) * time.Second }

func (f figure) inFuture(now uint32) bool { return int64(f.at)-int64(now) > int64(maxSkew/time.Second) }

func (f figure) decay(now uint32) float64 { return math.Exp2(-float64(f.age(now)) / float64(halfLife)) }

// weight returns the calls that still count. It is 0 if the figure is forgotten.
func (f figure) weight(now uint32) float64 {
	if f.at == 0 || f.age(now) > maxAge {
		return 0
	}
	if w := float64(f.calls) * callsUnit * f.decay(now); w >= fewestCalls {
		return w
	}
	return 0
}

// add returns the figure with one more call, and reports whether its path has become much slower.
func (f figure) add(s Sample, now uint32) (_ figure, slower bool) {
	x, weight, past := float64(s.RTT)/float64(rttUnit), f.weight(now), memoryCalls*f.decay(now)
	off, loss := x-float64(f.rtt), min(math.Round(s.Loss/lossUnit), float64(f.loss)+maxOddLoss/lossUnit, math.MaxUint8)
	odd, trusted := math.Abs(off) > 3*float64(f.spread)+float64(gain/rttUnit), weight >= trustedCalls
	if weight == 0 || odd && (f.suspect || !trusted && off < 0 && f.age(now) > retryAfter) {
		return figure{rtt: max(units(x), 1), calls: 1 / callsUnit, loss: uint8(loss)}, false
	}
	share := 1 / (1 + min(weight, past))
	f.calls, f.suspect = units((weight+1)/callsUnit), false
	f.loss = uint8(float64(f.loss) + share*(loss-float64(f.loss)))
	if odd && trusted && (f.oddRun == 0 || f.odd > f.rtt == (off > 0)) {
		f.oddRun++
		if f.odd = max(units(float64(f.odd)+(x-float64(f.odd))/float64(f.oddRun)), 1); f.oddRun < jumpCalls {
			return f, false
		}
		f.rtt, f.calls, f.odd, f.oddRun = f.odd, (jumpCalls+1)/callsUnit, 0, 0
		return f, off > 0
	}
	for range f.oddRun {
		f.average(min(float64(f.odd), float64(f.rtt)+3*float64(f.spread)+float64(maxOdd/rttUnit)), share)
	}
	f.average(x, share)
	f.odd, f.oddRun = 0, 0
	return f, false
}

// average moves the mean and the spread towards a round trip.
func (f *figure) average(x, share float64) {
	off := x - float64(f.rtt)
	f.rtt, f.spread = max(units(float64(f.rtt)+share*off), 1), units(float64(f.spread)+share*(math.Abs(off)-float64(f.spread)))
}

// doubted returns the figure as it counts after another path of its network has jumped: as that of just enough calls.
func (f figure) doubted(now uint32) figure {
	f.calls, f.suspect = units(min(f.weight(now), jumpCalls+1)/callsUnit), true
	return f
}

// after returns the figure with a time that makes it replace an old one, also if that came from a node whose clock is a little ahead.
func (f figure) after(old figure, now uint32) figure {
	if f.at, f.step = now, 0; old.at >= now && !old.inFuture(now) {
		f.at, f.step = old.at, min(old.step, math.MaxUint8-1)+1
	}
	return f
}

// replaces orders two figures of one path.
func (f figure) replaces(old figure, now uint32) bool {
	return old.inFuture(now) || f.at > old.at || f.at == old.at && (f.step > old.step || f.step == old.step && f.rtt > old.rtt)
}

// Learned is what the mesh knows of the path between a client's network and a region.
type Learned struct {
	RTT, Spread time.Duration
	Loss        float64       // share of packets lost, 0 to 1
	Calls       float64       // number of calls, older ones weighted less; 0 if nothing is known
	Age         time.Duration // time since the last call
	OfProvider  bool          // The calls are the first ones of other networks of the same provider.

	suspect bool
	odd     time.Duration // RTT of the latest calls if those were odd, or else 0
}

func (f figure) learned(now uint32) Learned {
	calls := f.weight(now)
	if calls == 0 {
		return Learned{}
	}
	return Learned{
		RTT: time.Duration(f.rtt) * rttUnit, Spread: time.Duration(f.spread) * rttUnit, Loss: float64(f.loss) * lossUnit,
		Calls: calls, Age: f.age(now), suspect: f.suspect, odd: time.Duration(f.odd) * rttUnit,
	}
}

// Trusted reports whether there were enough calls to overrule the map.
func (l Learned) Trusted() bool { return l.Calls >= trustedCalls }

// cost counts each percent of loss as 10 ms, up to 100 ms.
func (l Learned) cost() time.Duration {
	return l.RTT + time.Duration(min(l.Loss, 0.1)*float64(time.Second))
}
