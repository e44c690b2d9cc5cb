package rtpstream

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A picture is broken when a packet of the lowest temporal layer is missing for too long and no keyframe has arrived since.
func TestBrokenPictures(t *testing.T) {
	// Pictures of two packets each, in the temporal layers 0 2 1 2. Packets 0 and 1 are a keyframe.
	layer := func(n int) uint8 { return [...]uint8{0, 2, 1, 2}[n/2%4] }
	for name, tc := range map[string]struct {
		lost     []int
		repaired map[int]int // packet → the packet it arrives before
		keyframe int
		upstream bool // lost on the way to this node's upstream
		broken   []int
	}{
		"whole":                         {},
		"a picture of the base":         {lost: []int{16, 17}, broken: []int{18 + 6}},
		"half a base picture":           {lost: []int{16}, broken: []int{17 + 6}},
		"the other half":                {lost: []int{17}, broken: []int{18 + 6}},
		"upper layers":                  {lost: []int{10, 11, 12, 13, 14, 15}},
		"halves of upper layers":        {lost: []int{11, 12}},
		"upper layers and the base":     {lost: []int{11, 12, 13, 14, 15, 16}, broken: []int{17 + 6}},
		"several times":                 {lost: []int{16, 24, 40}, broken: []int{17 + 6, 25 + 6, 41 + 6}},
		"repaired":                      {lost: []int{16, 17}, repaired: map[int]int{16: 20, 17: 21}},
		"repaired in part":              {lost: []int{16, 17}, repaired: map[int]int{16: 20}, broken: []int{18 + 6}},
		"repaired but for upper layers": {lost: []int{15, 16, 17, 18}, repaired: map[int]int{16: 20, 17: 21}},
		"followed by a keyframe":        {lost: []int{16, 17}, keyframe: 20},
		"lost upstream":                 {lost: []int{16, 17}, upstream: true},
	} {
		t.Run(name, func(t *testing.T) {
			src, _ := videoSource(1)
			s := src.Stream(0)
			s.fanout.Add(new(countingSink))
			var pool Pool
			var broken []int
			lost := map[int]bool{}
			for _, n := range tc.lost {
				lost[n] = true
			}
			write := func(n, at int) {
				p := pool.Get()
				raw := p.Buffer()[:12]
				clear(raw)
				raw[0], raw[1] = 0x80, 96|uint8(n%2)<<7
				binary.BigEndian.PutUint16(raw[2:], uint16(n))
				binary.BigEndian.PutUint32(raw[4:], uint32(n/2*3000))
				raw = VP8Descriptor{Start: n%2 == 0, HasPictureID: true, PictureID: uint16(n / 2), HasTL0: true, TL0: uint8(n / 8), HasTID: true, TID: layer(n)}.Append(raw)
				key := byte(1)
				if n == 0 || tc.keyframe != 0 && n == tc.keyframe {
					key = 0
				}
				require.NoError(t, p.Parse(len(append(raw, key, 1, 2))))
				p.Arrival = time.Duration(at) * time.Millisecond
				s.Describe(p)
				s.Write(p)
				if s.Watch(p, !tc.upstream) && s.Broken(p.Arrival, 5*time.Millisecond) {
					broken = append(broken, at)
				}
				p.Release()
			}
			for n := range 64 {
				for m, before := range tc.repaired {
					if before == n {
						write(m, n)
					}
				}
				if !lost[n] {
					write(n, n)
				}
			}
			require.Equal(t, tc.broken, broken)
		})
	}
}
