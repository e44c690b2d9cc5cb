package layers

import "github.com/meridian-sfu/meridian/internal/media/rtpstream"

// MaxWithheld is how many packets of a stream are withheld in a row. The count in the next packet fits an octet, and
// the receiver always sees less than half a cycle of sequence numbers.
const MaxWithheld = 250

// Withheld counts the packets of a stream that are withheld from a peer on purpose. The next packet carries the count,
// so that the gap does not look like a loss and the last hop can close it. It has no lock and no clock.
//
//	comes      1 2 3 4 5 6 7 8   with 2, 3 and 5 of a temporal layer the peer does not want; 7 was lost before
//	goes on    1     4   6   8
//	it counts  0     2   1   0
type Withheld struct {
	first, last uint64 // latest finished run of withheld packets, by ExtSeq; none if last is 0
	open        bool   // the newest packet was withheld
}

// Next takes a packet that may be left out. It returns whether to send it, and how many packets before it were
// withheld. For audio, a packet lost between withheld ones counts as withheld.
func (w *Withheld) Next(p *rtpstream.Packet, out, audio bool) (before uint8, send bool) {
	first := p.ExtSeq - uint64(p.Withheld)
	if w.last != 0 && (first == w.last+1 || audio && w.open && first > w.last) {
		first = w.first
	}
	n := p.ExtSeq - first
	if out && p.ExtSeq < w.last {
		return 0, false // it arrived late
	}
	if out && n < MaxWithheld {
		w.first, w.last, w.open = first, p.ExtSeq, true
		return 0, false
	}
	if p.ExtSeq > w.last {
		w.open = false
	}
	return uint8(min(n, 255)), true
}
