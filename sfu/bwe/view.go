package bwe

import "time"

// Time windows for measurements, back from the newest packet that arrived.
const (
	queueWindow    = 40 * time.Millisecond  // for the current queue
	rateWindow     = 500 * time.Millisecond // for rates and loss
	standingWindow = time.Second            // for the age of a standing queue

	carriedWindow     = 250 * time.Millisecond // for the rate that leaves a queue, which may have just changed
	minCarriedPackets = 4                      // packets needed to measure that, …
	minCarriedSpan    = 25 * time.Millisecond  // … and the least time between the first and the last
)

// prefetchedPackets is how many packets computeView loads ahead: those of rateWindow at 2.5 Mbit/s.
const prefetchedPackets = 128

// view contains measurements of the latest packets.
type view struct {
	queue    time.Duration // least queueing delay of the last few packets
	low      time.Duration // least and …
	high     time.Duration // … greatest queueing delay within rateWindow
	standing time.Duration // time during which every packet met a queue
	carried  float64       // bits per second that left the queue recently; 0 if unknown
	offered  float64       // … and that entered it
	acked    float64       // bits per second that arrived within rateWindow
	sent     float64       // … and that were sent
	known    int           // packets within rateWindow whose fate is known
	loss     float64       // share of these that was lost
	payload  float64       // share of UDP payload within rateWindow
	largest  uint16        // bytes of the largest packet within rateWindow
}

// rate returns bits per second.
func rate(bytes int64, in time.Duration) float64 {
	if in <= 0 {
		return 0
	}
	return 8 * float64(bytes) / in.Seconds()
}

// computeView measures the latest packets. A packet with a queueing delay of less than empty met no queue.
func (e *Estimator) computeView(empty time.Duration) view {
	newest := e.history.get(e.newestReceived)
	e.history.memory(e.newestReceived-min(e.newestReceived-e.history.first, prefetchedPackets), prefetchedPackets).Fetch()
	v := view{queue: 1 << 62, low: 1 << 62}
	base := e.base.delay()
	var (
		standing             = true
		first, oldest, since = newest, newest, newest
		in, out              int64 // bytes of the standing queue
		sent, acked          int64
		count, stood, gone   int
		packets              int64
		firstBytes, oldBytes int64
		gap                  time.Duration // longest time without an arrival from the queue
		gapBytes             int64         // of the packet after it
	)
	for n := e.newestReceived; ; n-- {
		p := e.history.get(n)
		age := newest.at - p.at
		if age > standingWindow || (age > rateWindow && !standing) {
			break
		}
		recent := age <= rateWindow
		if recent {
			v.largest = max(v.largest, p.bytes)
			sent += int64(p.bytes)
			packets++
			if p.fate != unknown {
				v.known++
			}
			if p.fate == lost {
				gone++
			}
		}
		latest := standing && (age <= carriedWindow || stood < minCarriedPackets)
		if latest {
			in += int64(p.bytes)
		}
		if p.fate == received {
			q := p.delay() - base
			if count < 3 || age <= queueWindow {
				v.queue = min(v.queue, q)
			}
			if count++; recent {
				v.low, v.high = min(v.low, q), max(v.high, q)
				acked += int64(p.bytes)
				oldest, oldBytes = p, int64(p.bytes)
			}
			if standing = standing && q > empty; standing {
				since = p
			}
			if latest && standing {
				if d := first.arrival() - p.arrival(); d > gap {
					gap, gapBytes = d, int64(first.bytes)
				}
				stood++
				out += int64(p.bytes)
				first, firstBytes = p, int64(p.bytes)
			}
		}
		if n == e.history.first {
			break
		}
	}
	v.payload = 1 - headBytes*float64(packets)/float64(sent)
	v.standing = newest.at - since.at
	went, came, carried := newest.at-first.at, newest.arrival()-first.arrival(), out-firstBytes
	if gap > came/2 { // packets leave a queue evenly; a gap means that the client was not scheduled
		came, carried = came-gap, carried-gapBytes
	}
	if stood >= minCarriedPackets && min(went, came) >= minCarriedSpan {
		v.carried = rate(carried, came)
		v.offered = rate(in-firstBytes, went)
	}
	v.acked = rate(acked-oldBytes, newest.arrival()-oldest.arrival())
	v.sent = rate(sent-oldBytes, newest.at-oldest.at)
	if v.known > 0 {
		v.loss = float64(gone) / float64(v.known)
	}
	return v
}
