package media

import (
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// This file has the state of a client's streams that goes to another node with its keys (sfu/handover). Both nodes encrypt under the same
// keys and SSRCs, so the new one begins only after the former has stopped and said where: an index that both used would repeat a nonce.

// Incoming is a stream of the client.
type Incoming struct {
	SSRC     uint32
	Index    uint64 // SRTP index of a recent packet
	MID, RID string
}

// Outgoing is a stream to the client.
type Outgoing struct {
	Source        mesh.SourceID
	SSRC, RTXSSRC uint32
	Encoding      int // that is being sent, or layers.NoEncoding
}

// Position is where a stream to the client has stopped.
type Position struct {
	rtpstream.Position
	RTXIndex        uint64
	Packets, Octets uint32 // of sender reports
}

// Release is where a node has stopped sending to a client.
type Release struct {
	Positions []Position
	RTCPIndex uint32
	UsedSSRCs []uint32
}

// Incoming returns the client's streams.
func (in *Uplink) Incoming() (all []Incoming) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, s := range in.streams {
		all = append(all, Incoming{s.ssrc, s.replayWindow.Newest(), s.mid, s.rid})
	}
	return all
}

// Continue takes the streams that the client sent to another node, before its first packet.
func (in *Uplink) Continue(streams []Incoming) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, x := range streams[:min(len(streams), maxInStreams)] {
		s := &inStream{ssrc: x.SSRC, index: x.Index, mid: x.MID, rid: x.RID, lastAt: in.forwarder.Now()}
		s.replayWindow.Continue(x.Index)
		in.streams = append(in.streams, s)
	}
}

// Outgoing returns the sender's stream. ok is false if it has none yet.
func (s *Sender) Outgoing() (o Outgoing, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := &s.sealed
	return Outgoing{s.id, x.ssrc, x.rtxSSRC, s.rewriter.Current()}, x.ssrc != 0
}

// rtcpMargin allows for reports that were being sealed when the writer stopped.
const rtcpMargin = 64

// Release ends all sending through a writer for good, and returns where it and some senders have stopped. The caller must not set another
// destination.
func (g *Downlink) Release(w *Writer, senders []*Sender) Release {
	g.serving.Lock()
	defer g.serving.Unlock()
	w.Stop()
	r := Release{RTCPIndex: w.rtcpIndex.Load() + rtcpMargin, UsedSSRCs: slices.Collect(maps.Keys(w.usedSSRCs))}
	for _, s := range senders {
		s.mu.Lock()
		r.Positions = append(r.Positions, Position{s.rewriter.Position(g.forwarder.Now()), s.rtxIndex, s.report.packets, s.report.octets})
		s.mu.Unlock()
	}
	return r
}

// Continue makes a new writer go on where another node has stopped.
func (o *Writer) Continue(r Release) {
	o.rtcpIndex.Store(r.RTCPIndex)
	for _, ssrc := range r.UsedSSRCs {
		o.claimSSRC(ssrc)
	}
}

// Prepare demands the encoding that the client gets from another node, so that it is here when that stops.
func (s *Sender) Prepare(o Outgoing) {
	s.demand.Lock()
	defer s.demand.Unlock()
	if in := s.input.Load(); o.Encoding != layers.NoEncoding && o.Encoding < in.media.Info.Encodings {
		s.demand.latest = rtpstream.Demand{}.With(uint8(o.Encoding), rtpstream.AllLayers) // #nosec G115 -- checked
		in.sub.SetDemand(s.demand.latest)
	}
}

// Continue makes s go on with a stream where another node has stopped. It takes the place of UseWriter.
func (s *Sender) Continue(w *Writer, o Outgoing, p Position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rewriter.Resume(p.Position, s.down.forwarder.Now())
	s.sealed = sealedStream{ssrc: o.SSRC, rtxSSRC: o.RTXSSRC}
	if p.ExtSeq != 0 {
		s.sealed.Continue(sealIndex(rtpstream.Rewritten{ExtSeq: p.ExtSeq}))
	}
	s.rtxIndex, s.pictureEnd = p.RTXIndex, p.ExtSeq
	s.report.packets, s.report.octets, s.report.outTimestamp = p.Packets, p.Octets, p.Timestamp
	if p.Started {
		s.announce.sent = announcements
	}
	s.writer.Store(w)
}

// catchUp queues the audio that has arrived while neither node sent. The rewriter leaves out what the former one did.
func (s *Sender) catchUp(now time.Duration) {
	s.mu.Lock()
	media, moved := s.media, s.rewriter.Moved()
	s.mu.Unlock()
	if s.kind != mesh.Audio || !moved {
		return
	}
	for _, p := range media.Stream(0).Recent(now - maxCatchUp) {
		s.WritePacket(p)
		p.Release()
	}
}
