package cascade

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/receiver"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// Timing of demands, keyframe requests and changes between flows.
const (
	demandGap      = 20 * time.Millisecond  // minimum time between two demands of one flow
	keyframeGap    = 300 * time.Millisecond // minimum time between two requests for the same keyframe
	keyframeSlow   = time.Second            // the same after keyframeTries requests without a keyframe
	keyframeTries  = 5
	retryMin       = 100 * time.Millisecond
	retryMax       = 2 * time.Second
	maxHops        = 8                      // links that a source may cross: five by package route, and more while routes change
	switchOverlap  = 500 * time.Millisecond // how long both flows run during a switch: longer than their delays differ
	switchPatience = 5 * time.Second        // the same while the new flow is open but silent: perhaps the source is silent
	never          = time.Duration(1<<63 - 1)
)

type flowKey struct {
	room   mesh.RoomName
	source mesh.SourceID
}

type flowState uint8

const (
	flowIdle flowState = iota
	flowOpening
	flowOpen
)

// inFlow receives a source from one peer. Consumers and the receive loop use its atomic fields only. Everything else
// belongs to the peer's goroutine.
type inFlow struct {
	peer   *peer
	remote *remote
	key    flowKey
	audio  bool
	media  *rtpstream.Source // of the remote; all its flows write to it

	wantKeys     [rtpstream.MaxEncodings]inKeyframe
	flowing      atomic.Bool   // packets have arrived since the flow was opened
	receiving    atomic.Bool   // packets have arrived since the flow was opened, and since the current switch began
	everReceived atomic.Bool   // packets have arrived at any time
	wanted       atomic.Uint32 // encodings with demand, for status
	withheld     atomic.Uint32 // encodings that the peer cannot send
	refusals     atomic.Uint32 // since the peer last accepted the flow

	state      flowState
	link       *link // the link that carries the flow
	id         uint32
	sent       sentDemand
	flowed     bool // flowing at the previous step
	openedAt   time.Duration
	change     flowSwitch
	wasStandby bool // flowStep.standby of the previous step
	lingering  bool
	emptyAt    time.Duration // end of the demand, while lingering
	retries    retryTimer
}

// inKeyframe is a keyframe that an encoding needs.
type inKeyframe struct {
	why    atomic.Uint32 // 0, or 1 + the rtpstream.KeyframeReason for which it is wanted
	sentAt time.Duration // latest request
	tries  int           // requests so far
}

// sentDemand is the latest demand that the peer knows.
type sentDemand struct {
	rtpstream.Demand
	path      []mesh.NodeID
	duplicate bool
	at        time.Duration
}

// flowSwitch is a switch to this flow.
type flowSwitch struct {
	id          uint64        // 0 if none is in progress
	seenAt      time.Duration // when it was first seen
	receivingAt time.Duration // when inFlow.receiving was first seen; 0 if it was not
}

// retryTimer spaces attempts, with exponential back-off.
type retryTimer struct {
	at      time.Duration // earliest time of the next attempt
	backoff wait.Backoff
}

// failed sets the time of the next attempt.
func (r *retryTimer) failed(now time.Duration) {
	r.backoff.Min, r.backoff.Max = retryMin, retryMax
	r.at = now + r.backoff.Next()
}

var _ receiver.Flow = (*inFlow)(nil)

// IsAudio implements Flow.
func (f *inFlow) IsAudio() bool { return f.audio }

// Stream implements Flow.
func (f *inFlow) Stream(encoding uint8) *rtpstream.Stream { return f.media.Stream(encoding) }

// Write writes a packet to its stream. lossy is set if the link lost a packet before it, which repair may still bring
// within a time. A keyframe answers earlier requests. If repair has failed, a keyframe is requested at once, because a
// viewer would notice only seconds later. writeMu is held over the sinks: two links never write to a stream at the same
// time.
func (f *inFlow) Write(s *rtpstream.Stream, pkt *rtpstream.Packet, lossy bool, repair time.Duration) {
	if pkt.Keyframe {
		f.wantKeys[s.Encoding].why.Store(0)
	}
	f.remote.writeMu.Lock()
	s.Complete(pkt)
	s.Write(pkt)
	broken := !f.audio && s.Watch(pkt, lossy) && s.Broken(pkt.Arrival, repair)
	f.remote.writeMu.Unlock()
	if broken {
		f.want(s.Encoding, rtpstream.KeyframeForRepair)
		f.peer.signal()
	}
	if !f.receiving.Load() && !f.receiving.Swap(true) {
		f.flowing.Store(true)
		f.everReceived.Store(true)
		f.remote.received.Store(true)
		f.peer.signal()
	}
}

// needed reports whether this flow needs a link.
func (f *inFlow) needed() bool { return f.state != flowIdle || f.media.Demand().Encodings != 0 }

// failingLocked reports whether the flow has worked before and may have failed. Cascade.mu is held.
func (f *inFlow) failingLocked() bool {
	l := f.peer.link
	return f.everReceived.Load() && (l == nil || !l.established || l.doubtful.Load() || f.refusals.Load() > 0)
}

// step does what is due on link l, nil if there is none, and returns when to run again. A standby flow is open, without
// demand.
func (f *inFlow) step(now time.Duration, l *link, s flowStep) time.Duration {
	if f.state != flowIdle && f.link != l {
		f.reset()
	}
	want := f.media.Demand()
	watched := want.Encodings != 0
	if s.standby {
		want = rtpstream.Demand{}
	} else if f.wasStandby { // the standby flow starts to receive
		f.openedAt, f.change.receivingAt = now, 0
		f.resetReceiving()
	}
	f.wasStandby = s.standby
	if flowing := f.flowing.Load(); flowing != f.flowed {
		f.flowed = flowing
		f.remote.flowChanged(f)
	}
	f.wanted.Store(uint32(want.Encodings))
	if f.state == flowIdle {
		if !watched || l == nil {
			return never
		}
		if now < f.retries.at {
			return f.retries.at
		}
		if !f.open(now, l, want, s) {
			f.retries.failed(now)
			return f.retries.at
		}
	}
	if f.state == flowOpening && now-f.openedAt >= f.peer.c.cfg.OpenTimeout {
		f.close(now)
		f.retries.failed(now)
		return f.retries.at
	}
	if !watched {
		return f.linger(now)
	}
	f.lingering = false
	due := never
	if f.state == flowOpening {
		due = f.openedAt + f.peer.c.cfg.OpenTimeout
	}
	due = min(due, f.demand(now, want, s), f.finishSwitch(now, s))
	return min(due, f.keyframes(now, want))
}

// finishSwitch ends the previous flow of the source once this one has carried the media for long enough to hide the
// change. Packets that arrived before the switch do not count. The switch is taken from s like the rest of the step: a
// later one may concern a flow that was on standby when the step began.
func (f *inFlow) finishSwitch(now time.Duration, s flowStep) time.Duration {
	if s.switchID != f.change.id {
		f.change = flowSwitch{id: s.switchID, seenAt: now}
		f.receiving.Store(false)
	}
	if f.state != flowOpen || s.switchID == 0 {
		return never
	}
	if f.change.receivingAt == 0 && f.receiving.Load() {
		f.change.receivingAt = now
	}
	end := max(f.openedAt, f.change.seenAt) + switchPatience
	if f.change.receivingAt != 0 {
		end = min(end, f.change.receivingAt+switchOverlap)
	}
	if now < end {
		return end
	}
	f.remote.endPrevious(f, s.switchID)
	return never
}

// open asks the peer to send the source. It returns false if there is no free flow ID or if control messages are
// delayed.
func (f *inFlow) open(now time.Duration, l *link, want rtpstream.Demand, s flowStep) bool {
	path, hops, duplicate := s.path, s.hops, s.duplicate
	if l.controlCongested() {
		return false
	}
	id, ok := l.pulled.Take(now)
	if !ok {
		return false
	}
	f.state, f.link, f.id, f.openedAt = flowOpening, l, id, now
	f.sent, f.lingering = sentDemand{want, path, duplicate, now}, false
	f.change.receivingAt = 0
	f.resetReceiving()
	l.rx.SetFlow(id, f)
	begin := want.Encodings
	if f.audio || f.remote.seamless(f) {
		begin = 0
	}
	m, begin := f.resume(now, want, begin)
	var info *cascadepb.SourceInfo
	if f.peer.id != f.remote.origin { // the origin knows its source
		info = wire.SourceMessage(f.media.Info)
	}
	l.post(&cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowOpen{FlowOpen: &cascadepb.FlowOpen{
		Version: wire.Version, FlowId: id, Room: string(f.key.room), Source: string(f.key.source),
		Demand: m, Path: wire.PathMessage(path), Hops: hops,
		Origin: string(f.remote.origin), SourceInfo: info, Twin: duplicate,
	}}})
	f.wantKeyframes(begin)
	return true
}

// resume makes a demand that tells the peer what has already arrived of the encodings in begin. It returns the
// encodings for which that is not possible and a keyframe is needed.
func (f *inFlow) resume(now time.Duration, want rtpstream.Demand, begin rtpstream.EncodingSet) (*cascadepb.Demand, rtpstream.EncodingSet) {
	m := wire.DemandMessage(want, begin)
	if begin == 0 {
		return m, begin
	}
	h := f.remote.resumePoints(now, begin)
	if set := h.Set(); set != 0 {
		m.Had, begin = h[:], begin&^set
	}
	return m, begin
}

// wantKeyframes requests a keyframe for each encoding that starts, since nothing can be decoded before.
func (f *inFlow) wantKeyframes(set rtpstream.EncodingSet) {
	why := rtpstream.KeyframeForJoin
	if f.remote.received.Load() { // the source came from another peer, and packets were lost in between
		why = rtpstream.KeyframeForRepair
	}
	for e := range uint8(rtpstream.MaxEncodings) {
		f.wantKeys[e].sentAt, f.wantKeys[e].tries = 0, 0
		if set.Has(e) && !f.audio {
			f.want(e, why)
		}
	}
}

// want notes that a keyframe is needed. Any goroutine.
func (f *inFlow) want(e uint8, why rtpstream.KeyframeReason) {
	wanted := &f.wantKeys[e].why
	if !wanted.CompareAndSwap(0, 1+uint32(why)) && why != rtpstream.KeyframeForJoin {
		wanted.Store(1 + uint32(why))
	}
}

// linger closes the flow when nobody has wanted it for Config.Linger.
func (f *inFlow) linger(now time.Duration) time.Duration {
	if !f.lingering {
		f.lingering, f.emptyAt = true, now
	}
	end := f.emptyAt + f.peer.c.cfg.Linger
	if now < end {
		return end
	}
	f.close(now)
	return never
}

// demand tells the peer about a new demand or path, at most once every demandGap.
func (f *inFlow) demand(now time.Duration, want rtpstream.Demand, s flowStep) time.Duration {
	if want == f.sent.Demand && slices.Equal(s.path, f.sent.path) && s.duplicate == f.sent.duplicate {
		return never
	}
	if now < f.sent.at+demandGap {
		return f.sent.at + demandGap
	}
	added := want.Encodings &^ f.sent.Encodings
	first := f.sent.Encodings == 0
	begin := added
	if f.audio || first && f.remote.seamless(f) { // decoders on this node miss no packet
		begin = 0
	}
	f.sent = sentDemand{want, s.path, s.duplicate, now}
	m, begin := f.resume(now, want, begin)
	f.link.post(&cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowDemand{FlowDemand: &cascadepb.FlowDemand{
		FlowId: f.id, Demand: m, Path: wire.PathMessage(s.path), Hops: s.hops, Twin: s.duplicate,
	}}})
	if first {
		f.wantKeyframes(begin)
		return never
	}
	for e := range uint8(rtpstream.MaxEncodings) {
		if begin.Has(e) {
			f.wantKeys[e].sentAt, f.wantKeys[e].tries = 0, 0
			f.want(e, rtpstream.KeyframeForJoin)
		}
	}
	return never
}

// keyframes sends the keyframe requests that are due, and repeats them until a keyframe arrives.
func (f *inFlow) keyframes(now time.Duration, want rtpstream.Demand) time.Duration {
	if f.link.controlCongested() {
		return now + demandGap
	}
	due := never
	for e := range uint8(rtpstream.MaxEncodings) {
		k := &f.wantKeys[e]
		why := k.why.Load()
		if why == 0 {
			k.tries = 0
			continue
		}
		if !want.Encodings.Has(e) {
			k.why.Store(0)
			continue
		}
		gap := max(keyframeGap, f.link.roundTrip()*3/2)
		switch {
		case k.tries >= keyframeTries:
			gap = max(gap, keyframeSlow)
		case k.tries == 0 && why > 1+uint32(rtpstream.KeyframeForJoin): // the last request was answered: this is another loss
			gap = servedKeyframeGap
		}
		if at := k.sentAt + gap; k.sentAt != 0 && now < at {
			due = min(due, at)
			continue
		}
		k.sentAt = now
		k.tries++
		due = min(due, now+gap)
		f.peer.stats.KeyframesOut.Add(1)
		f.link.post(&cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_KeyframeRequest{
			KeyframeRequest: &cascadepb.KeyframeRequest{
				FlowId: f.id, Encoding: uint32(e), Lost: why > 1+uint32(rtpstream.KeyframeForJoin),
			},
		}})
	}
	return due
}

// accepted notes that the peer will send the source.
func (f *inFlow) accepted() {
	if f.state == flowOpening {
		f.state = flowOpen
		f.retries.backoff.Reset()
		f.refusals.Store(0)
	}
}

// refused notes that the peer will not send the source. The flow is opened again later.
func (f *inFlow) refused(now time.Duration, reason cascadepb.RefuseReason) {
	f.peer.stats.FlowsRefused.Add(1)
	if f.refusals.Add(1) == 1 {
		defer f.peer.signalStandbys()
	}
	f.forget(now)
	if reason == cascadepb.RefuseReason_REFUSE_REASON_UNKNOWN_SOURCE {
		f.retries.failed(now) // the node has learned of the source before the origin had its media
		return
	}
	f.retries.at = now + retryMax
}

// ended notes that the source has ended at the peer.
func (f *inFlow) ended(now time.Duration) {
	f.refusals.Add(1)
	f.forget(now)
	f.retries.at = now + retryMax
}

// close ends the flow, if it is open, and tells the peer.
func (f *inFlow) close(now time.Duration) {
	if f.state == flowIdle {
		return
	}
	f.link.post(&cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowClose{
		FlowClose: &cascadepb.FlowClose{FlowId: f.id},
	}})
	f.forget(now)
}

// forget removes the flow from its link without telling the peer.
func (f *inFlow) forget(now time.Duration) {
	if f.state != flowIdle {
		f.link.closedIn.Add(f.id, now)
		f.link.rx.SetFlow(f.id, nil)
		f.link.pulled.Give(f.id, now)
	}
	f.reset()
}

// reset makes the flow idle after its link or its ID is gone.
func (f *inFlow) reset() {
	f.state, f.link, f.lingering = flowIdle, nil, false
	f.resetReceiving()
	if f.withheld.Swap(0) != 0 { // another link may carry more
		f.remote.limits()
	}
}

// resetReceiving notes that nothing has arrived from now on. Write reads receiving only, so that changes last.
func (f *inFlow) resetReceiving() {
	f.flowing.Store(false)
	f.receiving.Store(false)
}
