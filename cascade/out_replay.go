package cascade

import (
	"sync"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Limits of the packets that are sent at once to a peer that starts an encoding.
const (
	replayBytes = 128 << 10  // six seconds at 170 kbit/s
	replaying   = ^uint64(0) // value of flowReplay.floor during a replay: live packets wait
)

// flowReplay is how encodings of a flow start with packets from the past.
type flowReplay struct {
	mu         sync.Mutex                            // held while an encoding starts
	resumeFrom atomic.Pointer[wire.ResumePoints]     // what the peer already has of the encodings that it starts
	floor      [rtpstream.MaxEncodings]atomic.Uint64 // newest packet sent by the replay, or replaying
}

// subscribe passes a demand to the source. The encodings in begin start with packets that are kept: those the peer has
// missed, or those since the latest keyframe. If there are none, a keyframe is requested.
func (f *outFlow) subscribe(d rtpstream.Demand, begin rtpstream.EncodingSet) {
	if begin == 0 {
		f.sub.SetDemand(d)
		return
	}
	had := f.replay.resumeFrom.Swap(nil)
	deferred := had != nil && f.link.c.deferResume(f, *had) // before the source learns of the demand
	f.replay.mu.Lock()
	for e := range uint8(rtpstream.MaxEncodings) {
		if begin.Has(e) {
			f.replay.floor[e].Store(replaying)
		}
	}
	f.sub.SetDemand(d) // live packets wait for replay.mu from now on
	var ask rtpstream.EncodingSet
	for e := range uint8(rtpstream.MaxEncodings) {
		if begin.Has(e) && !f.resume(e, had, deferred) && !f.begin(e) {
			ask = ask.With(e)
		}
	}
	f.replay.mu.Unlock()
	for e := range uint8(rtpstream.MaxEncodings) {
		switch {
		case !ask.Has(e):
		case had != nil && had[e] != 0: // its picture is frozen
			f.sub.RequestKeyframe(e, rtpstream.KeyframeForRepair)
		default:
			f.sub.RequestKeyframe(e, rtpstream.KeyframeForJoin)
		}
	}
}

// resume sends the packets of an encoding that follow those the peer has, and returns false if they are not kept. If
// deferred is set, they will come from the node that this one pulls from. replay.mu is held.
func (f *outFlow) resume(e uint8, had *wire.ResumePoints, deferred bool) bool {
	stream := f.sub.Source().Stream(e)
	if had == nil || had[e] == 0 || stream == nil {
		return false
	}
	if deferred {
		f.replay.floor[e].Store(0)
		return true
	}
	packets, ok := stream.Since(uint16(had[e]-1), replayBytes, nil)
	if !ok {
		return false
	}
	f.link.tx.Replay(&f.Flow, packets, f.link.c.now())
	for _, p := range packets {
		p.Release()
	}
	f.replay.floor[e].Store(0) // late packets may still follow
	f.link.peer.stats.Replays.Add(1)
	return true
}

// begin sends the packets of an encoding since the latest keyframe, and reports whether there were any. This also
// answers the keyframe request that comes with a demand. replay.mu is held.
func (f *outFlow) begin(e uint8) bool {
	stream := f.sub.Source().Stream(e)
	if stream == nil {
		return true
	}
	now := f.link.c.now()
	f.requests[e].joinAt.Store(int64(now))
	packets := stream.Replay(now, replayBytes, nil)
	if len(packets) == 0 {
		f.replay.floor[e].Store(0)
		return false
	}
	f.link.tx.Replay(&f.Flow, packets, now)
	f.replay.floor[e].Store(packets[len(packets)-1].ExtSeq)
	for _, p := range packets {
		p.Release()
	}
	f.link.peer.stats.Replays.Add(1)
	return true
}
