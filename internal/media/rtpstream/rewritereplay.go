package rtpstream

import (
	"slices"
	"sort"
	"time"
)

// replay is the state of a start from past packets, see Rewriter.Replay.
type replay struct {
	until     uint64        // ExtSeq of its last packet, or 0; packets up to it are never forwarded as live ones
	frames    []replayFrame // kept until none of them can be retransmitted any more
	releaseAt uint64        // outgoing sequence number at which frames can be released

	behind      bool          // replayed packets, or live ones queued behind them, are still being sent
	lastArrival time.Duration // arrival of the newest replayed packet
	sent        int           // number of frames started so far, including skipped ones
}

// replayFrame is a replayed frame.
type replayFrame struct {
	from   uint64 // ExtSeq of its first packet
	offset uint32 // added to its timestamp
}

// offsetOf returns the offset added to the timestamp of a replayed packet.
func (x *replay) offsetOf(extSeq uint64) uint32 {
	i := sort.Search(len(x.frames), func(i int) bool { return x.frames[i].from > extSeq })
	return x.frames[max(i-1, 0)].offset
}

// Replay starts an encoding with past packets: a keyframe and everything since, as returned by Stream.Replay. The caller passes
// them to Rewrite or Skip next, in order. The receiver sees the last picture it had, if any, then the replayed frames, then live
// ones. The timestamps of replayed frames are compressed so that the newest has the timestamp it would have had if the encoding had
// been sent all along. Otherwise receivers would treat the replay as delay and buffer it.
//
//	captured   0K 33 66 … 3000 │ 3033 3066    ms
//	out         0  1  2 …   90 │  123  156    the first packets ever: replayed │ live
//
// If the bandwidth is low, replayed frames take time to send. Leaves then reports when each is sent, and its timestamp is moved by
// the same delay, until no frame has to wait any more. Browsers derive the speed of a source's clock from its first frames
// (libwebrtc, modules/video_coding/timing/timestamp_extrapolator.cc). Without this correction they take the clock for slow and hold
// back later pictures for up to two seconds. Only the first start of a stream is corrected: at a later start the correction would
// freeze the browser's picture.
//
// With B-frames the replayed frames keep their order of display, and none is moved for a delay. Those after the last but one
// P-frame keep their distances too, since live B-frames may lie between them.
//
// Replay allocates.
func (r *Rewriter) Replay(packets []*Packet) {
	first, newest := packets[0], packets[len(packets)-1]
	reorders := first.Stream.gop.hasBFrames()
	places, pivot := replayPlaces(packets, reorders)
	steps := uint32(slices.Max(places)) // number of steps between the frames that are compressed
	step := r.cfg.ClockRate / 1000
	begin := r.startTimestamp(newest.Arrival)
	end := begin + steps*step
	if r.started {
		if end = pivot + r.last.tsOffset; int(newest.Stream.Encoding) != r.current {
			end = r.continueTimestamp(newest) + pivot - newest.Timestamp
		}
		if space := int32(end - r.last.highest()); space <= int32(steps) {
			end = r.last.highest() + steps + 1
		}
		step = min(step, (end-r.last.highest()-1)/max(steps, 1))
		begin = end - steps*step
	}
	frames := make([]replayFrame, 0, len(places))
	for i, p := range packets {
		if i == 0 || p.Timestamp != packets[i-1].Timestamp {
			f := replayFrame{from: p.ExtSeq, offset: end - pivot}
			if place := places[len(frames)]; place >= 0 {
				f.offset = begin + uint32(place)*step - p.Timestamp
			}
			frames = append(frames, f)
		}
	}
	r.begin(first, begin)
	m := &r.head.m
	m.ts, m.replayed = end-pivot, true
	r.last.tsOffset = m.ts
	r.last.captured = first.Timestamp - 1 // the replay may have the picture sent last, which it does not continue
	r.replay = replay{until: newest.ExtSeq, frames: frames, releaseAt: ^uint64(0), behind: !r.started && !reorders, lastArrival: newest.Arrival}
}

// replayPlaces returns the place of each frame among those that are compressed, or −1, and the timestamp of the last of these.
func replayPlaces(packets []*Packet, reorders bool) (places []int, pivot uint32) {
	var times []uint64
	last, highest := packets[0].ExtTimestamp, packets[0].ExtTimestamp
	for i, p := range packets {
		if i == 0 || p.Timestamp != packets[i-1].Timestamp {
			places, times = append(places, len(times)), append(times, p.ExtTimestamp)
		}
		if p.ExtTimestamp > highest {
			last, highest = highest, p.ExtTimestamp
		}
	}
	if !reorders {
		return places, packets[len(packets)-1].Timestamp
	}
	shown := slices.Sorted(slices.Values(times))
	for i, t := range times {
		if places[i], _ = slices.BinarySearch(shown, t); t > last {
			places[i] = -1
		}
	}
	return places, uint32(last)
}

// Leaves sets the time at which the next rewritten packet will be sent, on the clock of arrival times. It matters during a replay
// and for live packets queued behind it.
func (r *Rewriter) Leaves(at time.Duration) { r.leaves = at }

// delay moves the timestamp of a frame that had to wait behind replayed frames. It is called before p counts as sent.
func (r *Rewriter) delay(p *Packet) {
	x := &r.replay
	if r.head.m.replayed {
		i := sort.Search(len(x.frames), func(i int) bool { return x.frames[i].from > p.ExtSeq }) - 1
		if i >= x.sent {
			x.sent = i + 1
			r.last.late = r.units(r.leaves - x.lastArrival)
			x.frames[i].offset += r.last.late
		}
		return
	}
	if p.Timestamp == r.last.captured || p.ExtSeq != r.highestIn+1 { // missing packets may belong to either of the two frames
		return
	}
	m := r.head.m
	late := r.units(r.leaves - p.Arrival)
	ahead := int32(r.last.ts - (p.Timestamp + r.last.tsOffset)) // by how much the previous timestamp is ahead of this frame's, were it on time
	if x.behind = late >= r.cfg.ClockRate/50 || ahead >= 0; !x.behind {
		late = 0
	} else if ahead >= int32(late) {
		late = uint32(ahead) + 1
	}
	r.last.late, m.ts = late, r.last.tsOffset+late
	if m != r.head.m {
		r.push(run{from: p.ExtSeq, m: m})
	}
}

// units converts a duration to timestamp units, 0 if negative.
func (r *Rewriter) units(d time.Duration) uint32 {
	return uint32(max(0, d.Microseconds()) * int64(r.cfg.ClockRate) / 1_000_000)
}

// endReplay ends a replay: later packets are live.
func (r *Rewriter) endReplay() {
	live := run{from: r.replay.until + 1, m: r.head.m}
	live.m.replayed = false
	r.push(live)
	r.replay.releaseAt = live.begins() + uint64(r.cfg.History)
}
