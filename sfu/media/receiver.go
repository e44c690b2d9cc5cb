package media

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/sdp/v3"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// Receiver receives one source from a client, whose packets the uplink delivers, and sends keyframe requests to the
// client. It is the source's rtpstream.Feedback.
type Receiver struct {
	Source       mesh.Source
	Media        *rtpstream.Source
	rids         []string // by encoding; guarded by the uplink's mutex
	ranking      *ranking // nil if the order of the encodings is known
	levelID      uint8    // header extension of the audio level, 0 if not negotiated
	allocationID uint8    // header extension of the video layers allocation; 0 if not negotiated, and with a single encoding

	in *Uplink

	ssrc             [rtpstream.MaxEncodings]atomic.Uint32 // by encoding; 0 until its first packet
	lastPictureAt    [rtpstream.MaxEncodings]atomic.Int64  // by encoding, when the latest packet of a picture arrived; 0 is never
	nackResponseTime atomic.Int64                          // smoothed time from a NACK to the retransmission; 0 is unknown

	mu        sync.Mutex
	gates     rtpstream.KeyframeGates // guarded by mu
	encodings layers.Published        // guarded by mu
	measured  []mesh.Encoding         // guarded by mu
	demanded  rtpstream.EncodingSet   // guarded by mu; the client is told to send these
	pictures  pictures                // guarded by mu; of all encodings
	closed    bool                    // guarded by mu
}

// NewReceiver begins to receive a source, which has the MID of its m-line. rids are those of its encodings, from the lowest
// to the highest, and offered the same in the client's order; both are empty with a single encoding.
func (in *Uplink) NewReceiver(src mesh.Source, rids, offered []string) *Receiver {
	return in.newReceiver(src, rids, offered, nil)
}

func (in *Uplink) newReceiver(src mesh.Source, rids, offered []string, ranks *ranking) *Receiver {
	r := &Receiver{Source: src, rids: rids, ranking: ranks, in: in, levelID: ExtensionID(src.Extensions, sdp.AudioLevelURI)}
	if len(rids) > 1 {
		r.allocationID, r.encodings = ExtensionID(src.Extensions, rtpstream.AllocationURI), layers.NewPublished(rids, offered)
	}
	r.gates = rtpstream.KeyframeGates{JoinGap: in.forwarder.cfg.KeyframeJoinInterval, RepairGap: in.forwarder.cfg.KeyframeInterval}
	r.Media = rtpstream.NewSource(rtpstream.SourceInfo{
		ID: string(src.ID), Audio: src.Kind == mesh.Audio, MIMEType: src.MIMEType, ClockRate: src.ClockRate,
		Encodings: max(len(rids), 1), DependencyDescriptor: ExtensionID(src.Extensions, rtpstream.DependencyDescriptorURI),
		RED: src.RED,
	}, r)
	r.demanded = 1<<r.Media.Info.Encodings - 1 // A client sends all until it is told otherwise.
	in.down.addReceiver(r)
	in.add(r)
	return r
}

// RequestKeyframe records that a subscriber needs a keyframe. The downlink's worker sends the request to the client.
func (r *Receiver) RequestKeyframe(encoding uint8, why rtpstream.KeyframeReason) {
	if encoding >= rtpstream.MaxEncodings || r.Source.Kind != mesh.Video {
		return
	}
	r.in.forwarder.metrics.keyframesRequested.Inc()
	r.mu.Lock()
	collapsed := r.gates.Request(encoding, why, r.in.forwarder.Now())
	r.mu.Unlock()
	if collapsed {
		r.in.forwarder.metrics.keyframesThrottled.Inc()
	}
	r.in.down.wake()
}

// PathChanged repeats the keyframe requests that are in flight, because the client has another address now.
func (in *Uplink) PathChanged() {
	in.mu.Lock()
	for _, r := range in.receivers {
		r.mu.Lock()
		r.gates.Lost()
		r.mu.Unlock()
	}
	in.mu.Unlock()
	in.down.wake()
}

// DemandChanged implements rtpstream.Feedback.
func (r *Receiver) DemandChanged() { r.in.down.notifyEndpoint() }

// NoteDemand records which encodings the publisher is told to send.
func (r *Receiver) NoteDemand(d rtpstream.Demand) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.in.forwarder.Now()
	r.encodings.Request(d.Encodings, now)
	if r.demanded = d.Encodings; r.demanded == 0 {
		r.pictures.rest(now)
	}
}

// updateAvailable updates which encodings of the source are available.
func (r *Receiver) updateAvailable(now time.Duration) {
	r.mu.Lock()
	set := r.encodings.Available(func(e uint8) time.Duration { return r.Media.Stream(e).Stats().LastPacket }, now)
	r.mu.Unlock()
	r.Media.SetAvailable(set)
}

// tick sends the keyframe requests that are due, and reports whether others are pending. The downlink's worker calls it.
func (r *Receiver) tick(now time.Duration, buf *scratch) (soon bool) {
	if r.allocationID != 0 {
		r.updateAvailable(now)
	}
	out := r.in.out.Load()
	if out == nil {
		return true // the connection is about to be up
	}
	ask, soon := r.due(now)
	var packets []rtcp.Packet
	for i := range uint8(rtpstream.MaxEncodings) {
		if ask.Has(i) {
			packets = append(packets, &rtcp.PictureLossIndication{SenderSSRC: r.in.feedback.ssrc, MediaSSRC: r.ssrc[i].Load()})
		}
	}
	if packets != nil {
		buf.out.open(out)
		buf.out.addRTCP(packets)
		r.in.forwarder.metrics.keyframesSent.Add(float64(len(packets)))
	}
	return soon
}

// due returns the encodings for which a keyframe request is due, and whether any are pending.
func (r *Receiver) due(now time.Duration) (ask rtpstream.EncodingSet, soon bool) {
	var began rtpstream.EncodingSet
	for i := range uint8(rtpstream.MaxEncodings) {
		if r.lastPictureAt[i].Load() != 0 { // an encoder that has not started ignores requests, and begins with a keyframe
			began = began.With(i)
		}
	}
	began &= r.Media.Available() // a request for an unavailable encoding would cause keyframes of all others
	if began &^= r.Media.Blocked(); r.Media.Muted() {
		began = 0 // the packets would not be forwarded
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.gates.Due(now, began), r.gates.Pending()
}

// encoderPause is the silence after which an encoding counts as restarted.
const encoderPause = 300 * time.Millisecond

// notePicture records a video packet, before it is written to its stream.
func (r *Receiver) notePicture(p *rtpstream.Packet, stream *rtpstream.Stream, now time.Duration) {
	latest := time.Duration(r.lastPictureAt[stream.Encoding].Load())
	r.lastPictureAt[stream.Encoding].Store(int64(now))
	if p.Marker && stream.Fresh(p) {
		r.countPicture(now)
	}
	switch {
	case p.Keyframe:
		if !stream.Fresh(p) { // clients send old packets again as bandwidth probes
			return
		}
		r.mu.Lock()
		r.gates.Arrived(stream.Encoding)
		r.mu.Unlock()
	case latest == 0 || now-latest > encoderPause:
		r.mu.Lock()
		wanted := r.gates.Began(stream.Encoding, latest)
		r.mu.Unlock()
		if wanted {
			r.in.down.wake()
		}
	}
}

// SSRCs returns those of the encodings; 0 for one that has not begun.
func (r *Receiver) SSRCs() (all [rtpstream.MaxEncodings]uint32) {
	for i := range all {
		all[i] = r.ssrc[i].Load()
	}
	return all
}

// claimSSRC binds an encoding to an SSRC. It returns false if the encoding has another one: a stream has a single
// writer.
func (r *Receiver) claimSSRC(encoding int, ssrc uint32) bool {
	if ssrc != 0 && r.ssrc[encoding].CompareAndSwap(0, ssrc) {
		r.in.down.notifyEndpoint()
	}
	return ssrc != 0 && r.ssrc[encoding].Load() == ssrc
}

// Close ends the source. It is idempotent.
func (r *Receiver) Close() {
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return
	}
	r.closed = true
	r.mu.Unlock()
	r.in.down.removeReceiver(r)
	r.in.remove(r)
	r.Media.Close()
}

// take writes a packet to its stream. For each stream, one goroutine at a time may call it.
func (r *Receiver) take(p *rtpstream.Packet, stream *rtpstream.Stream, now time.Duration) {
	if r.awaitsRank(stream.Encoding) {
		r.hold(p, stream.Encoding, now)
		return
	}
	p.Arrival = now
	r.in.forwarder.metrics.in(r.Source.Kind).count(len(p.Raw()))
	if r.Source.Kind == mesh.Video {
		stream.Describe(p)
		if len(p.Payload()) > 0 {
			r.notePicture(p, stream, now)
		}
	} else if r.levelID != 0 {
		p.SetAudioLevel(p.Extension(r.levelID))
	}
	r.in.police(p, stream, now)
	stream.Write(p)
	if r.Source.Kind == mesh.Video && stream.Watch(p, true) && stream.Broken(now, r.repairTime()) {
		r.RequestKeyframe(stream.Encoding, rtpstream.KeyframeForRepair) // subscribers would notice only seconds later
	}
	if r.allocationID == 0 {
		return
	}
	if word := p.Extension(r.allocationID); len(word) > 0 {
		r.mu.Lock()
		news := r.encodings.TakeReport(stream.Encoding, p.ExtSeq, word, now)
		r.mu.Unlock()
		if news {
			r.in.down.wake()
		}
	}
}

// Time for a retransmission: twice the response time, as the first response may be lost, plus the delay of the NACK.
const (
	repairUnknown = 250 * time.Millisecond // before the first response
	nackLatency   = 50 * time.Millisecond
	maxRepairTime = 500 * time.Millisecond
)

// noteNACKResponse records the time from a NACK to the retransmission.
func (r *Receiver) noteNACKResponse(took time.Duration) {
	if was := time.Duration(r.nackResponseTime.Load()); was != 0 {
		took = was + (took-was)/8
	}
	r.nackResponseTime.Store(int64(took))
}

// repairTime returns how long a missing packet may take to arrive.
func (r *Receiver) repairTime() time.Duration {
	if answer := time.Duration(r.nackResponseTime.Load()); answer != 0 {
		return min(2*answer+nackLatency, maxRepairTime)
	}
	return repairUnknown
}
