package sender

import (
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Limits of what can be sent again on a link: one second of media. On a long path, the second request for a packet may
// come 0.4 s after the packet. A fast link has sent more packets than HeldPackets by then; the older ones are
// taken from the caches of their streams.
const (
	HeldPackets = 4096      // packets that are held; also the initial number of slots
	maxCached   = 16 * 1024 // maximum number of slots
	cacheAge    = time.Second
)

// cache remembers the latest packets sent on a link by link sequence number, and holds the newest of them.
type cache struct {
	slots  []cachedItem // index link sequence number mod len, a power of two
	next   uint64       // link sequence number after the newest packet
	oldest uint64       // nothing before it is held
	budget fec.Budget
}

// cachedItem owns a reference to its packet. Without a packet, stream may still have it.
type cachedItem struct {
	item
	stream    *rtpstream.Stream
	extSeq    uint64
	lane      *Lane
	sent      time.Duration // first transmission
	repeated  time.Duration // latest retransmission, or refusal of one for lack of budget; 0 if none
	requested bool          // the peer has requested it
}

// recentlyRepeated reports whether the packet was sent again less than again ago: the present request was then sent before it
// arrived.
func (s *cachedItem) recentlyRepeated(now, again time.Duration) bool {
	return s.repeated != 0 && now-s.repeated < again
}

func newCache() *cache {
	return &cache{slots: make([]cachedItem, HeldPackets), budget: fec.NewBudget()}
}

// slot returns the place of a link sequence number.
func (c *cache) slot(seq uint64) *cachedItem { return &c.slots[seq&uint64(len(c.slots)-1)] }

// find returns the packet sent under a link sequence number, or nil if it is not available.
func (c *cache) find(seq uint64) *cachedItem {
	slot := c.slot(seq)
	if slot.seq != seq {
		return nil
	}
	if slot.pkt == nil && slot.stream != nil {
		slot.pkt = slot.stream.Cached(slot.extSeq)
		c.oldest = min(c.oldest, seq)
	}
	if slot.pkt == nil {
		return nil
	}
	return slot
}

// grow doubles the number of slots.
func (c *cache) grow() {
	old := c.slots
	c.slots = make([]cachedItem, 2*len(old))
	for i := range old {
		if old[i].seq != 0 {
			*c.slot(old[i].seq) = old[i]
		}
	}
}

// put keeps a packet sent on lane l and retains it.
func (c *cache) put(it item, l *Lane, now time.Duration) {
	slot := c.slot(it.seq)
	if slot.seq != 0 && now-slot.sent < cacheAge && len(c.slots) < maxCached {
		c.grow()
		slot = c.slot(it.seq)
	}
	slot.release()
	it.pkt.Retain()
	*slot = cachedItem{item: it, extSeq: it.pkt.ExtSeq, lane: l, sent: now}
	if it.flow != nil {
		slot.stream = it.pkt.Stream
	}
	if old := it.seq - HeldPackets; it.seq > HeldPackets && c.slot(old).seq == old {
		c.slot(old).release()
	}
	c.next = it.seq + 1
	c.budget.Earn(len(it.rtp()))
}

func (s *cachedItem) release() {
	if s.pkt != nil {
		s.pkt.Release()
		s.pkt = nil
	}
}

// repeat returns an item to send again, with a reference of its own, or false and the reason. Without a packet to send
// or to count, ok is false and why is 0. A packet that was sent again less than minGap ago is not repeated.
func (c *cache) repeat(seq uint64, now, minGap time.Duration) (it item, why stats.DropReason, ok bool) {
	slot := c.find(seq)
	switch {
	case slot == nil || now-slot.sent > cacheAge:
		return it, stats.DropExpired, false
	case slot.flow.closed:
		return it, stats.DropFlowClosed, false
	case slot.recentlyRepeated(now, minGap):
		return it, stats.DropDuplicate, false
	case !c.budget.Take(slot.repairKind(), len(slot.rtp())):
		return it, stats.DropBudget, false
	}
	slot.repeated = now
	it = slot.item
	it.pkt.Retain()
	it.retransmission, it.avoid = true, slot.lane
	return it, 0, true
}

// request notes that the peer requests a packet, and reports whether this is the first request.
func (c *cache) request(seq uint64) bool {
	slot := c.find(seq)
	if slot == nil || slot.requested {
		return false
	}
	slot.requested = true
	return true
}

// repeated reports whether a packet was sent again.
func (c *cache) repeated(seq uint64) bool {
	slot := c.find(seq)
	return slot != nil && slot.repeated != 0
}

// dispensable reports whether few packets depend on this one.
func (c *cache) dispensable(seq uint64) bool {
	slot := c.find(seq)
	return slot != nil && slot.class == wire.ClassRest
}

// copyOf returns a packet sent a moment ago, to be sent once more without asking the budget.
func (c *cache) copyOf(seq uint64) (it item, ok bool) {
	slot := c.find(seq)
	if slot == nil || slot.flow.closed {
		return it, false
	}
	it = slot.item
	it.pkt.Retain()
	it.retransmission, it.avoid = true, slot.lane
	return it, true
}

// clear releases everything.
func (c *cache) clear() {
	for i := range c.slots {
		c.slots[i].release()
		c.slots[i] = cachedItem{}
	}
}

// age releases packets that are too old to be requested, so that an idle link holds none.
func (c *cache) age(now time.Duration) {
	c.oldest = max(c.oldest, c.next-min(c.next, uint64(len(c.slots))))
	for ; c.oldest < c.next; c.oldest++ {
		s := c.slot(c.oldest)
		if s.seq != c.oldest {
			continue
		}
		if s.seq != 0 && now-s.sent <= cacheAge {
			return // the later ones are younger
		}
		s.release()
		*s = cachedItem{}
	}
}
