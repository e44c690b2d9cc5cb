package bwe

import "time"

// Clients without transport-wide feedback report the bandwidth as REMB. They derive it from the video they receive: at most 1.5 times its
// rate (libwebrtc, AimdRateControl), and nothing without video. So the REMB of a client that receives little could never rise. While the
// client wants more than its REMB, padding fills the difference between the media and the REMB.
const (
	rembPadFor     = 1500 * time.Millisecond // clients send a REMB every second
	minREMBPadding = 5000                    // bits per second
	rembMinGain    = 1.03                    // growth of the REMB after which more padding is sent at once
	rembFirstWait  = 2 * time.Second         // without such growth, wait this long …
	rembMaxWait    = 10 * time.Second        // … and twice as long each time, up to this
)

// remb is the latest REMB, and the state of the padding that raises it.
type remb struct {
	rate   float64       // in UDP payload; 0 for none
	at     time.Duration // when the client sent it
	told   float64       // as the client sent it
	before float64       // REMB when the latest padding began; 0 for none
	gap    time.Duration // latest wait
	next   time.Duration
}

// REMB handles a bandwidth that the client reports. Without transport-wide feedback it becomes the estimate. With such feedback it is an
// upper bound, for ten seconds after the latest report.
func (e *Estimator) REMB(b Bitrate, now time.Duration) {
	e.remb.told = float64(b)
	e.remb.rate, e.remb.at = float64(max(b, e.cfg.Floor)), now
	e.applyREMB()
}

func (e *Estimator) applyREMB() {
	if !e.hasFeedback {
		e.estimate = e.remb.rate / e.payloadShare
	}
	e.clamp()
}

// expireREMB ends the validity of an old REMB: with transport-wide feedback it is dropped, otherwise it is doubled, up
// to the wanted rate.
func (e *Estimator) expireREMB(now time.Duration) {
	switch {
	case e.remb.rate == 0 || now-e.remb.at <= rembKeep:
	case e.hasFeedback:
		e.remb.rate = 0
	case wishMargin*e.wish > e.remb.rate:
		e.remb.rate, e.remb.at = min(2*e.remb.rate, wishMargin*e.wish), now
		e.applyREMB()
	}
}

// padForREMB returns a probe that fills the rate up to the REMB, if one is due.
func (e *Estimator) padForREMB(now time.Duration) (Probe, bool) {
	f := &e.remb
	if e.remb.rate == 0 || wishMargin*e.wish <= e.remb.rate || now < f.next {
		return Probe{}, false
	}
	if f.before != 0 {
		if f.told < rembMinGain*f.before {
			f.gap = min(max(rembFirstWait, 2*f.gap), rembMaxWait)
			f.before, f.next = 0, now+f.gap
			return Probe{}, false
		}
		f.gap = 0
	}
	rate := max(f.told, minREMBPadding)
	f.before, f.next = rate, now+rembPadFor
	e.probe.id = max(e.probe.id+1, 1)
	e.stats.Probes++
	return Probe{ID: e.probe.id, Rate: Bitrate(rate), Bytes: int(rate / 8 * rembPadFor.Seconds()), Lasts: rembPadFor}, true
}
