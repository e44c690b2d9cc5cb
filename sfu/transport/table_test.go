package transport

import (
	"net/netip"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func (t *table[K, V]) len() (n int) {
	for i := range t.shards {
		if s := t.shards[i].Load(); s != nil {
			n += 1 + len(s.others)
		}
	}
	return n
}

// A table keeps what concurrent writers put into it, forgets zero values, and is read during a change without an allocation.
func TestTable(t *testing.T) {
	var clients table[addressPair, int]
	pair := func(i int) addressPair {
		return addressPair{client: netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), uint16(i*tableShards/64))} // some sixteen in a shard
	}
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for i := range 1000 {
				clients.update(pair(i), func(n int) int { return n + 1 })
			}
		})
	}
	writers.Wait()
	require.Equal(t, 1000, clients.len())
	known := pair(7)
	clients.update(known, func(n int) int {
		require.Zero(t, testing.AllocsPerRun(100, func() { n = clients.get(known) }))
		return n
	})
	for i := range 1000 {
		require.Equal(t, 4, clients.get(pair(i)))
		clients.set(pair(i), 0)
	}
	require.Zero(t, clients.len())
}
