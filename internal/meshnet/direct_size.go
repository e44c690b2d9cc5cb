package meshnet

import (
	"encoding/binary"
	"sync"
	"time"
)

// The maximum size of direct packets is determined by probing the path (RFC 8899): a challenge padded to the size in question is
// answered without the padding. Probes continue, because the path MTU can shrink when a tunnel is opened or a route changes. QUIC's
// own search (mtu_discoverer.go of quic-go) never reduces the size, and its streams would then stall for good. Therefore QUIC
// packets keep initialPacketSize if the connection has direct media.
const (
	sizeFirst  = 100 * time.Millisecond // after the handshake, which the peer completes later
	sizePause  = time.Second            // between two searches
	sizeRounds = 3                      // number of initial searches, because probes may be lost
	sizeVerify = 2 * time.Second        // between two probes of the size in use
	sizeMissed = 3                      // unanswered probes of the size in use after which it is reduced
	sizeRaise  = 10 * time.Minute       // interval between searches for a larger size (RFC 8899 §5.1.1, PMTU_RAISE_TIMER)
)

// packetSizes lists the sizes to probe in bytes of UDP payload. The comments name the MTUs that allow each size over IPv6 and IPv4.
var packetSizes = [...]int{
	maxDirect, // 1500
	1432,      // 1480, 1460
	1412,      // 1460
	1392,      // 1420 over IPv4
	1372,      // 1420, 1400
	1352,      // 1400
	1252,      // 1280 over IPv4
	1232,      // 1280
}

// sizeSearch decides which sizes to probe. It is pure: callers pass the time.
type sizeSearch struct {
	size   int       // largest size that was confirmed
	missed int       // unanswered probes of the current size in a row
	rounds int       // searches left before the next pause
	next   time.Time // next probe
	raise  time.Time // next search for a larger size
}

func newSizeSearch(now time.Time) sizeSearch {
	return sizeSearch{size: initialPacketSize, rounds: sizeRounds, next: now.Add(sizeFirst), raise: now.Add(sizeRaise)}
}

// ask returns the sizes to probe now and the delay until the next call.
func (s *sizeSearch) ask(now time.Time) (sizes []int, again time.Duration) {
	if early := s.next.Sub(now); early > 0 {
		return nil, early
	}
	if s.missed == sizeMissed {
		s.size, s.missed, s.rounds = initialPacketSize, 0, sizeRounds
	}
	if !now.Before(s.raise) {
		s.rounds, s.raise = sizeRounds, now.Add(sizeRaise)
	}
	if s.rounds > 0 && s.size < packetSizes[0] {
		s.rounds--
		s.next = now.Add(sizePause)
		for _, size := range packetSizes {
			if size > s.size {
				sizes = append(sizes, size)
			}
		}
		return sizes, sizePause
	}
	s.next = now.Add(sizeVerify)
	if s.size > initialPacketSize {
		s.missed++
		sizes = append(sizes, s.size)
	}
	return sizes, sizeVerify
}

// answered records that a packet of the given size arrived.
func (s *sizeSearch) answered(size int) {
	if size >= s.size && size <= packetSizes[0] {
		s.size, s.missed = size, 0
	}
}

// sizeFinder is the search of a session.
type sizeFinder struct {
	mu     sync.Mutex
	search sizeSearch // guarded by mu
}

// askSizes sends the probes that are due and returns the delay until the next call.
func (d *Direct) askSizes(now time.Time) time.Duration {
	d.sizes.mu.Lock()
	sizes, again := d.sizes.search.ask(now)
	d.limit(d.sizes.search.size)
	d.sizes.mu.Unlock()
	for _, size := range sizes {
		d.askSize(size)
	}
	return again
}

// askSize sends a single probe. If the interface's MTU is too small, the socket rejects the packet, which is an answer as well.
func (d *Direct) askSize(size int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_ = d.flushLocked() // losses are counted
	question := make([]byte, size-directOverhead)
	putSizeToken(question, size)
	if d.sealLocked(kindChallenge, question) == nil {
		_, _ = d.socket.writeRuns(d.to, d.local, d.batch.buf, d.batch.runs)
		d.batch.reset()
	}
}

func (d *Direct) sizeAnswered(size int) {
	d.sizes.mu.Lock()
	defer d.sizes.mu.Unlock()
	d.sizes.search.answered(size)
	d.limit(d.sizes.search.size)
}

// limit sets the maximum packet size in bytes of UDP payload.
func (d *Direct) limit(packet int) { d.maxBytes.Store(int64(packet - directOverhead)) }

// sizeMark distinguishes the token of a size probe from that of an address check, which is random.
const sizeMark = 0x6d65_7269_6469_0000

// putSizeToken writes the token of a size probe to the start of b.
func putSizeToken(b []byte, size int) { binary.BigEndian.PutUint64(b, sizeMark|uint64(size)) }

func sizeOfToken(token []byte) (size int, ok bool) {
	if len(token) != pathToken {
		return 0, false
	}
	t := binary.BigEndian.Uint64(token)
	return int(t & 0xffff), t&^0xffff == sizeMark
}
