package layers

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// sentLayer is an encoding of VP8 with a picture every 100 ms.
type sentLayer struct {
	width, bytes   int // a width of 0 is unreadable
	from, keyframe int // numbers of its first picture, and of its only keyframe
}

func TestRanking(t *testing.T) {
	for name, c := range map[string]struct {
		layers  []sentLayer
		want    []int // layers from the lowest to the highest
		decided []int // numbers of the pictures at which ranks are given
	}{
		"by size, at once":    {[]sentLayer{{320, 10, 0, 0}, {80, 30, 0, 0}, {240, 20, 0, 0}, {160, 40, 0, 0}}, []int{1, 3, 2, 0}, []int{0}},
		"equal sizes by rate": {[]sentLayer{{320, 30, 0, 0}, {320, 10, 0, 0}, {80, 90, 0, 0}}, []int{2, 1, 0}, []int{5}},
		"unreadable by rate":  {[]sentLayer{{0, 30, 0, 0}, {0, 10, 0, 0}, {0, 20, 0, 0}}, []int{1, 2, 0}, []int{5}},
		"a late keyframe":     {[]sentLayer{{320, 10, 0, 20}, {80, 30, 0, 0}}, []int{1, 0}, []int{20}},
		"no keyframe":         {[]sentLayer{{320, 30, 0, 99}, {80, 10, 0, 99}}, []int{1, 0}, []int{30}},
		"a slower encoder":    {[]sentLayer{{320, 10, 0, 0}, {80, 10, 3, 3}}, []int{1, 0}, []int{3}},
		"growing bandwidth":   {[]sentLayer{{320, 10, 20, 20}, {160, 10, 20, 20}, {80, 10, 0, 0}}, []int{2, 1, 0}, []int{5, 20}},
	} {
		t.Run(name, func(t *testing.T) {
			var pool rtpstream.Pool
			var order, decided []int
			r := NewRanking("video/VP8", len(c.layers))
			for i := range c.layers {
				order = append(order, i)
			}
			for n := range 40 {
				now, noted := time.Second+time.Duration(n)*100*time.Millisecond, false
				for e, i := range order {
					l := c.layers[i]
					if n < l.from || r.Ranked(uint8(e)) {
						continue
					}
					raw := []byte{0x80, 96, 0, byte(n), 0, 0, byte(n), 0, 0, 0, 0, 1, 0x10, 0x10, 0, 0, 0x9d, 0x01, 0x2a}
					raw = append(binary.LittleEndian.AppendUint16(raw, uint16(l.width)), 45, 0)
					p := pool.Get()
					require.NoError(t, p.Parse(copy(p.Buffer(), append(raw, make([]byte, l.bytes)...))))
					p.Keyframe, noted = n == l.keyframe, true
					require.Equal(t, n < l.keyframe, r.Note(uint8(e), p, now))
				}
				if !noted {
					continue
				}
				if former := r.Rank(now, false); former != nil {
					for e, was := range former {
						former[e] = order[was]
					}
					order, decided = former, append(decided, n)
				}
			}
			require.Equal(t, c.want, order)
			require.Equal(t, c.decided, decided)
		})
	}
}
