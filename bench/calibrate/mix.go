package calibrate

import (
	"time"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/bench/plan"
)

// Mix is a load to be measured.
type Mix struct {
	Name     string
	Regions  int // number of nodes, one per region
	Scenario load.Scenario
}

// Learned returns the mixes to which the costs are fitted. Each emphasizes one kind of work, once with so little load that nodes
// wake up for every packet, and once with so much that packets arrive together, which makes each one cheaper.
func Learned() []Mix {
	return []Mix{
		{"nearly idle", 1, scene("audio", 1, 1, 1, 0, 0)},
		{"two nodes nearly idle", 2, scene("audio", 1, 2, 2, 0, 0)},
		{"three nodes nearly idle", 3, scene("audio", 1, 3, 3, 0, 0)},
		{"some listeners", 1, scene("audio", 1, 1, 80, 0, 0)},
		{"listeners", 1, scene("audio", 1, 1, 500, 0, 0)},
		{"some microphones", 1, scene("audio", 40, 40, 40, 0, 0)},
		{"microphones", 1, scene("audio", 150, 150, 150, 0, 0)},
		{"five speak to many", 1, scene("audio", 1, 5, 250, 0, 0)},
		{"one camera, some watch", 1, scene("video", 1, 1, 80, 1_000_000, 3)},
		{"one camera, many watch", 1, scene("video", 1, 1, 400, 2_000_000, 3)},
		{"low resolution, many watch", 1, scene("video", 2, 6, 160, 150_000, 1)},
		{"some cameras, one watches each", 1, scene("video", 25, 25, 25, 1_000_000, 3)},
		{"cameras, one watches each", 1, scene("video", 90, 90, 90, 1_000_000, 3)},
		{"few small rooms", 1, scene("both", 10, 40, 40, 300_000, 2)},
		{"small rooms", 1, scene("both", 40, 160, 160, 300_000, 2)},
		{"seminars", 1, scene("both", 2, 8, 100, 800_000, 2)},
		{"meetings of eight", 1, scene("both", 8, 64, 64, 300_000, 2)},
		{"microphones across regions", 2, scene("audio", 40, 160, 160, 0, 0)},
		{"some cameras across regions", 2, scene("video", 4, 16, 16, 600_000, 2)},
		{"cameras across regions", 2, scene("video", 12, 48, 48, 1_000_000, 2)},
		{"one camera across regions", 2, scene("video", 1, 4, 120, 1_500_000, 1)},
		{"joins", 1, joins()},
	}
}

// Held returns the mixes that are only used to test the model.
func Held() []Mix {
	class := scene("both", 4, 12, 200, 1_200_000, 3)
	class.Layout = "speaker"
	return []Mix{
		{"classes", 1, class},
		{"meetings of five", 1, scene("both", 20, 100, 100, 500_000, 3)},
		{"meetings across regions", 2, scene("both", 20, 80, 80, 400_000, 2)},
	}
}

func scene(media string, rooms, publishers, subscribers int, rate int64, encodings int) load.Scenario {
	s := load.DefaultScenario()
	s.Media, s.Rooms, s.Publishers, s.Subscribers = media, rooms, publishers, subscribers
	if rate > 0 {
		s.VideoRate, s.Encodings = rate, encodings
	}
	s.Duration, s.Warmup = 8*time.Second, 7*time.Second // larger pictures start with a keyframe, at most 5 s apart
	return s
}

func joins() load.Scenario {
	s := scene("audio", 1, 1, 0, 0, 0)
	s.Joins, s.JoinWindow, s.Stay = 400, 10*time.Second, time.Second
	return s
}

// Expect returns the load that a plan predicts for a mix.
func Expect(m Mix, overhead float64) plan.Load {
	s := m.Scenario
	media := plan.Media{AudioRate: float64(s.AudioRate), Everything: true}
	for e := range s.Encodings {
		rate := float64(s.VideoRate)
		for range s.Encodings - 1 - e {
			rate /= 4
		}
		media.Encodings = append(media.Encodings, plan.Encoding{Height: 180 << (3 - s.Encodings + e), Bitrate: rate, Frames: 30, Packets: load.CameraPackets(int64(rate))})
	}
	perRoom := float64(s.Publishers) / float64(s.Rooms)
	media.Speaking = perRoom
	if s.Speakers > 0 {
		media.Speaking = min(perRoom, float64(s.Speakers))
	}
	media.Tiles = load.TileHeights(s.Layout, s.Publishers/s.Rooms)
	one := plan.Call{Apart: true}
	watchers, nodes := float64(s.Subscribers), float64(m.Regions)
	begin := 0.0
	if s.Joins > 0 {
		begin = float64(s.Joins) / s.JoinWindow.Seconds()
		watchers = begin * s.Stay.Seconds()
	}
	for range m.Regions {
		microphones, cameras := perRoom/nodes, perRoom/nodes
		if s.Media == "audio" {
			cameras = 0
		}
		if s.Media == "video" {
			microphones = 0
		}
		one.Microphones, one.Cameras = append(one.Microphones, microphones), append(one.Cameras, cameras)
		one.Watchers = append(one.Watchers, watchers/float64(s.Rooms)/nodes)
	}
	loads, _ := media.Loads(one, overhead)
	var all plan.Load
	for _, l := range loads {
		all = all.Plus(l)
	}
	all = all.Times(float64(s.Rooms))
	all.Joins = begin
	return all
}
