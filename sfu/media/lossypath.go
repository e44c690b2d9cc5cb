package media

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
)

// This file repairs video on a path that loses packets without being full, such as poor Wi-Fi. NACKs and retransmissions get lost there, too, and a
// client repeats a NACK only after 100 ms, by which time its picture is frozen. So a packet that transport-wide feedback reports as lost is sent again
// without a NACK, and each retransmission leaves twice. Both begin with the client's first NACK for video, and count against its nackBudget.

const (
	copyDelay   = 15 * time.Millisecond // from a retransmission to its copy: longer than most bursts of losses
	maxCopies   = 64                    // that wait
	maxNumbered = 256                   // packets that are remembered by their transport-wide number: more than are sent in a round trip and a report

	// With more queue or loss the path may be full, and more packets would make that worse.
	maxFreeQueue = 30 * time.Millisecond
	maxFreeLoss  = 0.25
)

// numbered has the latest packets to a client, by their transport-wide sequence number modulo its length.
type numbered [maxNumbered]numberedPacket

type numberedPacket struct {
	ssrc                   uint32 // 0 is none
	sequenceNumber, number uint16
}

func (n *numbered) add(number uint16, header []byte) {
	n[number%maxNumbered] = numberedPacket{binary.BigEndian.Uint32(header[8:]), binary.BigEndian.Uint16(header[2:]), number}
}

// expectLosses has packets remembered from now on.
func (w *bandwidth) expectLosses() {
	if w.lossy.Swap(true) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.numbered = new(numbered)
}

// isFree reports whether the client's feedback shows that its path has room.
func (w *bandwidth) isFree() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.isFreeLocked()
}

func (w *bandwidth) isFreeLocked() bool {
	if !w.reports || !w.twcc.Load() {
		return false
	}
	s := w.estimator.Stats()
	return (s.State == bwe.Steady || s.State == bwe.Probing) && s.Queue <= maxFreeQueue && s.Loss <= maxFreeLoss
}

// takeLosses appends the packets that feedback reports as lost on a free path, each only once.
func (w *bandwidth) takeLosses(feedback []byte, lost []numberedPacket) []numberedPacket {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.numbered == nil || !w.isFreeLocked() {
		return lost
	}
	bwe.EachLoss(feedback, cap(lost), func(number uint16) {
		if p := &w.numbered[number%maxNumbered]; p.ssrc != 0 && p.number == number {
			lost, *p = append(lost, *p), numberedPacket{}
		}
	})
	return lost
}

// queueReportedLosses queues the video packets that transport-wide feedback reports as lost. It never blocks.
func (g *Downlink) queueReportedLosses(feedback []byte, now time.Duration) {
	if !g.bandwidth.lossy.Load() {
		return
	}
	var memory [maxCopies]numberedPacket
	for _, p := range g.bandwidth.takeLosses(feedback, memory[:0]) {
		if s := g.senderOf(p.ssrc, now); s != nil && s.hasVideoRTX() { // the SSRC of a lost retransmission has no sender
			s.noteLoss(false, now)
			g.nacks.add(nackedPacket{sender: s, sequenceNumber: p.sequenceNumber, askedAt: now, unasked: true})
			g.worker.schedule(g)
		}
	}
}

// hasVideoRTX reports whether a packet that is sent again in vain does no harm. Without RTX it would have its former transport-wide number.
func (s *Sender) hasVideoRTX() bool {
	b := s.bound.Load()
	return s.kind == mesh.Video && b != nil && b.RTXSSRC != 0
}

// sendCopies repeats the retransmissions that left copyDelay ago. One that has waited long for the pacer is dropped. The worker calls it.
func (g *Downlink) sendCopies(now time.Duration, buf *scratch) {
	a, due := &g.nacks, 0
	for ; due < len(a.copies) && now-a.copies[due].askedAt >= copyDelay; due++ {
		if x := a.copies[due]; g.pacer.ready() {
			g.pacer.spend(x.sender.resend(x.sequenceNumber, buf.out))
		} else if now-x.askedAt < 3*copyDelay {
			break
		}
	}
	a.copies = slices.Delete(a.copies, 0, due)
}
