package ingest

import (
	"math"
	"sort"

	"github.com/meridian-sfu/meridian/internal/stats"
)

// offsetBeeps is the number of beeps, half a minute of them, whose median is one value of the offset.
const offsetBeeps = 15

// frame is a frame of the clip at a moment, in milliseconds since 1970.
type frame struct {
	At     float64 `json:"at"`
	Number int     `json:"number"`
}

// before returns how many frames came up to a moment.
func before(frames []frame, at float64) int {
	return sort.Search(len(frames), func(i int) bool { return frames[i].At > at })
}

// delays returns the milliseconds from the sending of each shown frame. They must be shorter than a loop.
func delays(sent, shown []frame) (all []float64) {
	for _, f := range shown {
		for i := before(sent, f.At) - 1; i >= 0; i-- {
			if sent[i].Number == f.Number {
				all = append(all, f.At-sent[i].At)
				break
			}
		}
	}
	return all
}

// offsets returns for each beep the milliseconds by which it came after its frame, within ±1 s. The frame's time is derived from the last one
// that was shown, since it may have been dropped. A beep during a freeze has no offset.
func offsets(shown []frame, beeps []float64) (all []float64) {
	const frameMS, freezeMS = 1000.0 / frameRate, 200
	for _, at := range beeps {
		if i := before(shown, at) - 1; i >= 0 && at-shown[i].At < freezeMS {
			all = append(all, math.Remainder(at-shown[i].At+float64(shown[i].Number)*frameMS, beepFrames*frameMS))
		}
	}
	return all
}

// judgeOffsets returns the median of the last offsetBeeps, and of those in a row whose median is furthest from zero.
func judgeOffsets(all []float64) (last, worst float64) {
	for end := min(offsetBeeps, len(all)); end <= len(all); end++ {
		if last = stats.Median(all[max(0, end-offsetBeeps):end]); math.Abs(last) > math.Abs(worst) {
			worst = last
		}
	}
	return last, worst
}
