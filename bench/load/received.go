package load

import (
	"encoding/binary"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"
)

// media processes every RTP and RTCP packet, and reports whether Pion should decrypt it. The reader calls it.
func (s *subscriber) media(b []byte, now time.Duration) bool {
	if !isRTP(b) {
		return false // sender reports are not needed
	}
	s.load.bill.received.Add(int64(len(b)))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.feedback.take(b, now)
	k := s.kinds[b[1]&0x7f]
	switch k {
	case kindOther:
		return false
	case kindRepair:
		return s.repair(binary.BigEndian.Uint32(b[8:]))
	}
	x := s.stream(binary.BigEndian.Uint32(b[8:]), k)
	if x == nil {
		return false
	}
	if s.times.packet == 0 {
		s.times.packet = now
		close(s.got)
		if !s.load.sc.video() {
			s.times.frame = now
		}
	}
	decrypt := x.take(b, now, s.load.sc.Sample)
	if x.gap > 0 {
		select {
		case s.missing <- missing{x.ssrc, x.gapAt, x.gap}:
		default: // too many requests at once: wait for the next keyframe request
		}
		x.gap = 0
	}
	return decrypt
}

// repair makes Pion decrypt a retransmission (RFC 4588), because the original sequence number is encrypted. The next packet of that
// stream is decrypted as well, because only then does Pion deliver the retransmission.
func (s *subscriber) repair(ssrc uint32) bool {
	sid := s.sids[ssrc]
	for _, x := range s.streams {
		if sid != "" && x.sid == sid {
			x.due = 0
			return true
		}
	}
	return false
}

// maxStreams is the maximum number of streams a subscriber tracks.
const maxStreams = 1024

// stream returns a stream and creates it if necessary, up to maxStreams.
func (s *subscriber) stream(ssrc uint32, k kind) *stream {
	for _, x := range s.streams {
		if x.ssrc == ssrc {
			return x
		}
	}
	if len(s.streams) >= maxStreams {
		return nil
	}
	x := &stream{ssrc: ssrc, video: k == kindVideo, sid: s.sids[ssrc]}
	x.muted = func() time.Duration { return max(s.load.quiet(x.sid), s.hidden[x.sid]) } // called while the lock is held
	s.streams = append(s.streams, x)
	if x.video {
		time.AfterFunc(keyframePatience, func() { s.wantPicture(x) })
	}
	return x
}

// keyframePatience is the interval at which a client without a picture requests a keyframe, as browsers do.
const keyframePatience = 200 * time.Millisecond

// wantPicture requests keyframes until the first one has arrived.
func (s *subscriber) wantPicture(x *stream) {
	s.mu.Lock()
	ask := !x.decoded && !s.blind && s.ctx.Err() == nil
	if ask {
		s.pictures++
	}
	s.mu.Unlock()
	if ask {
		_ = s.pc.WriteRTCP([]rtcp.Packet{&rtcp.PictureLossIndication{MediaSSRC: x.ssrc}})
		time.AfterFunc(keyframePatience, func() { s.wantPicture(x) })
	}
}

// read processes the decrypted packets of a source.
func (s *subscriber) read(t *webrtc.TrackRemote) {
	var hunt keyframeSearch
	b := make([]byte, 1500)
	for {
		n, attributes, err := t.Read(b)
		if err != nil {
			return
		}
		payload := rtpPayload(b[:n])
		if len(payload) == 0 {
			continue
		}
		if attributes.Get(webrtc.AttributeRtxSsrc) != nil {
			s.repaired(b[:n])
		}
		seq, timestamp, marker := binary.BigEndian.Uint16(b[2:]), binary.BigEndian.Uint32(b[4:]), b[1]&0x80 != 0
		whole := hunt.take(seq, timestamp, marker, keyframeStart(payload))
		stamp, stamped := readStamp(payload)
		s.mu.Lock()
		if x := s.find(binary.BigEndian.Uint32(b[8:])); x != nil {
			at, ok := x.arrivedAt(seq)
			if ok && stamped && stamp >= x.firstAt { // older packets come from a cache, and their delay is intended
				s.delays.recent = append(s.delays.recent, sample{stamp, at - stamp})
			}
			if x.video && whole {
				if !ok { // more packets arrived at once than fit into arrivals
					at = s.load.now()
				}
				x.picture(hunt.end, at)
				if s.times.frame == 0 {
					s.times.frame = at
					if stamped {
						s.times.frameAge = at - stamp
					}
				}
			}
		}
		s.mu.Unlock()
	}
}

// repaired processes a retransmitted packet in its original form.
func (s *subscriber) repaired(b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.find(binary.BigEndian.Uint32(b[8:])); x != nil {
		x.take(b, s.load.now(), s.load.sc.Sample)
	}
}

func (s *subscriber) find(ssrc uint32) *stream {
	for _, x := range s.streams {
		if x.ssrc == ssrc {
			return x
		}
	}
	return nil
}

// rtpPayload returns the payload of a packet without padding (RFC 3550 §5.1), or nothing if the packet is malformed.
func rtpPayload(b []byte) []byte {
	if len(b) < 12 {
		return nil
	}
	begin, end := 12+4*int(b[0]&0x0f), len(b)
	if b[0]&0x10 != 0 {
		if len(b) < begin+4 {
			return nil
		}
		begin += 4 + 4*int(binary.BigEndian.Uint16(b[begin+2:]))
	}
	if b[0]&0x20 != 0 {
		end -= int(b[end-1])
	}
	if begin >= end {
		return nil
	}
	return b[begin:end]
}
