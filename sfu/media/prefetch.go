package media

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// This file loads the memory of the next client while the present one is served (doc_design.go, "Memory is cold"). Nothing here
// changes what is sent. Go checks a pointer by reading from it, so the first field of a struct is listed along with later ones.

// workingSetPackets is the number of packets after which their working set is listed again.
const workingSetPackets = 64

// ListWorkingSets has the uplink keep the working sets of its packets in t. It is called before the first packet.
func (in *Uplink) ListWorkingSets(t *prefetch.Table) { in.workingSets = t }

// listStream lists the memory that a packet of a stream touches.
func (in *Uplink) listStream(s *inStream) {
	if s.packets++; s.packets%workingSetPackets != 1 || s.stream == nil || in.workingSets == nil {
		return
	}
	o, r := in.rtpOpener.Load(), s.receiver
	l := append(make(prefetch.List, 0, 48),
		prefetch.Between(&in.forwarder, &in.latest), prefetch.Between(&in.ids, &in.feedback), prefetch.Of(o), o.Keys(),
		prefetch.Slice(in.streams), prefetch.Of(s), prefetch.Of(in.feedback.twcc),
		prefetch.Of(&r.Source.Kind), prefetch.Of(&r.Source.ClockRate), prefetch.Between(&r.levelID, &r.nackResponseTime),
		prefetch.Of(&in.down.forwarder), prefetch.Of(&in.down.bandwidth.heardAt), prefetch.Of(&in.down.ceiling.publisher))
	if r.Source.Kind == mesh.Video {
		l = append(l, prefetch.Of(&r.mu), prefetch.Between(&r.demanded, &r.pictures))
	}
	for _, other := range in.streams[:min(len(in.streams), rtpstream.MaxEncodings+1)] {
		l = append(l, prefetch.Of(&other.ssrc))
	}
	in.workingSets.Set(s.ssrc, s.stream.AppendWorkingSet(l))
}

// listReports lists the memory that the n-th RTCP packet has touched.
func (in *Uplink) listReports(n uint64) {
	if n%workingSetPackets != 2 || in.workingSets == nil { // the first often precedes the estimator
		return
	}
	w := &in.down.bandwidth
	estimator, _ := w.estimatorMemory()
	l := append(make(prefetch.List, 0, 8), prefetch.Between(&in.forwarder, &in.reports), prefetch.Of(&in.down.forwarder), prefetch.Of(w), estimator)
	in.workingSets.Set(transport.ReportsKey, in.rtcpOpener.Load().AppendWorkingSet(l))
}

// estimatorMemory returns the memory of the estimator, and the part of it that sending touches.
func (w *bandwidth) estimatorMemory() (all, sending prefetch.Region) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.estimator == nil {
		return all, sending
	}
	return prefetch.Of(w.estimator), w.estimator.SendMemory()
}

// prefetchUnreported loads the records of the packets that the next feedback will be about.
func (w *bandwidth) prefetchUnreported() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.estimator != nil {
		w.estimator.Unreported().Fetch()
	}
}

// WorkingSet implements rtpstream.Prefetchable.
func (s *Sender) WorkingSet() rtpstream.SinkMemory {
	g := s.down
	return rtpstream.SinkMemory{prefetch.Of(&s.down), prefetch.Between(&g.forwarder, &g.scheduled), g.queue.WorkingSet()}
}

// sendMemory is what sending to a client touches besides its downlink and senders.
type sendMemory struct{ writer, keys, estimator, history prefetch.Region }

// listSending updates the sendMemory of a client.
func (g *Downlink) listSending() {
	if p := g.senders.Load(); p != nil && len(*p) > 0 {
		if o := (*p)[0].writer.Load(); o != nil {
			g.sending.writer, g.sending.keys = prefetch.Between(&o.rtpSealer, &o.firstDestination), o.rtpSealer.Keys()
			g.sending.estimator, g.sending.history = g.bandwidth.estimatorMemory()
		}
	}
}

// roundAhead is how many clients ahead a round begins to load.
const roundAhead = 3

// prefetchRound loads list[i] and the clients behind it in three steps, each of which reads what the one before has loaded.
//
// A processor waits for only so many lines at once, and stalls at the next. So a client's memory is loaded in two portions: this one while
// the client before it is encrypted, and that of prefetchSealing while its own packets are rewritten.
func prefetchRound(list []*Downlink, i int) {
	if g := at(list, i+roundAhead-1); g != nil {
		prefetch.Of(g).Fetch()
	}
	if g := at(list, i+1); g != nil {
		g.queue.WorkingSet().Fetch()
	}
	if g := at(list, i); g != nil {
		g.prefetchSending()
	}
}

// prefetchSending loads what the first packets in the queue need.
func (g *Downlink) prefetchSending() {
	var first [8]queuedPacket
	var s *Sender
	for _, it := range g.queue.Peek(first[:0], len(first)) {
		if it.sender != s {
			s = it.sender
			forwardFields.Fetch(s)
		}
	}
	g.sending.writer.Fetch()
}

// prefetchSealing loads what numbering and encrypting the client's packets need.
func (g *Downlink) prefetchSealing() {
	if g.bandwidth.usesTWCC() {
		prefetch.List{g.sending.history, g.bandwidth.nextRecord}.Fetch()
	}
	g.sending.keys.Fetch()
}

// forwardFields are those that forward touches.
var forwardFields = prefetch.FieldsOf(func(s *Sender) prefetch.List {
	return prefetch.List{
		prefetch.Between(&s.down, &s.media), s.rewriter.WorkingSet(), prefetch.Of(&s.choice.Seen), prefetch.Of(&s.choice.gate),
		prefetch.Between(&s.replays.newer, &s.pictureEnd), prefetch.Of(&s.report), prefetch.Between(&s.total.Packets, &s.sentAt),
	}
})

// dueFields are those that isDue reads of a client that is not due.
var dueFields = prefetch.FieldsOf(func(g *Downlink) prefetch.List {
	return prefetch.List{prefetch.Between(&g.bandwidth.twcc, &g.bandwidth.tickAt), prefetch.Of(&g.controlBy)}
})

// prefetchControl loads the clients behind list[i] for isDue and control, in three steps.
func prefetchControl(list []*Downlink, i int, now time.Duration) {
	if g := at(list, i+8); g != nil {
		dueFields.Fetch(g)
	}
	if g := at(list, i+5); g != nil && (now >= g.controlBy || g.bandwidth.needsTick(now)) {
		prefetch.Of(g).Fetch()
	}
	if g := at(list, i+2); g != nil && (now >= g.controlBy || g.bandwidth.needsTick(now)) {
		prefetch.List{g.sending.estimator, g.bandwidth.nextRecord}.Fetch()
	}
}

// prefetchSenders loads the first senders, all of which control touches. More would push each other out of the cache.
func (g *Downlink) prefetchSenders() {
	if p := g.senders.Load(); p != nil {
		for _, s := range (*p)[:min(len(*p), 16)] {
			prefetch.Of(s).Fetch()
		}
	}
}

// prefetchFeedback loads the publishers behind list[i] for sendFeedback, in three steps.
func prefetchFeedback(list []*Uplink, i int) {
	prefetch.Of(at(list, i+6)).Fetch()
	if in := at(list, i+4); in != nil {
		in.mu.Lock()
		prefetch.Slice(in.streams).Fetch()
		in.mu.Unlock()
	}
	if in := at(list, i+2); in != nil {
		in.mu.Lock()
		for _, s := range in.streams {
			prefetch.Of(s).Fetch()
		}
		in.mu.Unlock()
	}
}

// at returns list[i], or nil if there is none.
func at[T any](list []*T, i int) *T {
	if i < 0 || i >= len(list) {
		return nil
	}
	return list[i]
}
