package rtpstream

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
)

// Limits of the packets kept for a decoder to start from. They stay available for retransmission, so that a lossy start can be
// repaired.
const (
	gopPackets = videoCachePackets
	gopBytes   = 384 << 10
	gopSpan    = 6 * time.Second // of media; slightly more than the minimum interval between keyframe requests for new subscribers
	gopStale   = 2 * time.Second // without a packet: the encoder may have stopped, and will start again with a keyframe
)

// gop (group of pictures) keeps a stream's newest keyframe and all packets since, for decoders to start from. A replay must have no
// gap up to the present, so a group that exceeds the limits is dropped. It is safe for concurrent use.
type gop struct {
	mu      sync.Mutex
	packets []*Packet // guarded by mu; ascending ExtSeq, beginning with a keyframe; empty if there is none
	bytes   int       // guarded by mu; of whole RTP packets

	// Copies of what put needs of the packets, whose memory is cold. Guarded by mu.
	firstSeq, lastSeq uint64
	firstTimestamp    uint64

	// Of the whole stream. Guarded by mu.
	pictureSeq, pictureTimestamp uint64 // of the newest packet with a payload
	reorders                     bool   // it has B-frames

	upcoming prefetch.Region // owned by the goroutine that calls put; see Stream.Prefetch
}

// put adds a packet of the stream, and retains it if the group keeps it.
func (g *gop) put(p *Packet, clockRate uint32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.ExtSeq > g.pictureSeq && len(p.Payload()) > 0 {
		back := g.pictureTimestamp - p.ExtTimestamp
		g.reorders = g.reorders || !p.Keyframe && back > 0 && back <= maxReorderSeconds*uint64(clockRate)
		g.pictureSeq, g.pictureTimestamp = p.ExtSeq, p.ExtTimestamp
	}
	n := len(g.packets)
	switch {
	case p.Keyframe && (n == 0 || p.ExtSeq > g.lastSeq):
		g.clearLocked()
		g.firstSeq, g.lastSeq, g.firstTimestamp = p.ExtSeq, p.ExtSeq, p.ExtTimestamp
	case n == 0 || p.ExtSeq < g.firstSeq:
		return
	case n == gopPackets || g.bytes+p.size > gopBytes || p.since(g.firstTimestamp, clockRate) > gopSpan:
		g.clearLocked()
		return
	}
	at := len(g.packets)
	for at > 0 && p.ExtSeq < g.lastSeq && g.packets[at-1].ExtSeq > p.ExtSeq {
		at--
	}
	g.packets = slices.Insert(g.packets, at, p.Retain())
	g.bytes += p.size
	g.lastSeq = max(g.lastSeq, p.ExtSeq)
	g.upcoming = prefetch.Of(&g.packets[len(g.packets)-1])
}

// maxReorderSeconds is how far the timestamp of a B-frame may lie before that of an earlier packet.
const maxReorderSeconds = 2

// hasBFrames reports whether the stream has had a picture that is shown before an earlier one (RFC 6184 §5.1).
func (g *gop) hasBFrames() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.reorders
}

// since returns the media time from an extended timestamp of the stream to p.
func (p *Packet) since(timestamp uint64, clockRate uint32) time.Duration {
	if clockRate == 0 || p.ExtTimestamp <= timestamp {
		return 0
	}
	return time.Duration((p.ExtTimestamp - timestamp) * uint64(time.Second/1000) / uint64(clockRate) * 1000)
}

// fresh reports whether snapshot would return any packets.
func (g *gop) fresh(now time.Duration, maxBytes int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.freshLocked(now, maxBytes)
}

func (g *gop) freshLocked(now time.Duration, maxBytes int) bool {
	n := len(g.packets)
	if n == 0 || g.bytes > maxBytes || now-g.packets[n-1].Arrival > gopStale {
		return false
	}
	for i, p := range g.packets[1:] {
		if p.ExtSeq-uint64(p.Withheld) > g.packets[i].ExtSeq+1 {
			return false
		}
	}
	return true
}

// snapshot appends the packets to out, each retained for the caller.
func (g *gop) snapshot(now time.Duration, maxBytes int, out []*Packet) []*Packet {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.freshLocked(now, maxBytes) {
		return out
	}
	for _, p := range g.packets {
		out = append(out, p.Retain())
	}
	return out
}

// get returns the packet with the given extended sequence number, retained for the caller, or nil.
func (g *gop) get(extSeq uint64) *Packet {
	g.mu.Lock()
	defer g.mu.Unlock()
	i, ok := slices.BinarySearchFunc(g.packets, extSeq, func(p *Packet, n uint64) int { return cmp.Compare(p.ExtSeq, n) })
	if !ok {
		return nil
	}
	return g.packets[i].Retain()
}

func (g *gop) clear() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clearLocked()
}

func (g *gop) clearLocked() {
	for i, p := range g.packets {
		if next := i + releaseAhead; next < len(g.packets) {
			prefetch.Of(g.packets[next]).Fetch()
		}
		p.Release()
		g.packets[i] = nil
	}
	g.packets, g.bytes = g.packets[:0], 0
}
