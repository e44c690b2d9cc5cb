package rtpstream

import (
	"sync"
	"sync/atomic"
	"time"
)

// Cache sizes in packets: about two seconds of video at 2.5 Mbit/s, about a second of audio in packets of 20 ms. Packets of slower
// streams expire after cacheFor.
const (
	videoCachePackets = 512
	audioCachePackets = 64
)

// SenderClock maps a stream's RTP timestamps to the publisher's wall clock, from its RTCP sender report (RFC 3550 §6.4.1). Nodes
// forward it unchanged, so lip sync does not depend on any node's clock.
type SenderClock struct {
	NTP          uint64 // 64-bit NTP timestamp of the publisher
	RTPTimestamp uint32 // the same instant in the stream's clock
}

// Stream is one RTP stream (RFC 3550 §3): one SSRC, one direction, of one encoding of a source.
type Stream struct {
	Encoding uint8 // index in the source, 0 the smallest

	closed atomic.Uint32 // why packets are dropped: closedByMute, closedByBlock
	source *Source
	fanout Fanout
	cache  *Cache
	gop    gop // video only
	clock  atomic.Pointer[SenderClock]

	codec        codec
	dependencies *DependencyReader // used by Describe only; nil without the header extension
	structure    atomic.Pointer[Structure]

	mute  muting            // used by Write only
	quiet quietRun          // used by Write only
	late  lateness          // used by Write only
	pids  pictureIDs        // used by Write only
	seq   Unwrapper[uint16] // used by Write only
	ts    Unwrapper[uint32] // used by Write only
	rates rates
	mu    sync.Mutex
	stats streamStats // guarded by mu

	gaps gaps // used by Watch and Broken only; last, because it is no part of the working set
}

func newStream(source *Source, encoding uint8) *Stream {
	size := videoCachePackets
	if source.Info.Audio {
		size = audioCachePackets
	}
	s := &Stream{Encoding: encoding, source: source, cache: NewCache(size), codec: codecOf(source.Info.MIMEType)}
	if source.Info.DependencyDescriptor != 0 && !source.Info.Audio {
		s.dependencies = new(DependencyReader)
	}
	return s
}

// Source returns the source this stream is an encoding of.
func (s *Stream) Source() *Source { return s.source }

// Write accepts a parsed packet from the producer: it extends the counters, updates statistics, caches the packet and passes it to
// every sink. Duplicates and packets too late for the cache are counted and dropped; so is everything that arrives while the source
// is muted. The caller keeps its reference. Write must not be called concurrently on one stream.
func (s *Stream) Write(p *Packet) {
	p.Stream = s
	if (s.mute.begun || s.closed.Load() != 0) && s.mute.drops(s, p) {
		s.pids.widen(&p.vp8) // picture IDs advance while the source is muted, and a 7-bit one is ambiguous after a gap of 64
		return
	}
	p.ExtSeq = s.seq.Unwrap(p.SequenceNumber)
	p.ExtTimestamp = s.ts.Unwrap(p.Timestamp)
	s.pids.widen(&p.vp8)
	fresh := s.cache.Put(p)
	s.mu.Lock()
	s.stats.count(p, fresh, s.source.Info.ClockRate)
	s.mu.Unlock()
	if !fresh {
		return
	}
	s.rates.count(p)
	if s.source.Info.Audio {
		s.source.ear.process(p)
		s.quiet.mark(p)
		s.late.mark(p, s.source.Info.ClockRate)
	} else {
		s.gop.put(p, s.source.Info.ClockRate) // before the fanout: see Replay
	}
	s.fanout.WritePacket(p)
}

// Fresh reports whether a packet about to be written is new, that is neither a duplicate nor too late. Only the goroutine that
// calls Write may call it.
func (s *Stream) Fresh(p *Packet) bool {
	return s.closed.Load() == 0 && s.cache.fresh(s.seq.Peek(p.SequenceNumber+s.mute.shift))
}

// Replay appends to out the packets that a decoder can start from: the newest keyframe and everything since, without gaps, at most
// maxBytes and at most six seconds. Each packet is retained for the caller. If there is no such sequence, it appends nothing. A
// sink that subscribed before the call receives all later packets, and possibly some of the replayed ones again.
func (s *Stream) Replay(now time.Duration, maxBytes int, out []*Packet) []*Packet {
	return s.gop.snapshot(now, maxBytes, out)
}

// CanReplay reports whether Replay would return packets now.
func (s *Stream) CanReplay(now time.Duration, maxBytes int) bool { return s.gop.fresh(now, maxBytes) }

// Cached returns a packet from the retransmission cache or the replay, retained for the caller, or nil.
func (s *Stream) Cached(extSeq uint64) *Packet {
	if p := s.cache.Get(extSeq); p != nil {
		return p
	}
	return s.gop.get(extSeq)
}

// SetClock stores the publisher's latest sender report.
func (s *Stream) SetClock(c SenderClock) { s.clock.Store(&c) }

// Clock returns the publisher's latest sender report, or nil before the first. The pointer changes with every report, so that
// callers can detect a new report by comparing pointers.
func (s *Stream) Clock() *SenderClock { return s.clock.Load() }

// Stats returns the statistics since the stream began.
func (s *Stream) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats.snapshot(s.source.Info.ClockRate)
}

// FreezeAfter is the interval between two pictures from which the video counts as frozen.
const FreezeAfter = 500 * time.Millisecond

// Stats holds statistics of a stream's arrival.
type Stats struct {
	Packets    uint64        // accepted
	Bytes      uint64        // of whole RTP packets
	Duplicates uint64        // dropped: seen before, or too late for the cache
	Withheld   uint64        // left out on purpose upstream
	Lost       uint64        // expected − received (RFC 3550 A.3) − withheld, never negative
	Jitter     time.Duration // interarrival jitter (RFC 3550 A.8)
	Keyframes  uint64
	LastPacket time.Duration // arrival of the latest packet
	Gaps       uint64        // number of times packets were missing when one arrived; an upper bound of the number of loss bursts
	Frames     uint64        // completed pictures, of video
	Frozen     time.Duration // total time between pictures further apart than FreezeAfter
}

// streamStats counts arrivals. It is guarded by its stream's mu.
type streamStats struct {
	Stats
	first, highest uint64
	lastTransit    int64
	lastFrame      time.Duration
	jitter         float64 // RTP clock units
}

func (c *streamStats) count(p *Packet, fresh bool, clockRate uint32) {
	if !fresh {
		c.Duplicates++
		return
	}
	if c.Packets == 0 {
		c.first, c.highest = p.ExtSeq, p.ExtSeq
	}
	if p.ExtSeq > c.highest+1+uint64(p.Withheld) {
		c.Gaps++
	}
	c.highest = max(c.highest, p.ExtSeq)
	c.first = min(c.first, p.ExtSeq)
	c.Packets++
	c.Bytes += uint64(p.size)
	c.Withheld += uint64(p.Withheld)
	if p.Keyframe {
		c.Keyframes++
	}
	if p.Marker {
		if gap := p.Arrival - c.lastFrame; c.Frames > 0 && gap > FreezeAfter {
			c.Frozen += gap
		}
		c.Frames++
		c.lastFrame = p.Arrival
	}
	arrival := int64(p.Arrival) / 1000 * int64(clockRate) / 1_000_000
	transit := arrival - int64(p.ExtTimestamp)
	if c.Packets > 1 {
		d := transit - c.lastTransit
		if d < 0 {
			d = -d
		}
		c.jitter += (float64(d) - c.jitter) / 16
	}
	c.lastTransit = transit
	c.LastPacket = p.Arrival
}

func (c *streamStats) snapshot(clockRate uint32) Stats {
	out := c.Stats
	if c.Packets > 0 {
		if expected := c.highest - c.first + 1; expected > c.Packets+c.Withheld {
			out.Lost = expected - c.Packets - c.Withheld
		}
	}
	if clockRate > 0 {
		out.Jitter = time.Duration(c.jitter / float64(clockRate) * float64(time.Second))
	}
	return out
}
