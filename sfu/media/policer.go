package media

import (
	"slices"
	"time"

	"github.com/pion/rtcp"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file holds a publisher to its ceiling. A REMB in all feedback tells it the rate, which libwebrtc takes for an upper limit of its own estimate
// (send_side_bandwidth_estimation.cc). Of a publisher that sends more, the largest encodings are blocked until they fit. Audio never is.

const (
	// overdraftStep blocks each encoding this much earlier than the next smaller one, which so has time to show that it fits.
	overdraftStep = 100 * time.Millisecond
	// An encoding is blocked for minBlocked. That doubles up to maxBlocked if it exceeds the ceiling again within maxBlocked.
	minBlocked = time.Second
	maxBlocked = 32 * time.Second

	minREMB = 30_000 // bits per second; libwebrtc's lowest rate for video
	// liftFor is how long a client is told that its ceiling has gone. It keeps the latest REMB for ever.
	liftFor = 5 * time.Second
)

// policer is guarded by the mutex of its uplink.
type policer struct {
	forwarded bucket
	blocked   rtpstream.EncodingSet // of all videos; an encoding and those above it

	since      time.Duration               // start of the counts
	audioBytes int                         // that arrived
	videoBytes [rtpstream.MaxEncodings]int // that arrived, also if blocked
	audioRate  int64                       // bits per second before since

	blockedAt, unblockedAt, blockedFor time.Duration
	rembUntil                          time.Duration
}

// police counts a packet before it is written to its stream, and blocks that if the bucket is empty.
func (in *Uplink) police(p *rtpstream.Packet, stream *rtpstream.Stream, now time.Duration) {
	rate := in.down.ceiling.publisher.Load()
	if rate == 0 {
		return
	}
	x, bytes, e := &in.policer, len(p.Raw())+srtp.MaxTagBytes, stream.Encoding
	if stream.Source().Info.Audio {
		x.audioBytes += bytes
	} else {
		x.videoBytes[e] += bytes
		if !x.blocked.Has(e) && x.forwarded.overdraft(now) > maxOverdraft-time.Duration(e)*overdraftStep {
			x.block(e, now)
			in.applyBlocks()
		}
		if x.blocked.Has(e) {
			in.forwarder.metrics.drops[dropCeiling].Inc()
			return
		}
	}
	x.forwarded.charge(uint64(bytes), rate, now)
}

func (x *policer) block(from uint8, now time.Duration) {
	switch {
	case x.unblockedAt == 0 || now-x.unblockedAt > maxBlocked:
		x.blockedFor = minBlocked
	case x.unblockedAt > x.blockedAt:
		x.blockedFor = min(2*x.blockedFor, maxBlocked)
	}
	x.blocked, x.blockedAt = rtpstream.AllEncodings&^(1<<from-1), now
}

// review ends a count, and unblocks the smallest blocked encoding if that would have fitted. It reports whether blocked has changed.
func (x *policer) review(rate int64, now time.Duration) bool {
	was, ms := x.blocked, max((now-x.since).Milliseconds(), 1)
	bytes := x.audioBytes
	for e := range uint8(rtpstream.MaxEncodings) {
		if bytes += x.videoBytes[e]; x.blocked.Has(e) {
			if now-x.blockedAt >= x.blockedFor && x.forwarded.overdraft(now) < overdraftStep && int64(bytes)*8000 <= rate*ms {
				x.blocked, x.unblockedAt = x.blocked&^(1<<e), now
			}
			break
		}
	}
	if rate == 0 {
		x.blocked = 0
	}
	x.audioRate = int64(x.audioBytes) * 8000 / ms
	x.since, x.audioBytes, x.videoBytes = now, 0, [rtpstream.MaxEncodings]int{}
	return x.blocked != was
}

// reviewCeiling is called once a second.
func (in *Uplink) reviewCeiling(now time.Duration) {
	if in.policer.review(in.down.ceiling.publisher.Load(), now) {
		in.applyBlocks()
	}
}

func (in *Uplink) applyBlocks() {
	for _, r := range in.receivers {
		r.block(in.policer.blocked)
	}
}

func (r *Receiver) block(set rtpstream.EncodingSet) {
	if r.Source.Kind != mesh.Video {
		return
	}
	if r.Media.SetBlocked(set); set.Has(0) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.pictures.rest(r.in.forwarder.Now())
	}
}

// appendREMB appends the message that tells the client its ceiling, if it has one or has just had one. The rate falls to half as the bucket
// empties, so that a client which obeys it is not blocked for a large keyframe.
func (in *Uplink) appendREMB(out []rtcp.Packet, now time.Duration) []rtcp.Packet {
	x, rate := &in.policer, in.down.ceiling.publisher.Load()
	switch {
	case rate > 0:
		x.rembUntil = now + liftFor
		rate = rate*ceilingUse/100 - x.audioRate
		rate = max(rate-rate*int64(min(x.forwarded.overdraft(now), maxOverdraft)/time.Millisecond)/(2*maxOverdraft.Milliseconds()), minREMB)
	case now < x.rembUntil:
		rate = mesh.MaxCeiling * 1000
	default:
		return out
	}
	remb := &rtcp.ReceiverEstimatedMaximumBitrate{SenderSSRC: in.feedback.ssrc, Bitrate: float32(rate)}
	for _, s := range in.streams {
		if s.receiver != nil && !s.repair && s.receiver.Source.Kind == mesh.Video {
			remb.SSRCs = append(remb.SSRCs, s.ssrc)
		}
	}
	return append(out, remb)
}

// OverCeiling reports whether video that the client publishes is blocked.
func (g *Downlink) OverCeiling() bool {
	list := g.receivers.Load()
	return list != nil && slices.ContainsFunc(*list, func(r *Receiver) bool { return r.Media.Blocked().Has(uint8(r.Media.Info.Encodings - 1)) })
}
