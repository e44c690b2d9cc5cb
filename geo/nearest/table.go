package nearest

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
)

const (
	shards           = 256
	networksPerShard = 4400
	perAllocation    = 1024    // limits the networks of one /32 of IPv6, of which a single client can have thousands
	evictionSample   = 8       // A full shard forgets the least used of so many networks.
	maxNews          = 1 << 16 // Beyond it, a change waits for the network's next call to be passed on.
)

// entry has the figures of one network, in no order.
type entry [Candidates]figure

func (e *entry) find(region uint32) figure {
	for _, f := range e {
		if f.at != 0 && f.region == region {
			return f
		}
	}
	return figure{}
}

// put replaces the figure of the same region, or else the one that has gone without a call for longest.
func (e *entry) put(f figure) {
	oldest := 0
	for i := range e {
		if e[i].at != 0 && e[i].region == f.region {
			oldest = i
			break
		}
		if e[i].at < e[oldest].at {
			oldest = i
		}
	}
	e[oldest] = f
}

func (e *entry) weight(now uint32) (sum float64) {
	for _, f := range e {
		sum += f.weight(now)
	}
	return sum
}

// Table has the figures of all networks, in bounded memory.
type Table struct {
	seed     maphash.Seed
	perShard int
	shards   [shards]shard
	networks atomic.Int64
	changes  atomic.Uint64

	mu          sync.Mutex      // taken after a shard's
	allocations map[uint32]int  // guarded by mu; it counts the networks of each /32 of IPv6
	news        map[path]figure // guarded by mu; other nodes have yet to get these
}

type shard struct {
	mu      sync.RWMutex
	entries map[key]entry // guarded by mu; it has no pointers, so it costs the garbage collector nothing
}

type path struct {
	network key
	region  uint32
}

// NewTable returns an empty table.
func NewTable() *Table {
	return &Table{seed: maphash.MakeSeed(), perShard: networksPerShard, allocations: map[uint32]int{}, news: map[path]figure{}}
}

// Len returns the number of networks and providers that have figures. A nil table has none.
func (t *Table) Len() int {
	if t == nil {
		return 0
	}
	return int(t.networks.Load())
}

func (t *Table) shardOf(k key) *shard { return &t.shards[maphash.Comparable(t.seed, k)%shards] }

func (t *Table) get(k key) (e entry, ok bool) {
	if k == 0 {
		return e, false
	}
	s := t.shardOf(k)
	s.mu.RLock()
	defer s.mu.RUnlock()
	e, ok = s.entries[k]
	return e, ok
}

// update replaces a figure by the result of change, and reports whether that is another one and there was room for it.
func (t *Table) update(p path, now uint32, change func(old figure) figure) (old, f figure, changed bool) {
	s := t.shardOf(p.network)
	s.mu.Lock()
	defer s.mu.Unlock()
	e, known := s.entries[p.network]
	old = e.find(p.region)
	if f = change(old); f == old || !known && !t.admitLocked(s, p.network, now) {
		return old, f, false
	}
	e.put(f)
	s.entries[p.network] = e
	t.changes.Add(1)
	return old, f, true
}

// admitLocked makes room for a new network.
func (t *Table) admitLocked(s *shard, k key, now uint32) bool {
	if !t.count(k, 1) {
		return false
	}
	if s.entries == nil {
		s.entries = map[key]entry{}
	}
	if len(s.entries) < t.perShard {
		return true
	}
	var least key
	leastWeight, seen := 0.0, 0
	for other, e := range s.entries { // A map's order is random.
		if w := e.weight(now); seen == 0 || w < leastWeight {
			least, leastWeight = other, w
		}
		if seen++; seen == evictionSample {
			break
		}
	}
	delete(s.entries, least)
	t.count(least, -1)
	return true
}

// count adds or subtracts a network. It refuses one whose /32 has its share.
func (t *Table) count(k key, n int) bool {
	if a, ok := k.allocation(); ok {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.allocations[a]+n > perAllocation {
			return false
		}
		if t.allocations[a] += n; t.allocations[a] == 0 {
			delete(t.allocations, a)
		}
	}
	t.networks.Add(int64(n))
	return true
}

// add counts a call, and reports whether it is the first of its path.
func (t *Table) add(p path, s Sample, now uint32) (first bool) {
	var slower bool
	old, f, changed := t.update(p, now, func(old figure) (f figure) {
		f, slower = old.add(s, now)
		f.region = p.region
		return f.after(old, now)
	})
	// A figure that many calls confirm is passed on once a minute.
	const settled, near = 8 / callsUnit, 20
	if changed && (f.calls < settled || f.at/60 != old.at/60 || f.oddRun != old.oddRun || max(f.rtt, old.rtt)-min(f.rtt, old.rtt) > near) {
		t.announce(p, f)
	}
	if slower {
		t.doubtOthers(p, now)
	}
	return changed && old.weight(now) == 0
}

// doubtOthers has a network try its other regions again.
func (t *Table) doubtOthers(jumped path, now uint32) {
	e, _ := t.get(jumped.network)
	for _, other := range e {
		if other.region == jumped.region {
			continue
		}
		p := path{jumped.network, other.region}
		if _, f, changed := t.update(p, now, func(old figure) figure {
			if old.weight(now) == 0 {
				return old
			}
			return old.doubted(now).after(old, now)
		}); changed {
			t.announce(p, f)
		}
	}
}

// merge takes a figure of another node or of the file, and reports whether it was news.
func (t *Table) merge(k key, f figure, now uint32) bool {
	if k == 0 || f.rtt == 0 || f.inFuture(now) || f.weight(now) == 0 {
		return false
	}
	_, _, changed := t.update(path{k, f.region}, now, func(old figure) figure {
		if f.replaces(old, now) {
			return f
		}
		return old
	})
	return changed
}

func (t *Table) announce(p path, f figure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, waits := t.news[p]; waits || len(t.news) < maxNews {
		t.news[p] = f
	}
}

// takeNews returns the records of at most so many figures that other nodes have yet to get.
func (t *Table) takeNews(most int) (records []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p, f := range t.news {
		if len(records) == most*recordBytes {
			break
		}
		records = appendRecord(records, p.network, f)
		delete(t.news, p)
	}
	return records
}

// appendShard appends the records of a shard's figures whose last call was not before a time.
func (t *Table) appendShard(records []byte, i int, since uint32) []byte {
	s := &t.shards[i]
	s.mu.RLock()
	defer s.mu.RUnlock()
	for k, e := range s.entries {
		for _, f := range e {
			if f.at != 0 && f.at >= since {
				records = appendRecord(records, k, f)
			}
		}
	}
	return records
}

// sweep deletes the figures that are forgotten, and the networks that have no other.
func (t *Table) sweep(now uint32) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		for k, e := range s.entries {
			left := e
			for j, f := range left {
				if f.weight(now) == 0 {
					left[j] = figure{}
				}
			}
			switch left {
			case e:
				continue
			case entry{}:
				delete(s.entries, k)
				t.count(k, -1)
			default:
				s.entries[k] = left
			}
			t.changes.Add(1)
		}
		s.mu.Unlock()
	}
}
