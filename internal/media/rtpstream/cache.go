package rtpstream

import (
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
)

// cacheFor is how long packets are kept for retransmission. Receivers request a lost packet within a second or two; later they show
// the next picture without it.
const cacheFor = 3 * time.Second

// Cache holds the latest packets of a stream by extended sequence number, to answer NACKs (RFC 4585 §6.2.1). Packets that arrived
// more than cacheFor before the newest one are released. It is safe for concurrent use.
type Cache struct {
	mu           sync.Mutex
	slots        []*Packet // guarded by mu; index ExtSeq mod len
	expiredBelow uint64    // guarded by mu; packets with a lower ExtSeq have expired
	nextToExpire uint64    // guarded by mu; ExtSeq of the next packet to check for expiry

	upcoming [4]prefetch.Region // owned by the goroutine that calls Put; see Stream.Prefetch
}

// NewCache returns a cache of size packets; size must be a power of two.
func NewCache(size int) *Cache {
	if size <= 0 || size&(size-1) != 0 {
		panic("rtpstream: cache size is not a power of two")
	}
	return &Cache{slots: make([]*Packet, size)}
}

// Put retains p in the cache, replacing an older packet. It returns false, and keeps nothing, if the packet is a duplicate or too
// late to be useful.
func (c *Cache) Put(p *Packet) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	slot := c.slot(p.ExtSeq)
	old := *slot
	if p.ExtSeq < c.expiredBelow || old != nil && old.ExtSeq >= p.ExtSeq {
		return false
	}
	*slot = p.Retain()
	if old != nil {
		old.Release()
	}
	c.expireLocked(p)
	c.noteUpcomingLocked(p)
	return true
}

func (c *Cache) slot(extSeq uint64) **Packet { return &c.slots[extSeq&uint64(len(c.slots)-1)] }

// fresh reports whether Put would keep a packet with this sequence number.
func (c *Cache) fresh(extSeq uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := *c.slot(extSeq)
	return extSeq >= c.expiredBelow && (old == nil || old.ExtSeq < extSeq)
}

// expireSteps is how many slots are checked for expiry per packet. More than one is needed to catch up.
const expireSteps = 8

// expireLocked releases packets that arrived more than cacheFor before p, which was just stored.
func (c *Cache) expireLocked(p *Packet) {
	c.nextToExpire = min(c.nextToExpire, p.ExtSeq) // p arrived late
	if n := uint64(len(c.slots)); p.ExtSeq >= n {
		c.nextToExpire = max(c.nextToExpire, p.ExtSeq-n+1)
	}
	for range expireSteps {
		slot := c.slot(c.nextToExpire)
		if old := *slot; old != nil && old.ExtSeq == c.nextToExpire {
			if p.Arrival-old.Arrival <= cacheFor {
				return
			}
			*slot = nil
			old.Release()
			c.expiredBelow = c.nextToExpire + 1
		}
		c.nextToExpire++
	}
}

// Get returns the packet with the given extended sequence number, retained for the caller, or nil.
func (c *Cache) Get(extSeq uint64) *Packet {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := *c.slot(extSeq)
	if p == nil || p.ExtSeq != extSeq {
		return nil
	}
	return p.Retain()
}

// Clear releases every packet.
func (c *Cache) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, p := range c.slots {
		if p != nil {
			p.Release()
			c.slots[i] = nil
		}
	}
}
