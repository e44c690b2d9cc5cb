package wire

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

func TestReassemblerJoinsOnlyWhatFits(t *testing.T) {
	var pool rtpstream.Pool
	whole := make([]byte, 101)
	for i := range whole {
		whole[i] = byte(i)
	}
	whole[0], whole[1] = 0x80, 96
	first, second := whole[:51], whole[51:]
	header := func(second bool) *Header { return &Header{Total: 101, Second: second} }

	for name, order := range map[string][2]bool{"in order": {false, true}, "reversed": {true, false}} {
		r := Reassembler{pool: &pool, stats: new(stats.Counters)}
		var got *rtpstream.Packet
		for _, isSecond := range order {
			if isSecond {
				got = r.Add(8, header(true), second, 0)
			} else {
				got = r.Add(7, header(false), first, 0)
			}
		}
		require.NotNil(t, got, name)
		require.Equal(t, whole, got.Raw(), name)
		got.Release()
	}

	r := Reassembler{pool: &pool, stats: new(stats.Counters)}
	require.Nil(t, r.Add(7, header(false), first, 0))
	require.Nil(t, r.Add(8, header(true), second[:20], 0), "halves that leave a hole")
	require.Nil(t, r.Add(8+maxPartials, header(true), second, 0))
	require.Nil(t, r.Add(8, header(true), second, 0), "takes the place of an older one")
	r.Expire(2*time.Second, time.Second)
	require.EqualValues(t, 3, r.stats.Drops[stats.DropReassembly].Load())
	for i := range uint64(1000) {
		require.Nil(t, r.Add(2*i, header(false), first, 0))
	}
	r.Clear()
}
