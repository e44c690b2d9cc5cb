package rtpstream

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/congestion"
)

// latenessDrift is the inverse of the rate at which lateness is forgiven, because clocks drift and publishers pause theirs.
const latenessDrift = 50

// maxPacketGap is the time between two packets of Opus with DTX. A longer gap is a stall, whose lateness is not forgiven.
const maxPacketGap = 400 * time.Millisecond

// lateness follows how far the packets of an audio stream are behind their timestamps.
type lateness struct {
	timestamp   uint64 // of the newest packet
	arrival, by time.Duration
	catchUps    congestion.CatchUps
}

// mark sets p.CatchUps.
func (l *lateness) mark(p *Packet, clockRate uint32) {
	if p.ExtTimestamp > l.timestamp && clockRate > 0 {
		if passed := p.Arrival - l.arrival; l.timestamp != 0 {
			played := time.Duration(p.ExtTimestamp-l.timestamp) * time.Second / time.Duration(clockRate)
			l.by = max(l.by+passed-played-min(passed, played, maxPacketGap)/latenessDrift, 0)
			l.catchUps.Add(l.by, p.Arrival)
		}
		l.timestamp, l.arrival = p.ExtTimestamp, p.Arrival
	}
	p.CatchUps = l.catchUps.Count()
}
