package cascade

import (
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/rate"
	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// silenceReported is how long the sending side is told that nothing arrives.
const silenceReported = time.Second

// reporter tells the peer what has arrived. While the peer itself sends no reports, it has round trips measured in
// their place. Ticker only.
type reporter struct {
	sentAt   time.Duration // latest report to the peer
	packets  uint32        // … and its Packets
	silentAt time.Duration // latest call of reportsSilence

	sampledAt time.Duration // latest sample made from a round trip
	newest    uint32        // highest link sequence number then
	probes    int           // rotates the lane that is probed
}

// sampleRoundTrips makes samples from round trips while the peer sends no reports, as often as reports would arrive. It returns
// when to run again.
func (r *reporter) sampleRoundTrips(l *link, lanes []*sender.Lane, now time.Duration) time.Duration {
	highest := l.tx.Highest()
	if !l.tx.Unreported(l.roundTrip(), now) || highest == r.newest && now-r.sampledAt < 4*rate.ReportEvery {
		return never // the next round looks again
	}
	if now < r.sampledAt+rate.ReportEvery {
		return r.sampledAt + rate.ReportEvery
	}
	r.sampledAt, r.newest = now, highest
	if l.tx.SampleFromRTT(time.Duration(l.lowestRTT.Swap(0)), now) {
		l.replan.Store(true)
	}
	if len(lanes) > 0 {
		r.probes++
		l.probe(lanes[r.probes%len(lanes)])
	}
	return now + rate.ReportEvery
}

// report tells the peer what has arrived since the last report, if anything has. It returns when the next report may be
// due.
func (r *reporter) report(l *link, now time.Duration) time.Duration {
	if l.features.Load()&uint32(cascadepb.Feature_FEATURE_RATE) == 0 {
		return never
	}
	if now < r.sentAt+rate.ReportEvery {
		return r.sentAt + rate.ReportEvery
	}
	news, ok := l.rx.Report(l.bytesIn.Load(), now)
	if !ok || news.Packets == r.packets && !r.reportsSilence(news, now) {
		if now-r.sentAt < 4*rate.ReportEvery {
			return now + rate.ReportEvery
		}
		return never // the next round looks again
	}
	var buf [wire.MaxControlFrame]byte
	if l.tx.Control(nil, wire.AppendReport(buf[:0], news), now) {
		r.sentAt, r.packets = now, news.Packets
	}
	return now + rate.ReportEvery
}

// reportsSilence reports whether to tell the peer that nothing arrives. If this node itself was stopped for a moment,
// packets may still wait to be read.
func (r *reporter) reportsSilence(news wire.Report, now time.Duration) bool {
	looked, age := r.silentAt, time.Duration(news.Age)*time.Microsecond
	r.silentAt = now
	return now-looked <= 2*rate.ReportEvery && age >= rate.ReportEvery && age < silenceReported
}

// reported handles a rate report of the peer.
func (l *link) reported(r wire.Report, now time.Duration) {
	if back := time.Duration(l.returnedAt.Swap(0)); back != 0 {
		l.pathReturned(r, back, now)
	}
	less, sense := l.tx.AddReport(r, l.roundTrip(), now)
	if !sense {
		l.countInvalid(stats.DropBadReport)
	}
	if less {
		l.replan.Store(true)
		l.tx.Wake()
	}
}
