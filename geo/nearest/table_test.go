package nearest

import (
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func numbered(i int) netip.Addr {
	return netip.AddrFrom4([4]byte{byte(20 + i>>16), byte(i >> 8), byte(i), 1})
}

func contents(t *Table) map[key]figure {
	all := map[key]figure{}
	for i := range shards {
		maps.Insert(all, records(t.appendShard(nil, i, 0)))
	}
	return all
}

func TestFullTableForgetsTheLeastUsed(t *testing.T) {
	w := newWorld(t, 1)
	w.table.perShard = 16
	w.joins(50, client, detour())
	for i := range 100000 {
		w.calls(1, numbered(i), "dubai", 50*ms)
	}
	require.Equal(t, 16*shards, w.table.Len())
	require.Len(t, contents(w.table), 16*shards)
	require.Len(t, w.table.news, maxNews)
	require.EqualValues(t, "frankfurt", w.first(client, false))
}

func TestIPv6PrefixesWithoutEnd(t *testing.T) {
	w := newWorld(t, 1)
	for i := range 1 << 16 {
		w.calls(1, netip.AddrFrom16([16]byte{0x2c, 0x0f, 0xfc, 0x88, byte(i >> 8), byte(i), 7: byte(i), 15: 1}), "dubai", 50*ms)
	}
	require.Equal(t, perAllocation+1, w.table.Len(), "the networks and their provider")
	w.table.sweep(unix(w.now.Add(2 * maxAge)))
	require.Empty(t, w.table.allocations)
}

func TestNoAddressIsKept(t *testing.T) {
	for a, b := range map[string]string{"41.33.0.7": "41.33.0.200", "2c0f:fc88:5:1::1": "2c0f:fc88:5:ffff::2"} {
		file := func(address string) []byte {
			w := newWorld(t, 1)
			w.calls(1, netip.MustParseAddr(address), "dubai", 50*ms)
			return w.table.encode()
		}
		require.Greater(t, len(file(a)), len(fileHeader)+recordBytes)
		require.ElementsMatch(t, file(a)[:len(file(a))-4], file(b)[:len(file(b))-4])
	}
}

func TestFileOfFormat1(t *testing.T) {
	file := []byte("meridian networks 1\n" +
		"\x00\x00\x00\x00\x01\x29\x21\x00" + "\xdc\x89\x88\x30" + "\x6b\x36\xec\x80" + "\x01\xfe\x00\x14\x00\x30\x0a\x02\x05\xdc\x01\x01" + "\xfe\x03\x0d\xf4")
	w := newWorld(t, 0)
	latest, err := w.table.decode(file, unix(w.now))
	require.NoError(t, err)
	require.Equal(t, unix(start), latest)
	p := w.plan(client, false)
	l := p.Learned("frankfurt")
	require.InDelta(t, 0.01, l.Loss, 0.0001)
	require.Equal(t, Learned{RTT: 51 * ms, Spread: 2 * ms, Calls: 3, Loss: l.Loss, suspect: true, odd: 150 * ms}, l)
	require.Equal(t, file, w.table.encode())
	for i := range file {
		_, err = NewTable().decode(file[:i], latest)
		require.Error(t, err)
		file[i] ^= 1
		_, err = NewTable().decode(file, latest)
		require.Error(t, err)
		file[i] ^= 1
	}
}

func TestWrongClockDoesNotFreezeAFigure(t *testing.T) {
	right, wrong := newWorld(t, 1), newWorld(t, 1)
	share := func() (news bool) {
		for k, f := range records(wrong.table.takeNews(10)) {
			news = right.table.merge(k, f, unix(right.now))
		}
		return news
	}
	wrong.now = right.now.Add(time.Hour)
	wrong.calls(1, client, "dubai", 50*ms)
	require.False(t, share())
	wrong.now = right.now
	wrong.calls(1, client, "dubai", 50*ms)
	require.True(t, share())
}

// Whatever another node sends, the table stays consistent and its own file opens.
func FuzzRecords(f *testing.F) {
	w := newWorld(f, 0)
	w.joins(50, client, detour())
	f.Add(w.table.takeNews(10))
	f.Add(w.table.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		w := newWorld(t, 1)
		_, _ = w.table.decode(b, unix(w.now))
		for k, f := range records(b) {
			w.table.merge(k, f, unix(w.now))
		}
		require.Len(t, contents(w.table), w.table.Len())
		require.Contains(t, []string{"dubai", "milan", "frankfurt"}, string(w.first(client, true)))
		again := NewTable()
		_, err := again.decode(w.table.encode(), unix(w.now))
		require.NoError(t, err)
		require.Equal(t, w.table.Len(), again.Len())
	})
}
