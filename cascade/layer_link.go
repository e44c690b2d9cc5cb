package cascade

import (
	"cmp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/layers"
	"github.com/meridian-sfu/meridian/cascade/internal/rate"
	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// Parameters for what is set aside for repair.
const (
	repairRounds = 30  // rounds over which the share is averaged
	repairMost   = 0.3 // largest share of the media
)

// layerTicker divides the capacity of a link among its flows.
type layerTicker struct {
	planner layers.Planner
	meters  layers.Meters
	at      time.Duration    // of the latest round
	repair  float64          // bytes of repair for each other byte sent
	before  sender.RateState // at the previous round
	flows   []layers.Flow    // scratch
}

// measureLayers measures what the flows brought since the previous round. Ticker only.
func (t *ticker) measureLayers(now time.Duration) {
	l, y := t.link, &t.layers
	state := l.tx.RateState()
	past := now - y.at
	if y.at == 0 || past <= 0 {
		y.at, y.before = now, state
		return
	}
	repair := float64(state.Repair - y.before.Repair)
	if media := float64(state.Drained-y.before.Drained) - repair; media > 0 {
		y.repair += (min(repair/media, repairMost) - y.repair) / repairRounds
	}
	y.at, y.before = now, state
	y.meters.Begin()
	for _, f := range l.served() {
		bytes, through := l.tx.LayersOf(&f.Flow)
		y.meters.Count(f.ID, &through, &bytes, past)
	}
	y.meters.End()
}

// planLayers limits the flows to what the link can carry. Ticker only.
func (t *ticker) planLayers(now time.Duration) {
	l, y := t.link, &t.layers
	state := l.tx.RateState()
	served := l.served()
	slices.SortFunc(served, func(a, b *outFlow) int { return cmp.Compare(a.ID, b.ID) })
	y.flows = y.flows[:0]
	for _, f := range served {
		wanted, encodings := f.availableDemand()
		lf := layers.Flow{ID: f.ID, Audio: f.Audio, Wanted: wanted.Encodings, Layers: wanted.Layers, Encodings: encodings}
		lf.Rates, lf.Uppers = y.meters.Rates(f.ID)
		y.flows = append(y.flows, lf)
	}
	limits := y.planner.Step(y.flows, float64(state.Budget)/(1+y.repair), now)
	audio := rate.Bitrate(0)
	for i, f := range served {
		lf := &y.flows[i]
		f.restrict(limits[i], lf.Short() && !limits[i].Less(lf.Full()), state.Shed)
		t.sendLimit(f)
		if f.Audio {
			audio += rate.Bitrate(lf.Cost(layers.Everything) * (1 + y.repair))
		}
	}
	if p := &y.planner; p.Held > 0 {
		l.tx.Want(rate.Bitrate(p.All*(1+y.repair)), rate.Bitrate(p.Next*(1+y.repair)), audio)
	} else {
		l.tx.Want(0, 0, audio)
	}
	l.withheld.Store(int32(y.planner.Held))
}

// sendLimit tells the peer which encodings of a flow are available, if that has changed.
func (t *ticker) sendLimit(f *outFlow) {
	can := f.available()
	if can == f.sentLimit || t.link.controlCongested() {
		return
	}
	f.sentLimit = can
	t.link.post(&cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowLimit{FlowLimit: &cascadepb.FlowLimit{
		FlowId: f.ID, Encodings: uint32(can),
	}}})
}

// limitFlow notes which encodings of a flow the peer can send.
func (l *link) limitFlow(id uint32, can rtpstream.EncodingSet) {
	f := l.inFlow(id)
	if f == nil {
		l.unknownFlow(&l.closedIn, id)
		return
	}
	f.withheld.Store(uint32(rtpstream.AllEncodings &^ can))
	f.remote.limits()
}
