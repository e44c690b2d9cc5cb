package cascade

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/layers"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// flowLimit decides which part of a flow is sent: the demand of the peer, as far as the link can carry it.
type flowLimit struct {
	demandMu sync.Mutex            // held while the source is told, so that decisions reach it in order
	wanted   rtpstream.Demand      // guarded by demandMu; demand of the peer
	limit    layers.Limit          // guarded by demandMu; set by the layer budget
	short    bool                  // guarded by demandMu; the peer wants larger encodings than are available
	shed     bool                  // guarded by demandMu; only base layers are sent while a queue drains
	asked    rtpstream.Demand      // guarded by demandMu; demand on the source
	passing  rtpstream.EncodingSet // guarded by demandMu; encodings that are sent
}

// demand sets what the peer wants, and which encodings it wants to start with packets from the past.
func (f *outFlow) demand(d rtpstream.Demand, replay rtpstream.EncodingSet) {
	f.demandMu.Lock()
	defer f.demandMu.Unlock()
	byItself := d.Encodings &^ f.wanted.Encodings &^ replay
	f.wanted = d
	f.applyLocked(byItself)
	f.link.replan.Store(true) // the ticker plans the layers in its next step
}

// restrict sets the limit of the layer budget. short is set if everything available is sent and the peer wants more.
// shed is set while only base layers are sent, of which the source is not told.
func (f *outFlow) restrict(l layers.Limit, short, shed bool) {
	f.demandMu.Lock()
	defer f.demandMu.Unlock()
	if f.limit == l && f.short == short && f.shed == shed {
		return
	}
	f.limit, f.short, f.shed = l, short, shed
	f.applyLocked(0)
}

// availableDemand returns what the peer wants of the existing encodings, and up to how many encodings the source can
// send.
func (f *outFlow) availableDemand() (wanted rtpstream.Demand, encodings int) {
	src := f.sub.Source()
	can := src.Available()
	for e := range uint8(src.Info.Encodings) {
		if can.Has(e) {
			encodings = int(e) + 1
		}
	}
	f.demandMu.Lock()
	defer f.demandMu.Unlock()
	wanted = f.wanted
	return wanted.Only(1<<src.Info.Encodings - 1), encodings
}

// available returns the encodings that the peer can get.
func (f *outFlow) available() rtpstream.EncodingSet {
	can := f.sub.Source().Available()
	f.demandMu.Lock()
	defer f.demandMu.Unlock()
	if n := f.limit.Encoding + 1; n < rtpstream.MaxEncodings && !f.short { // see link.peerWithholds
		can &= 1<<n - 1
	}
	return can
}

// applyLocked asks the source for what the peer wants and the limit allows, and lets it through. An encoding that
// starts begins with the packets since its latest keyframe, or with a new keyframe. For the encodings in byItself, the
// peer requests the keyframe. demandMu is held.
func (f *outFlow) applyLocked(byItself rtpstream.EncodingSet) {
	var asked rtpstream.Demand
	for e := range uint8(rtpstream.MaxEncodings) {
		switch at := int8(e); {
		case at < f.limit.Encoding && f.wanted.Encodings.Has(e):
			asked = asked.With(e, f.wanted.Layers[e])
		case at == f.limit.Encoding && f.wanted.Encodings>>e != 0: // it may stand in for a larger one
			asked = asked.With(e, layers.StandIn(f.wanted, e).Intersect(rtpstream.Layers{Spatial: f.limit.Spatial, Temporal: f.limit.Temporal}))
		}
	}
	f.link.tx.SetLayers(&f.Flow, asked, f.shed)
	passing := asked.Encodings
	if f.short { // the node that withholds the others has to know that they are wanted
		missing := f.wanted.Encodings &^ f.sub.Source().Available()
		for e := range uint8(rtpstream.MaxEncodings) {
			if missing.Has(e) {
				asked = asked.With(e, f.wanted.Layers[e])
			}
		}
	}
	begin := passing &^ f.passing &^ byItself
	if f.Audio {
		begin = 0
	}
	f.asked, f.passing = asked, passing
	f.subscribe(asked, begin)
}

// A peer changes the demand of a flow at most every demandGap. Changes that come faster than these limits are delayed
// by the ticker, and only the last one counts.
const (
	flowDemandRate  = 50 // per second
	flowDemandBurst = 20
)

// demandPacer delays the demands of a peer that come too fast.
type demandPacer struct {
	limit   *ratelimit.Limiter               // readControl only; nil before the first change
	delayed atomic.Pointer[cascadepb.Demand] // the latest demand that came too fast; the ticker applies it
}

// pass reports whether a demand may be applied. If not, it is kept for the ticker.
func (d *demandPacer) pass(m *cascadepb.Demand, now time.Duration) bool {
	if d.limit == nil {
		d.limit = ratelimit.New(ratelimit.Rate{PerSecond: flowDemandRate, Burst: flowDemandBurst})
	}
	if d.delayed.Load() != nil || !d.limit.Allow(1, ratelimit.At(now)) { // demands keep their order
		d.delayed.Store(m)
		return false
	}
	return true
}

// takeDemand applies a new demand of the peer, or leaves it to the ticker if demands come too fast. It reports whether
// it was applied.
func (f *outFlow) takeDemand(m *cascadepb.Demand, now time.Duration) (taken bool) {
	if taken = f.demands.pass(m, now); taken {
		f.setDemand(m)
	}
	return taken
}

// takeDelayedDemand applies the delayed demand, if there is one. Ticker only.
func (f *outFlow) takeDelayedDemand() {
	if m := f.demands.delayed.Load(); m != nil {
		f.setDemand(m)
		f.demands.delayed.CompareAndSwap(m, nil) // unless a newer one has replaced it
	}
}
