package bwe

import (
	"math"
	"time"
)

// camera is a source with up to three encodings of three temporal layers each, at 30 frames a second. A switch to
// another encoding needs a keyframe, which arrives some time after the request.
type camera struct {
	s         *sim
	encodings []Bitrate // with all temporal layers
	noise     []float64 // current error of the measured rates

	step            int // encoding*3 + temporal layer
	wanted          int
	keyframePending bool
	frame           int
	packets         map[int]int // missing packets of incomplete frames
	shown           time.Duration
	since           time.Duration // start of the display without a pause
	frameGaps       []sample      // between displayed frames, by the time of the second one
}

// temporal has the shares of an encoding's rate up to each temporal layer.
var temporal = [3]float64{0.4, 0.6, 1}

func (s *sim) camera(priority int, encodings ...Bitrate) *camera {
	c := &camera{s: s, encodings: encodings, step: Paused, wanted: Paused, packets: map[int]int{}, noise: make([]float64, len(encodings))}
	s.cameras = append(s.cameras, c)
	s.claims = append(s.claims, Claim{Steps: make([]Step, 3*len(encodings)), Priority: priority})
	s.selected = append(s.selected, Paused)
	s.every(time.Second/30+time.Duration(s.rnd.IntN(1000)), c.picture)
	return c
}

// measure sets the measured rates. They are correct on average, with an error of some percent.
func (c *camera) measure(steps []Step) {
	for i := range steps {
		e := &c.noise[i/3]
		*e = 0.98**e + 0.006*c.s.rnd.NormFloat64()
		bits, frames := float64(c.encodings[i/3])*temporal[i%3], 7.5*float64(int(1)<<(i%3))
		packets := frames * math.Ceil(bits/frames/8/1100)
		steps[i].Rate = Bitrate((1.04*bits + 8*30*packets) * (1 + *e)) // with keyframes and headers
	}
}

// choose selects a step. A change of temporal layers and a pause take effect immediately, another encoding with its keyframe.
func (c *camera) choose(step int) {
	c.wanted = step
	switch {
	case step == Paused:
		c.step = Paused
		c.drop()
	case c.step != Paused && c.step/3 == step/3:
		c.step = step
	case !c.keyframePending:
		c.keyframePending = true
		c.s.schedule(c.s.now+120*ms, func() {
			c.keyframePending = false
			if c.wanted == Paused {
				return
			}
			if c.step == Paused {
				c.shown, c.since = c.s.now, c.s.now
			}
			if c.step == Paused || c.step/3 != c.wanted/3 {
				c.drop()
				c.step = c.wanted
				c.send(5 * float64(c.encodings[c.step/3]) / 30)
			}
		})
	case c.step != Paused && step < c.step: // until the keyframe arrives
		c.step = c.step / 3 * 3
	}
}

// drop removes the waiting packets of a paused source.
func (c *camera) drop() {
	kept := c.s.waiting[:0]
	for _, m := range c.s.waiting {
		if m.camera != c {
			kept = append(kept, m)
		}
	}
	c.s.waiting = kept
	clear(c.packets)
}

// picture sends a frame of the current step.
func (c *camera) picture() {
	c.frame++
	if c.step == Paused {
		return
	}
	layer, share := [4]int{0, 2, 1, 2}[c.frame%4], 0.0
	switch layer {
	case 0:
		share = 4 * temporal[0]
	case 1:
		share = 4 * (temporal[1] - temporal[0])
	case 2:
		share = 2 * (temporal[2] - temporal[1])
	}
	if layer > c.step%3 {
		return
	}
	if c.s.rnd.IntN(300) == 0 { // another client requested a keyframe
		share = 5
	}
	c.send(share * float64(c.encodings[c.step/3]) / 30 * math.Exp(0.2*c.s.rnd.NormFloat64()))
}

func (c *camera) send(bits float64) {
	bytes := max(60, int(bits/8))
	n := (bytes + 1099) / 1100
	c.frame += 4 // numbers of frames are unique
	c.packets[c.frame] = n
	for range n {
		c.s.waiting = append(c.s.waiting, simPacket{kind: isVideo, bytes: bytes/n + 30, camera: c, frame: c.frame, since: c.s.now})
	}
}

func (c *camera) receive(m simPacket) {
	if n, ok := c.packets[m.frame]; !ok || n > 1 {
		if ok {
			c.packets[m.frame]--
		}
		return
	}
	delete(c.packets, m.frame)
	if c.step == Paused {
		return
	}
	c.frameGaps = append(c.frameGaps, sample{c.s.now, c.s.now - c.shown})
	c.shown = c.s.now
}
