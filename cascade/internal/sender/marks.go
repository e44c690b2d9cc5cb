package sender

import (
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/rate"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// A mark is a numbered packet without media. The peer's reports name the latest numbered packet, and padding has no
// number. So if the link has no room for any video and nobody speaks, only marks show that a queue has drained, or that
// the path carries more than before. A release that does not know marks takes them for packets of a flow that has ended.
type marks struct {
	flow   Flow
	stream *rtpstream.Stream
	pool   rtpstream.Pool
	last   time.Duration // when the latest numbered packet left, or a mark found no room
}

const (
	markEvery = rate.ReportEvery // time without numbered packets after which a mark leaves
	markBytes = 12               // an RTP header
)

func newMarks() marks {
	return marks{
		flow:   Flow{ID: wire.NoFlow},
		stream: rtpstream.NewSource(rtpstream.SourceInfo{Encodings: 1}, nil).Stream(0),
	}
}

// markDue returns when the next mark has to leave, or never. s.mu is held.
func (s *Sender) markDue() time.Duration {
	if !s.rate.on || !s.rate.ctl.Withholds() {
		return never
	}
	return s.marks.last + markEvery
}

// sendMark sends a mark if one is due. s.mu is held.
func (s *Sender) sendMark(now time.Duration) {
	if now < s.markDue() {
		return
	}
	m := &s.marks
	m.last = now
	if !s.room(now, false) {
		return
	}
	p := m.pool.Get()
	b := p.Buffer()[:markBytes]
	clear(b)
	b[0] = 2 << 6 // the version of RTP
	if p.Parse(len(b)) != nil {
		p.Release()
		return
	}
	p.Stream = m.stream
	s.send(item{pkt: p, flow: &m.flow, class: wire.ClassRest, queued: now}, s.pick(now, nil, false), now)
}
