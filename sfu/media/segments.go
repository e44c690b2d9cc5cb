package media

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

// This file decides which of a client's packets leave as one message (UDP GSO). A message costs the system about the same, however
// many packets it has.

// A short packet, usually audio, lets longer ones pass if that saves a message: as many bytes as leave in maxOvertake at the client's
// pace, and in any case another audio packet.
const (
	maxOvertake      = 2 * time.Millisecond
	minOvertakeBytes = 400
)

// overtakeBytes returns how many bytes may pass a short packet. w may be nil.
func (w *bandwidth) overtakeBytes() int {
	if !w.usesTWCC() {
		return minOvertakeBytes
	}
	pace := w.pace.Load()
	if pace == 0 {
		pace = unpacedRate
	}
	return max(minOvertakeBytes, int(pace*maxOvertake.Milliseconds()/8000))
}

// joinRuns moves each packet that would leave alone behind the next run, if it can end that run's message. Packets of one SSRC keep
// their order.
func (b *outBatch) joinRuns(maxBytes int) {
	for i := 0; i+1 < b.n; {
		end, _ := b.segmentRun(i)
		if end > i+1 {
			i = end
			continue
		}
		short := b.staged[i]
		end, size := b.segmentRun(i + 1)
		run := b.staged[i+1 : end]
		if short.expected.tag != 0 || run[0].expected.tag != 0 || short.size() > size || size-run[len(run)-1].size() > maxPadding ||
			len(run)*size > maxBytes || slices.ContainsFunc(run, func(s staged) bool { return s.ssrc == short.ssrc }) {
			i++
			continue
		}
		copy(b.staged[i:], run)
		b.staged[end-1] = short
		i = end
	}
}

// segmentRun returns the end of the run of packets from i on that can leave as one message, and their common size. Only
// the last packet of a message may be shorter.
func (b *outBatch) segmentRun(i int) (end, size int) {
	size = b.staged[i].size()
	if b.staged[i].expected.tag != 0 {
		return i + 1, size
	}
	least := size
	for end = i + 1; end < b.n && end-i < udpbatch.MaxSegments; end++ {
		next := &b.staged[end]
		largest := max(size, next.size())
		if next.expected.tag != 0 || largest-least > maxPadding || (end-i+1)*(largest+srtp.MaxTagBytes) > udpbatch.MaxBytes {
			break
		}
		size, least = largest, min(least, next.size())
	}
	return end, size
}
