package media

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// This file flushes a client's jitter buffer after a stall, of its path, the publisher's, or the node. libwebrtc would play all audio that has come
// late, and then keep that delay for up to a minute. It starts anew when the codec changes, which it infers from one packet of comfort noise
// (RFC 3389) at another clock rate (NetEqImpl::MaybeChangePayloadType).

// silentNoise is the least first byte with which a payload, read as comfort noise, is inaudible: its level in −dBov. The payload stays as it is,
// because a client with end-to-end encryption drops any other. RED and fullband Opus begin with such a byte.
const silentNoise = 93

// Each flush loses the audio that was late. Where stalls keep coming, a long jitter buffer is better.
const (
	flushEvery = 8 * time.Second
	flushBurst = 4 * flushEvery
)

// flushingLocked returns the binding with which a packet of audio is sent.
func (s *Sender) flushingLocked(b *Binding, p *rtpstream.Packet, now time.Duration) *Binding {
	count := p.CatchUps + uint8(s.down.bandwidth.catchUps.Load()) + s.down.standstills
	if s.total.Packets == 0 {
		s.catchUps = count
	}
	if count == s.catchUps || now < s.down.videoFrom || p.Payload()[0]&0x7f < silentNoise || !s.flushes.Allow(flushEvery, flushBurst, now) {
		return b
	}
	s.catchUps = count
	noise := *b
	noise.PayloadType, noise.RED = b.NoiseType, Redundancy{}
	return &noise
}
