package rtpstream

// maxQuietRun is how many packets in a row are Skippable at most: a second of audio.
const maxQuietRun = 50

// quietRun counts the quiet packets of an audio stream for all its subscribers at once. In a large room most microphones are quiet, and
// each of their packets would otherwise pass through the queue of every client, only to be left out there.
type quietRun struct {
	next    uint64 // ExtSeq after the newest packet
	skipped uint8  // packets in the run so far
}

// mark sets Skippable or Skipped of a packet whose Quiet is known. A run has no gaps, so that lost packets keep their numbers.
func (q *quietRun) mark(p *Packet) {
	if p.ExtSeq < q.next {
		return
	}
	if p.Quiet && p.ExtSeq == q.next && q.skipped < maxQuietRun {
		p.Skippable = true
		q.skipped++
	} else {
		p.Skipped, q.skipped = q.skipped, 0
	}
	q.next = p.ExtSeq + 1
}
