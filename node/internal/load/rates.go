package load

import (
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Bitrates contains bits per second, or bytes, sent and received.
type Bitrates struct{ Out, In uint64 }

// rateMeter computes bit rates from byte counters. It is safe for concurrent use.
type rateMeter struct {
	mu      sync.Mutex
	at      time.Time                // guarded by mu
	clients uint64                   // guarded by mu; total bytes sent to clients
	bytes   map[mesh.NodeID]Bitrates // guarded by mu; total bytes on each link
	links   map[mesh.NodeID]Bitrates // guarded by mu; bits per second on each link
	egress  uint64                   // guarded by mu; bits per second sent to clients and nodes
}

// update computes the rates since the last call from the current values of the counters.
func (m *rateMeter) update(now time.Time, clients uint64, links []cascade.LinkStatus) {
	m.mu.Lock()
	defer m.mu.Unlock()
	seconds := now.Sub(m.at).Seconds()
	perSecond := func(bytes, before uint64) uint64 {
		if bytes < before || seconds <= 0 {
			return 0 // the counter was reset
		}
		return uint64(float64(bytes-before) * 8 / seconds)
	}
	bytes, rates := map[mesh.NodeID]Bitrates{}, map[mesh.NodeID]Bitrates{}
	egress := perSecond(clients, m.clients)
	for _, l := range links {
		total := Bitrates{l.Out.AudioBytes + l.Out.VideoBytes, l.In.AudioBytes + l.In.VideoBytes}
		bytes[l.Peer] = total
		before, seen := m.bytes[l.Peer]
		if !seen {
			continue
		}
		rates[l.Peer] = Bitrates{perSecond(total.Out, before.Out), perSecond(total.In, before.In)}
		egress += rates[l.Peer].Out
	}
	if m.at.IsZero() {
		egress = 0
	}
	m.at, m.clients, m.bytes, m.links, m.egress = now, clients, bytes, rates, egress
}

func (m *rateMeter) link(id mesh.NodeID) Bitrates {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.links[id]
}

func (m *rateMeter) total() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.egress
}
