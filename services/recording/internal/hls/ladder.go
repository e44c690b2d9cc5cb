package hls

import (
	"fmt"
	"image"
	"math"
	"slices"
	"time"
)

// Buffer is the size of a video encoder's rate buffer (VBV), as a time at its highest bit rate. No segment exceeds that rate by more.
const Buffer = 300 * time.Millisecond

// Rendition is one quality of a broadcast.
type Rendition struct {
	Name      string
	Size      image.Point // zero without video
	VideoKbps int         // at most
}

// Ladder returns the renditions of a picture, the largest first: the picture itself, and those of some heights that are at most three
// quarters of its own. The height of a portrait picture is its width.
func Ladder(size image.Point, kbps int, heights []int) []Rendition {
	if size == (image.Point{}) {
		return []Rendition{{Name: "audio"}}
	}
	full := min(size.X, size.Y)
	ladder := []Rendition{{fmt.Sprint(full, "p"), size, kbps}}
	for _, height := range slices.Backward(slices.Compact(slices.Sorted(slices.Values(heights)))) {
		scale := float64(height) / float64(full)
		if even := func(n int) int { return 2 * int(math.Round(float64(n)*scale/2)) }; scale <= 0.75 {
			// A smaller picture needs more bits for each pixel.
			ladder = append(ladder, Rendition{fmt.Sprint(height, "p"), image.Pt(even(size.X), even(size.Y)), max(20, int(float64(kbps)*math.Pow(scale, 1.5)))})
		}
	}
	return ladder
}

// Stream describes a broadcast. It is the same for all runs.
type Stream struct {
	Renditions []Rendition
	Segment    time.Duration // whole seconds
	Framerate  int
	AudioKbps  int       // 0 without audio
	Start      time.Time // of the segment with the index 0
}

// ceiling returns the bit rate that no segment of a rendition exceeds.
func (s *Stream) ceiling(r Rendition) int {
	const boxes = 16_000 // the headers of a fragment with 60 frames and 47 packets of audio in each second
	video := float64(r.VideoKbps) * 1000 * (1 + Buffer.Seconds()/s.Segment.Seconds())
	return int(video) + s.AudioKbps*1200 + boxes // ffmpeg's AAC keeps its rate only on average
}
