package rtpframe

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// A stream's offset approaches its target gradually, so that sound has neither holes nor overlaps.
const (
	fineError  = 10 * time.Millisecond // sender reports are about this exact
	fineRate   = 500                   // a smaller error shrinks by 1/500 of the time that passes
	coarseRate = 20                    // a larger one by 1/20
	retarget   = 200 * time.Millisecond
)

// timing maps the RTP timestamps of one stream to the local time:
//
//	time = timestamp in seconds + offset
//
// The target of the offset comes from the newest sender report and the publisher's Clock. Without a report it is the least
// transit, which is arrival − timestamp. Timestamps that leave arrival by more than maxSkew start the mapping over.
type timing struct {
	stream *rtpstream.Stream
	clock  *Clock
	rate   int64 // Hz
	stats  *Stats

	begun          bool
	zero           uint64        // the ExtTimestamp that counts as 0 seconds
	previous       time.Duration // timestamp of the previous frame
	transit        floor
	offset, target time.Duration
	targetAt       time.Duration

	newest   uint64 // ExtTimestamp of the packet that arrived last
	newestAt time.Duration
}

// note takes each packet with media as it arrives, which is before its frame is stamped.
func (t *timing) note(h held) { t.newest, t.newestAt = h.ExtTimestamp, h.at }

// stamp returns the time of a frame. Frames come in their order.
func (t *timing) stamp(timestamp uint64, arrival time.Duration) time.Duration {
	switch {
	case !t.begun:
		t.restart(timestamp, arrival)
	case t.fits(timestamp, arrival):
	case t.fits(t.newest, t.newestAt): // the network held this frame up, or its timestamp alone is wrong
		return min(max(t.seconds(timestamp)+t.offset, arrival-maxSkew), arrival)
	default:
		t.stats.Jumps++
		t.restart(timestamp, arrival)
	}
	media := t.seconds(timestamp)
	t.transit.add(arrival-media, arrival)
	if arrival-t.targetAt >= retarget {
		t.aim(timestamp, arrival)
	}
	off, passed := t.target-t.offset, max(media-t.previous, 0)
	step := max(passed/fineRate, min(passed/coarseRate, off.Abs()-fineError))
	t.offset += min(max(off, -step), step)
	t.previous = media
	return min(max(media+t.offset, arrival-maxSkew), arrival+maxSkew)
}

func (t *timing) fits(timestamp uint64, arrival time.Duration) bool {
	return (t.seconds(timestamp) + t.offset - arrival).Abs() <= maxSkew
}

func (t *timing) restart(timestamp uint64, arrival time.Duration) {
	t.begun, t.zero, t.previous = true, timestamp, 0
	t.transit.reset(arrival, arrival)
	if transit := t.newestAt - t.seconds(t.newest); arrival-transit < maxDisagreement { // the first frame is often slow
		t.transit.add(transit, arrival)
	}
	t.aim(timestamp, arrival)
	t.offset = t.target
}

// aim sets the target.
func (t *timing) aim(timestamp uint64, arrival time.Duration) {
	t.target, t.targetAt = t.transit.value(), arrival
	report := t.stream.Clock()
	if report == nil {
		return
	}
	wall := time.Duration(report.NTP>>32)*time.Second + time.Duration(report.NTP&(1<<32-1)*uint64(time.Second)>>32)
	wallAtZero := wall - t.seconds(timestamp+uint64(int32(report.RTPTimestamp-uint32(timestamp))))
	t.target = wallAtZero + t.clock.agree(t.target-wallAtZero, arrival)
}

func (t *timing) seconds(timestamp uint64) time.Duration {
	ticks := int64(timestamp - t.zero)
	return time.Duration(ticks/t.rate)*time.Second + time.Duration(ticks%t.rate*int64(time.Second)/t.rate)
}
