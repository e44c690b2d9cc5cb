package rate

import (
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// Limits for the reports of a peer. False reports only harm the peer's own link: impossible ones are refused, and the
// effect of the others is bounded by what was sent.
const (
	gateReports = 100             // reports per second, four times what a correct peer sends
	gateBurst   = 50              // reports that may arrive at once after a delay
	gateClock   = 3 * time.Second // a report is not delayed longer, or the link is down: a larger difference means that the clock has jumped
)

// Gate checks the reports of a peer. It has no clock, and is not safe for concurrent use.
type Gate struct {
	limit *ratelimit.Limiter // nil before the first report
	last  wire.Report
	at    time.Duration // arrival of last
	known bool          // a report has arrived
}

// News is what a report adds to the one before.
type News struct {
	Past           time.Duration // by the peer's clock, or by ours if that is impossible
	Bytes, Packets uint64
}

// Verdict is what a Gate says of a report.
type Verdict uint8

// Verdicts of a Gate.
const (
	Refused   Verdict = iota // impossible
	Overtaken                // older than the latest one
	Passed
)

// Silent reports whether no packet has arrived since the report before.
func (g *Gate) Silent(r wire.Report) bool { return g.known && r.Packets == g.last.Packets }

// Pass checks a report and returns what is new in it. Of an impossible report, only the time is returned.
func (g *Gate) Pass(r wire.Report, now time.Duration) (n News, v Verdict) {
	if !g.known {
		g.limit = ratelimit.New(ratelimit.Rate{PerSecond: gateReports, Burst: gateBurst})
	}
	if !g.limit.Allow(1, ratelimit.At(now)) {
		return n, Refused
	}
	if !g.known {
		g.last, g.at, g.known = r, now, true
		return n, Passed
	}
	since := now - g.at
	off := time.Duration(int32(r.Clock-g.last.Clock-uint32(since.Microseconds()))) * time.Microsecond // modulo 2³², however long ago the last report was
	bytes, packets := int32(r.Bytes-g.last.Bytes), int32(r.Packets-g.last.Packets)
	switch n.Past = since + off; {
	case off > gateClock, off < -gateClock:
		n.Past, v = since, Refused
	case n.Past <= 0:
		return News{}, Overtaken
	case bytes < 0, packets < 0:
		v = Refused
	default:
		n.Bytes, n.Packets, v = uint64(bytes), uint64(packets), Passed
	}
	g.last, g.at = r, now
	return n, v
}
