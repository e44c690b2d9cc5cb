package cascade

import (
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
)

// A short outage, as when a router changes the path, loses what both sides send:
//
//	sender    … 7 8 9 ╳ ╳ ╳ ╳ ╳ 15 16            sends 10 to 14 again
//	                 \          \ /  ▲            /
//	                  \          X  / "9, long ago"
//	receiver           9        ╱  15 16 …      10 11 12 13 14
//
// A side that hears the other again after a silence knows that its own packets may be lost as well. The first report
// confirms it, because reports continue while nothing arrives. The lost packets are sent again at once. The peer could
// only request them half a round trip later, after the first packet behind the gap. If packets were delayed and not
// lost, they arrive before the reports of that time, and the first report is younger than the silence.

const (
	// outageReportMin is the silence that counts as an outage (loss.Outage) in a report, which is made before anything
	// arrives again: the longest pause of live media, and one lost packet.
	outageReportMin = 60 * time.Millisecond
	// outagePause follows a resend. Silences in a row come from a machine that is too busy, and more packets make it
	// busier.
	outagePause = 2500 * time.Millisecond
)

// pathReturned handles the first report after a silence. back is when the silence ended.
func (l *link) pathReturned(r wire.Report, back, now time.Duration) {
	rtt := l.roundTrip()
	if time.Duration(r.Age)*time.Microsecond < outageReportMin || rtt == 0 {
		return
	}
	if last := l.resentAt.Load(); last != 0 && now-time.Duration(last) < outagePause {
		return
	}
	l.resentAt.Store(int64(now))
	l.tx.ResendAfterOutage(r.Seq, back-rtt/2, now, rtt)
}
