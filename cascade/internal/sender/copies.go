package sender

import (
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Audio is sent again up to fec.MaxCopies times, each time later than a burst of losses lasts. Audio packets are short,
// and the next one follows after 20 ms, so parity over a window would recover them too late to be heard.
const (
	audioCopyGap = 15 * time.Millisecond
)

func newCopyQueues() (q [fec.MaxCopies]rtpstream.Ring[sendCopy]) {
	for i := range q {
		q[i] = rtpstream.NewRing[sendCopy](copyQueue)
	}
	return q
}

// copy schedules the copies of an audio packet.
func (r *repair) copy(it *item, now time.Duration) {
	n := r.copier.Next()
	r.slide.CountCopies(n, len(it.rtp()))
	for i := range n {
		if q := &r.copies[i]; !q.Full() {
			q.Push(sendCopy{it.seq, now + time.Duration(i+1)*audioCopyGap})
		}
	}
}
