package bill

import (
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/bench/plan"
)

// cameraFPS is the frame rate of the cameras in web/e2e/billed.mjs.
const cameraFPS = 20

// planned returns the bytes for each participant-minute that the planner predicts for a scene, from its defaults and the codec in shown.
func planned(s Scene, lines int, shown string) float64 {
	in := plan.DefaultInput()
	m := &in.Media
	for i := range m.Encodings {
		m.Encodings[i].Frames = cameraFPS
	}
	if lines == 540 {
		m.Encodings[2] = plan.Encoding{Height: 540, Bitrate: 800e3, Frames: cameraFPS}
	}
	m.Speaking, m.Tiles = 1, slices.Repeat([]int{lines / s.Tile}, s.People)
	if strings.HasPrefix(shown, "VP9") {
		m.Codec = "vp9"
	}
	if s.Direct {
		in.Direct, in.Minutes = 1, 1e6 // The measurement begins after the change to the direct path.
	}
	c := plan.Call{Cameras: make([]float64, 2), Watchers: make([]float64, 2), Apart: s.Cameras < s.People}
	for i := range s.People {
		if i < s.Cameras {
			c.Cameras[i%2]++
		}
		if i >= s.Cameras || !c.Apart {
			c.Watchers[i%2]++
		}
	}
	c.Microphones = c.Cameras
	return in.BytesOut(c, plan.DefaultCalibration()) * 60 / float64(s.People)
}
