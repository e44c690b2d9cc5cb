package media

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/node/transport"
)

// This file loads the memory of the next client while the present one is served (doc_design.go, "Memory is cold"). Nothing here
// changes what is sent.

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
		prefetch.Of(&r.Source.Kind), prefetch.Of(&r.Source.ClockRate), prefetch.Between(&r.levelID, &r.nackResponseTime))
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
	l := append(make(prefetch.List, 0, 8), prefetch.Between(&in.forwarder, &in.reports), prefetch.Of(w), w.estimatorMemory())
	in.workingSets.Set(transport.ReportsKey, in.rtcpOpener.Load().AppendWorkingSet(l))
}

func (w *bandwidth) estimatorMemory() prefetch.Region {
	w.mu.Lock()
	defer w.mu.Unlock()
	return prefetch.Of(w.estimator)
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
	return rtpstream.SinkMemory{prefetch.Of(&s.down), prefetch.Between(&g.forwarder, &g.queuedSince), g.queue.WorkingSet()}
}

// sendMemory is what sending to a client touches besides its downlink and senders.
type sendMemory struct{ writer, keys, estimator prefetch.Region }

// listSending updates the sendMemory of a client.
func (g *Downlink) listSending() {
	if p := g.senders.Load(); p != nil && len(*p) > 0 {
		if o := (*p)[0].writer.Load(); o != nil {
			g.sending = sendMemory{prefetch.Of(o), o.rtpSealer.Keys(), g.bandwidth.estimatorMemory()}
		}
	}
}

// roundAhead is how many clients ahead a round begins to load.
const roundAhead = 3

// prefetchRound loads the clients behind list[i] in three steps, each of which reads what the one before has loaded. A round begins
// with i = −roundAhead.
func prefetchRound(list []*Downlink, i int) {
	if g := at(list, i+roundAhead); g != nil {
		prefetch.Of(g).Fetch()
	}
	if g := at(list, i+2); g != nil {
		g.queue.WorkingSet().Fetch()
	}
	if g := at(list, i+1); g != nil {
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
			s.prefetchForward()
		}
	}
	prefetch.List{g.sending.writer, g.sending.keys}.Fetch()
	if g.bandwidth.usesTWCC() {
		prefetch.List{g.sending.estimator, g.bandwidth.nextRecord}.Fetch()
	}
}

// prefetchForward loads the fields that forward touches.
func (s *Sender) prefetchForward() {
	l := [...]prefetch.Region{
		prefetch.Between(&s.down, &s.media), s.rewriter.WorkingSet(), prefetch.Of(&s.choice.Seen), prefetch.Of(&s.choice.gate),
		prefetch.Between(&s.replays.newer, &s.pictureEnd), prefetch.Of(&s.report), prefetch.Between(&s.total.Packets, &s.sentAt),
	}
	prefetch.List(l[:]).Fetch()
}

// prefetchControl loads the clients behind list[i] for isDue and control, in two steps.
func prefetchControl(list []*Downlink, i int, now time.Duration) {
	if g := at(list, i+8); g != nil {
		prefetch.List{prefetch.Of(&g.bandwidth), prefetch.Of(&g.nextControl), prefetch.Of(&g.nextBandwidthTick), prefetch.Of(&g.sending)}.Fetch()
	}
	if g := at(list, i+3); g != nil && now >= g.nextBandwidthTick && g.bandwidth.needsTick() {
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
