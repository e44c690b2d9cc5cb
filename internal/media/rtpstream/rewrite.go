package rtpstream

import (
	"encoding/binary"
	"time"
)

// RewriterConfig describes the outgoing stream of a Rewriter.
type RewriterConfig struct {
	Audio     bool   // a stream can start at any packet; video starts and switches at keyframes only
	VP8       bool   // rewrite VP8 picture IDs, TL0PICIDX and KEYIDX (RFC 7741)
	ClockRate uint32 // Hz

	// Dependencies is the ID of the dependency descriptor extension, or 0. Its frame numbers must stay continuous across switches
	// (AV1): a decoder ignores a keyframe with a lower number than the previous one.
	Dependencies uint8

	History int // number of packets that can be retransmitted

	FirstSequenceNumber uint16 // of the first packet sent; random by RFC 3550 §5.1
	FirstTimestamp      uint32 // of the first packet sent; random by RFC 3550 §5.1
}

// NoEncoding as a target stops sending.
const NoEncoding = -1

// Rewriter maps the packets of a source's encodings to one continuous outgoing stream, so that the receiver sees a single encoder.
//
//	encoding q  …41 42 43│44 45      in
//	encoding f      70 71│72K 73 75  in, 72 starts a keyframe, 74 was lost on the way here
//	out         … 9 10 11│12K 13 15  the loss stays a gap, so that the receiver asks for it
//
// Sequence numbers stay contiguous across switches and across packets left out on purpose. Timestamps continue by the publisher's
// clock, or by arrival times if that is unknown. VP8 counters continue without a jump, always in the 15-bit form. A switch happens
// only at a keyframe of the target encoding.
//
// Rewriter is pure: it has no clock and no lock. It must not be used concurrently, nor copied after Init.
type Rewriter struct {
	cfg     RewriterConfig
	target  int // encoding to send, or NoEncoding
	current int // encoding being sent, NoEncoding before the first keyframe

	started   bool
	moved     bool   // the next packet comes another way; see rewritemove.go
	highestIn uint64 // ExtSeq of the newest packet of the current encoding
	last      sent   // newest packet sent, of any encoding
	replay    replay
	leaves    time.Duration // see Leaves
	forgotten uint64        // extended sequence number of the first packet that can be retransmitted; see Restart

	head        run   // the newest run; it is here and not in runs, so that packets do not touch that memory
	runs        []run // ring of the others, see push
	newest      int   // index of the place in runs that is kept for head
	numRuns     int   // number of runs
	currentRuns int   // number of runs that began with the current encoding or later
	initialRuns [fewRuns]run
}

// mapping holds the offsets added to the counters of an incoming packet. All of them wrap.
type mapping struct {
	seq      uint64
	ts       uint32
	pid      uint16 // picture ID, or frame number of dependency descriptors
	tl0, key uint8
	encoding uint8
	replayed bool // the packet belongs to a replay, which has its own timestamps
}

// sent is the state of the outgoing stream after its newest packet.
type sent struct {
	stream   *Stream
	extSeq   uint64
	ts       uint32
	tsOffset uint32 // timestamp offset without the delay of a replay
	late     uint32 // part of ts that accounts for waiting behind a replay
	captured uint32 // timestamp before rewriting
	lead     uint32 // by how much the highest timestamp sent exceeds ts, which is that of a B-frame
	arrival  time.Duration
	pid      uint16
	tl0, key uint8
	seenPID  uint16 // incoming picture ID of the newest frame sent or left out
}

// highest returns the timestamp of the picture that is shown last.
func (s *sent) highest() uint32 { return s.ts + s.lead }

// Init initializes a rewriter, which sends nothing until SetTarget. A config without History is a programming error and panics.
func (r *Rewriter) Init(cfg RewriterConfig) {
	if cfg.History <= 0 {
		panic("rtpstream: rewriter without history")
	}
	*r = Rewriter{cfg: cfg, target: NoEncoding, current: NoEncoding}
	r.runs = r.initialRuns[:]
}

// NewRewriter returns an initialized rewriter.
func NewRewriter(cfg RewriterConfig) *Rewriter {
	r := new(Rewriter)
	r.Init(cfg)
	return r
}

// Follow makes r, which has sent nothing yet, continue the outgoing stream of old, which sends nothing any more. The sources need not have
// anything in common.
func (r *Rewriter) Follow(old *Rewriter) {
	r.started, r.last = old.started, old.last
	r.last.stream, r.forgotten = nil, r.last.extSeq+1
	r.cfg.FirstSequenceNumber, r.cfg.FirstTimestamp = old.cfg.FirstSequenceNumber, old.cfg.FirstTimestamp
}

// SetTarget selects the encoding to send. The switch happens at its next keyframe; until then the current encoding continues.
// NoEncoding stops at once.
func (r *Rewriter) SetTarget(encoding int) {
	r.target = encoding
	if encoding == NoEncoding {
		r.current = NoEncoding
	}
}

// Restart stops sending until SetTarget, because the packets will come from another source, with numbers of their own. The outgoing
// stream continues as after a switch. Packets sent before can no longer be retransmitted.
func (r *Rewriter) Restart() {
	r.SetTarget(NoEncoding)
	r.forgotten, r.currentRuns, r.moved = r.last.extSeq+1, 0, r.started
}

// Target returns the selected encoding, or NoEncoding.
func (r *Rewriter) Target() int { return r.target }

// Current returns the encoding being sent, or NoEncoding before the first keyframe and while stopped.
func (r *Rewriter) Current() int { return r.current }

// TimestampOffset returns the offset added to the timestamps of the current encoding. It is undefined before the first packet.
func (r *Rewriter) TimestampOffset() uint32 { return r.last.tsOffset }

// Continues reports whether p belongs to the picture sent last.
func (r *Rewriter) Continues(p *Packet) bool {
	return r.started && r.last.stream == p.Stream && r.last.captured == p.Timestamp
}

// Rewrite maps p. It returns false if p must not be sent, because it belongs to another encoding or precedes the switch.
func (r *Rewriter) Rewrite(p *Packet) (Rewritten, bool) {
	encoding := int(p.Stream.Encoding)
	if r.target == NoEncoding {
		return Rewritten{}, false
	}
	if encoding == r.target && encoding != r.current && (p.Keyframe || r.cfg.Audio) && !r.repeats(p) {
		return r.switchTo(p), true
	}
	if encoding != r.current {
		return Rewritten{}, false
	}
	if p.ExtSeq <= r.highestIn {
		if p.ExtSeq <= r.replay.until {
			return Rewritten{}, false // it was part of the replay
		}
		return r.late(p)
	}
	return r.advance(p), true
}

// Skip leaves p out on purpose: the receiver sees no gap in sequence numbers or picture IDs. A late packet leaves a gap, because
// its successors are already numbered.
func (r *Rewriter) Skip(p *Packet) {
	if int(p.Stream.Encoding) != r.current || p.ExtSeq <= r.highestIn {
		return
	}
	r.closeGap(p)
	m := r.head.m
	m.seq--
	if r.cfg.VP8 && p.vp8.has&hasPictureID != 0 {
		if p.vp8.pid != r.last.seenPID {
			m.pid--
		}
		r.last.seenPID = p.vp8.pid
	}
	r.highestIn = p.ExtSeq
	r.push(run{from: p.ExtSeq + 1, m: m})
}

// closeGap closes the gap left by packets before p that were left out on purpose, upstream or as Skippable.
func (r *Rewriter) closeGap(p *Packet) {
	if r.head.m.replayed && p.ExtSeq > r.replay.until {
		r.endReplay()
	}
	if n := min(uint64(p.Skipped), p.ExtSeq-r.highestIn-1); n > 0 { // they followed the previous packet directly
		m := r.head.m
		m.seq -= n
		r.highestIn += n
		r.push(run{from: r.highestIn + 1, m: m})
	}
	missing := p.ExtSeq - r.highestIn - 1
	n := min(uint64(p.Withheld), missing)
	if n == 0 {
		return
	}
	m := r.head.m
	m.seq -= n                     // packets lost before them keep their numbers
	if r.cfg.VP8 && n == missing { // with losses as well, the number of frames left out is unknown
		if p.vp8.has&hasPictureID != 0 && p.vp8.pid != r.last.seenPID {
			m.pid -= (p.vp8.pid - r.last.seenPID - 1) & pictureIDMask
		}
	}
	r.highestIn = p.ExtSeq - 1
	r.push(run{from: p.ExtSeq, m: m})
}

// frameNumber returns the frame number in the packet's dependency descriptor, if frame numbers are rewritten.
func (r *Rewriter) frameNumber(p *Packet) (number uint16, ok bool) {
	if r.cfg.Dependencies == 0 {
		return 0, false
	}
	raw := p.Extension(r.cfg.Dependencies)
	if len(raw) < 3 {
		return 0, false
	}
	return binary.BigEndian.Uint16(raw[1:]), true
}

// switchTo starts sending the encoding of p.
func (r *Rewriter) switchTo(p *Packet) Rewritten {
	ts := r.startTimestamp(p.Arrival)
	if r.started {
		ts = r.continueTimestamp(p)
	}
	r.begin(p, ts)
	return r.advance(p)
}

// begin makes p the next packet to send, with timestamp ts.
func (r *Rewriter) begin(p *Packet, ts uint32) {
	m := mapping{encoding: p.Stream.Encoding}
	m.seq = r.nextNumber() - p.ExtSeq
	m.ts = ts - p.Timestamp
	if r.cfg.VP8 {
		r.last.seenPID = p.vp8.pid
		if r.started {
			m.pid = (r.last.pid + 1 - p.vp8.pid) & pictureIDMask
			m.tl0 = r.last.tl0 + 1 - p.vp8.tl0
			m.key = (r.last.key + 1 - p.vp8.key) & keyIndexMask
		}
	}
	if number, ok := r.frameNumber(p); ok && r.started {
		m.pid = r.last.pid + 1 - number
	}
	r.current = int(p.Stream.Encoding)
	r.currentRuns, r.moved = 0, false
	r.push(run{from: p.ExtSeq, m: m})
	r.highestIn = p.ExtSeq - 1
	r.last.tsOffset, r.last.late = m.ts, 0
	r.replay = replay{}
}

// maxStallSeconds is how far a sender report may differ from the arrival times. If a stall of the publisher's path went into the timestamps,
// a browser would hold back later frames for as long (libwebrtc, timestamp_extrapolator.cc).
const maxStallSeconds = 10

// continueTimestamp returns the outgoing timestamp of p as the first packet of another encoding.
func (r *Rewriter) continueTimestamp(p *Packet) uint32 {
	rate := int64(r.cfg.ClockRate)
	elapsed := int64(p.Arrival-r.last.arrival) / 1000 * rate / 1_000_000
	byArrival := r.last.ts - r.last.late + uint32(max(elapsed, 0))
	ts := byArrival
	var previous *SenderClock
	if r.last.stream != nil { // otherwise another source was sent, whose clock has nothing to do with this one's
		previous = r.last.stream.Clock()
	}
	if current := p.Stream.Clock(); previous != nil && current != nil {
		// Convert p's timestamp to the publisher's wall clock, then to the RTP clock of the old encoding (RFC 3550 §6.4.1).
		sinceReport := int64(int32(p.Timestamp - current.RTPTimestamp))
		between := ntpUnits(current.NTP, previous.NTP, rate)
		byClock := previous.RTPTimestamp + uint32(between+sinceReport) + r.last.tsOffset
		if r.within(maxStallSeconds, byClock, byArrival) {
			ts = byClock
		}
	}
	if same := p.Timestamp + r.last.tsOffset; r.moved && r.within(1, same, byArrival) {
		ts = same
	}
	if int32(ts-r.last.highest()) <= 0 {
		ts = r.last.highest() + 1 // a new frame needs a new timestamp
	}
	return ts
}

// ntpUnits returns a − b, both 64-bit NTP timestamps, in units of a clock of rate Hz.
func ntpUnits(a, b uint64, rate int64) int64 {
	d := int64(a - b) // 32.32 fixed point; wraps like the timestamps do
	return (d>>32)*rate + int64(uint64(uint32(d))*uint64(rate)>>32)
}

// advance sends the newest packet of the current encoding.
func (r *Rewriter) advance(p *Packet) Rewritten {
	r.closeGap(p)
	if r.replay.behind {
		r.delay(p)
	}
	r.highestIn = p.ExtSeq
	w := r.mapped(p, &r.head.m)
	if r.last.lead = r.last.highest() - w.Timestamp; !r.started || r.last.lead > maxReorderSeconds*r.cfg.ClockRate {
		r.last.lead = 0
	}
	r.started = true
	r.last.stream, r.last.arrival = p.Stream, p.Arrival
	if r.head.m.replayed { // its timestamp is about that of the newest replayed packet
		r.last.arrival = r.replay.lastArrival
	}
	r.last.extSeq, r.last.ts, r.last.captured = w.ExtSeq, w.Timestamp, p.Timestamp
	if r.cfg.VP8 {
		r.note(p, w.m)
	}
	if number, ok := r.frameNumber(p); ok {
		r.last.pid = number + w.m.pid
	}
	if r.replay.frames != nil && w.ExtSeq >= r.replay.releaseAt {
		r.replay.frames = nil
	}
	return w
}

// note stores the VP8 counters that were sent.
func (r *Rewriter) note(p *Packet, m payloadOffsets) {
	if p.vp8.has&hasPictureID != 0 {
		r.last.seenPID = p.vp8.pid
		r.last.pid = (p.vp8.pid + m.pid) & pictureIDMask
	}
	if p.vp8.has&hasTL0 != 0 {
		r.last.tl0 = p.vp8.tl0 + m.tl0
	}
	if p.vp8.has&hasKeyIndex != 0 {
		r.last.key = (p.vp8.key + m.key) & keyIndexMask
	}
}

func (r *Rewriter) mapped(p *Packet, m *mapping) Rewritten {
	ts := m.ts
	if m.replayed {
		ts = r.replay.offsetOf(p.ExtSeq)
	}
	return Rewritten{ExtSeq: p.ExtSeq + m.seq, Timestamp: p.Timestamp + ts, m: payloadOffsets{m.pid, m.tl0, m.key}, vp8: r.cfg.VP8}
}
