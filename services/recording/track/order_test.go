package track

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// playTimed records a clip of 30 pictures a second at another speed. Its packets have the timestamps of display (RFC 6184 §5.1).
func (r *rig) playTimed(mime string, clip []Frame, interval time.Duration, delay func(packet) time.Duration) *take {
	p, packetize := r.publish(mime, 1), packetizer(mime, 1200)
	p.delay = delay
	k := r.record(Config{Source: p.Source, NoReplay: true})
	for i, f := range clip {
		number := (f.At + frameInterval/2) / frameInterval
		p.sendPicture(packet{timestamp: ticks(number*interval, 90000) - 9000, frame: i}, packetize(f.Data))
		r.runUntil(r.now() + interval)
	}
	r.runUntil(r.now() + 2*time.Second)
	return k
}

// displayOrder returns the indexes of frames by their times.
func displayOrder(t *testing.T, frames []Frame) (order []int) {
	for i := range frames {
		order = append(order, i)
	}
	slices.SortFunc(order, func(a, b int) int {
		require.NotEqual(t, frames[a].At, frames[b].At)
		return cmp.Compare(frames[a].At, frames[b].At)
	})
	return order
}

func TestBFramesKeepTheirTimesOfDisplay(t *testing.T) {
	for _, name := range []string{"h264-bframes.mkv", "h265-bframes.mkv"} {
		info, clip := readClip(t, name)
		want := displayOrder(t, clip)
		require.False(t, slices.IsSorted(want), "the clip has B-frames")
		for _, interval := range []time.Duration{time.Second / 60, frameInterval, time.Second / 5} {
			t.Run(fmt.Sprint(name, "/", interval), func(t *testing.T) {
				var k *take
				simulate(t, func(r *rig) {
					k = r.playTimed(info.Codec, clip, interval, lossy(.1, 100*ms, 5))
					require.NoError(t, k.Close(r.now()))
				})
				_, frames := readFile(t, k.file.Bytes())
				require.Equal(t, untimed(clip), untimed(frames))
				require.Equal(t, want, displayOrder(t, frames))
				assert.Zero(t, k.Stats().Jumps)
				for i := len(want) / 2; i < len(want); i++ {
					assert.InDelta(t, interval, frames[want[i]].At-frames[want[i-1]].At, float64(interval/10+ms), "picture %d", i)
				}
				if interval != frameInterval {
					return
				}
				out, warnings := ffprobe(t, k.file.Bytes(), "-show_entries", "frame=pts")
				assert.Empty(t, warnings)
				var times []string
				for _, i := range want {
					times = append(times, fmt.Sprint(frames[i].At.Milliseconds()))
				}
				assert.Equal(t, times, strings.Fields(strings.ReplaceAll(out, ",", "")), "the decoder puts out every picture, in the order of time")
			})
		}
	}
}
