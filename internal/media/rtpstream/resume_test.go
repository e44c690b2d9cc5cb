package rtpstream

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A stream continues from another node's copy where the first node's copy was complete.
func TestStreamContinuesFromAnotherNode(t *testing.T) {
	const ms = time.Millisecond
	var pool Pool
	stream := func(numbers ...uint16) *Stream {
		s := NewSource(SourceInfo{MIMEType: "video/VP8", ClockRate: 90000, Encodings: 1}, nil).Stream(0)
		for _, n := range numbers {
			p := pool.Get()
			copy(p.Buffer(), []byte{0x80, 96, byte(n >> 8), byte(n), 0, 0, 0, 0, 0, 0, 0, 1, 0x10, 1})
			require.NoError(t, p.Parse(14))
			p.Arrival = time.Duration(n) * ms
			if n%10 == 0 {
				p.Withheld = 2 // the packets before it were left out on purpose
			}
			s.Write(p)
			p.Release()
		}
		return s
	}
	to := func(from, to uint16, but ...uint16) (all []uint16) {
		for n := from; n <= to; n++ {
			if n%10 == 8 || n%10 == 9 {
				continue
			}
			missing := false
			for _, b := range but {
				missing = missing || b == n
			}
			if !missing {
				all = append(all, n)
			}
		}
		return all
	}
	_, ok := stream().Whole(0)
	require.False(t, ok)
	here := stream(to(100, 157, 131, 132, 145)...)
	number, ok := here.Whole(200 * ms)
	require.True(t, ok)
	require.EqualValues(t, 130, number, "the number before the first missing one")
	_, ok = here.Whole(3 * time.Second)
	require.False(t, ok, "too old")
	number, _ = stream(to(100, 157)...).Whole(200 * ms)
	require.EqualValues(t, 157, number)

	there := stream(to(110, 200, 140)...)
	packets, ok := there.Since(130, 1<<20, nil)
	require.True(t, ok)
	var got []uint16
	for _, p := range packets {
		got = append(got, p.SequenceNumber)
		p.Release()
	}
	require.Equal(t, to(131, 200, 140), got, "missing packets are skipped and may arrive later")
	for name, tc := range map[string]struct {
		number uint16
		bytes  int
		ok     bool
	}{
		"complete":          {200, 0, true},
		"ahead":             {230, 0, true},
		"too much":          {130, 100, false},
		"before the first":  {60, 1 << 20, false},
		"unrelated numbers": {40000, 1 << 20, false},
	} {
		packets, ok := there.Since(tc.number, tc.bytes, nil)
		require.Equal(t, tc.ok, ok, name)
		require.Empty(t, packets, name)
	}
}
