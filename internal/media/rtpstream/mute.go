package rtpstream

// SetMuted is called on the publisher's node. While a source is muted, no packet of it reaches a sink, whatever the client sends,
// and older packets are removed from the caches. After unmuting, video continues with a keyframe, which SetMuted requests. It is
// safe for concurrent use.
func (s *Source) SetMuted(muted bool) {
	if s.muted.Swap(muted) == muted {
		return
	}
	for _, st := range s.streams {
		st.setClosed(closedByMute, muted)
	}
	if muted {
		s.Forget()
		return
	}
	wanted := s.Demand().Encodings
	for e := range uint8(len(s.streams)) {
		if !s.Info.Audio && wanted.Has(e) {
			s.feedback.RequestKeyframe(e, KeyframeForUnmute)
		}
	}
}

// SetBlocked is called on the publisher's node, by one goroutine at a time. The packets of these encodings are dropped as those of a muted source,
// and all but the smallest are not available.
func (s *Source) SetBlocked(set EncodingSet) {
	was := EncodingSet(s.blocked.Swap(uint32(set)))
	if was == set {
		return
	}
	wanted := s.Demand().Encodings
	for _, st := range s.streams {
		e := st.Encoding
		if st.setClosed(closedByBlock, set.Has(e)); was.Has(e) && !set.Has(e) && wanted.Has(e) {
			s.feedback.RequestKeyframe(e, KeyframeForUnmute)
		}
	}
	s.notifyLimited()
}

// Blocked returns the encodings of SetBlocked.
func (s *Source) Blocked() EncodingSet { return EncodingSet(s.blocked.Load()) }

// The bits of Stream.closed.
const (
	closedByMute = 1 << iota
	closedByBlock
)

func (s *Stream) setClosed(bit uint32, on bool) {
	if on {
		s.closed.Or(bit)
	} else {
		s.closed.And(^bit)
	}
}

// Muted reports whether the source is muted.
func (s *Source) Muted() bool { return s.muted.Load() }

// Muted reports whether the source is muted. Packets of a muted source that are still queued must not be sent.
func (s *Stream) Muted() bool { return s.closed.Load()&closedByMute != 0 }

// Forget releases all cached packets.
func (s *Source) Forget() {
	for _, st := range s.streams {
		st.forget()
	}
}

func (s *Stream) forget() {
	s.cache.Clear()
	s.gop.clear()
}

// muting drops the packets a client sends while its source is muted and renumbers later ones, so that sinks see no gap. It is pure,
// and used by Stream.Write only.
//
//	received  … 7 8│9 10 11 12 13K 14      muted before 9, unmuted after 11
//	forwarded … 7 8│            9K 10
type muting struct {
	begun          bool              // the source has been muted at least once
	seq            Unwrapper[uint16] // unwraps the client's sequence numbers
	newest         uint64            // newest dropped packet
	from           uint64            // packets before this one arrived while the source was muted
	shift          uint16            // added to the sequence numbers of current packets
	waiting        bool              // waiting for a packet that the stream can resume with
	droppedPayload bool              // dropped packets had a payload, which later packets may depend on
	unmuted        bool              // audio has arrived since unmuting, the first packet with timestamp first
	first          uint32
}

// drops sees every packet from the first mute on and reports whether to drop it.
func (m *muting) drops(s *Stream, p *Packet) bool {
	muted := s.closed.Load() != 0
	n := m.seq.Unwrap(p.SequenceNumber)
	if muted && !m.waiting {
		m.begun, m.waiting, m.droppedPayload, m.unmuted = true, true, false, false
		s.forget() // a packet may have been cached while the source was being muted
	}
	switch {
	case !m.waiting && n < m.from:
		return true
	case m.waiting && (muted || n <= m.newest || !m.resumes(s, p, n)):
		m.newest = max(m.newest, n)
		m.droppedPayload = m.droppedPayload || len(p.Payload()) > 0
		return true
	case m.waiting:
		m.waiting, m.from = false, n
		if sent, ok := s.newest(); ok {
			m.shift = sent + 1 - p.SequenceNumber
		}
	}
	p.Renumber(m.shift)
	return false
}

// resumes reports whether the stream can resume with packet p, number n. Audio packets can depend on earlier ones: Opus on the
// previous packet (RFC 6716 §2.1.7), RED on more (RFC 2198).
func (m *muting) resumes(s *Stream, p *Packet, n uint64) bool {
	switch {
	case !m.droppedPayload && n == m.newest+1:
		return true
	case !s.source.Info.Audio:
		return p.Keyframe
	case !m.unmuted:
		m.unmuted, m.first = true, p.Timestamp
		return false
	}
	return s.source.Info.RED == 0 || p.PayloadType != s.source.Info.RED || redReach(p.Payload()) <= p.Timestamp-m.first
}

// newest returns the sequence number of the newest packet forwarded to sinks, if any.
func (s *Stream) newest() (number uint16, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return uint16(s.stats.highest), s.stats.Packets > 0
}
