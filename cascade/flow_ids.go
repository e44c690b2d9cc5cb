package cascade

import (
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
)

// flowIDQuarantine is how long a flow ID is not reused, so that late packets cannot reach another source.
const flowIDQuarantine = 5 * time.Second

// flowIDPool assigns IDs to the flows that this node opens on one link, small ones first. Used by the peer's goroutine
// only.
type flowIDPool struct {
	Next  uint32    // last ID that was assigned for the first time
	Limit int       // of IDs in use
	Open  int       // IDs in use
	freed []freedID // oldest first
}

type freedID struct {
	id uint32
	at time.Duration
}

// Take returns a free ID, or false if there is none.
func (f *flowIDPool) Take(now time.Duration) (uint32, bool) {
	if f.Open >= f.Limit {
		return 0, false
	}
	if len(f.freed) > 0 && now-f.freed[0].at >= flowIDQuarantine {
		id := f.freed[0].id
		f.freed = f.freed[1:]
		f.Open++
		return id, true
	}
	if f.Next+1 >= wire.MaxFlowIDs {
		return 0, false
	}
	f.Next++
	f.Open++
	return f.Next, true
}

// Give returns an ID after the end of its flow.
func (f *flowIDPool) Give(id uint32, now time.Duration) {
	f.Open--
	f.freed = append(f.freed, freedID{id, now})
}

// closedKeep is how long the other side may still refer to a flow after its end. It covers the longest round trip,
// with repair, and ends before the ID can be used again.
const closedKeep = flowIDQuarantine

// maxClosedFlows bounds how many flows are remembered. A peer that ends more within closedKeep gets no tolerance
// for the others.
const maxClosedFlows = 1 << 14

// closedFlows remembers the flows that ended recently. A message about one of them was sent before the other side knew
// of the end, and is not a sign of an invalid peer: when a large room ends, hundreds of messages cross. It is safe for
// concurrent use.
type closedFlows struct {
	mu    sync.Mutex
	at    map[uint32]time.Duration // guarded by mu
	swept time.Duration            // guarded by mu
}

// Add remembers a flow that ended.
func (f *closedFlows) Add(id uint32, now time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.at == nil {
		f.at = make(map[uint32]time.Duration)
	}
	if now-f.swept >= closedKeep {
		f.swept = now
		for old, at := range f.at {
			if now-at >= closedKeep {
				delete(f.at, old)
			}
		}
	}
	if len(f.at) < maxClosedFlows {
		f.at[id] = now
	}
}

// Recent reports whether a flow ended a moment ago.
func (f *closedFlows) Recent(id uint32, now time.Duration) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	at, ok := f.at[id]
	return ok && now-at < closedKeep
}
