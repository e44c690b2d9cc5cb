package scene

import (
	"image"
	"slices"
	"sort"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// File is a media file of the recording.
type File struct {
	Name             string // in the recording's folder
	Identity, Source string
	Kind             timeline.Kind
	Encrypted        bool
	At               time.Duration // from which its timestamps count
	Channel          timeline.Channel
}

// Tile is a place in the picture.
type Tile struct {
	Place    image.Rectangle
	Name     string // of the participant
	File     File   // without a Name if there is no picture
	Speaking bool
	Muted    bool // the microphone is muted
	Plain    bool // a picture is shown without a caption
}

// Scene is what is seen and heard from At until the next scene.
type Scene struct {
	At     time.Duration
	Light  bool
	Card   string // a text in place of all tiles
	Tiles  []Tile // later ones cover earlier ones
	Sounds []File
}

// Same reports whether two scenes differ in nothing but their time.
func (s *Scene) Same(o *Scene) bool {
	return s.Light == o.Light && s.Card == o.Card && slices.Equal(s.Tiles, o.Tiles) && slices.Equal(s.Sounds, o.Sounds)
}

// Plan is all that a timeline says so far.
type Plan struct {
	Scenes []Scene                  // at least one, in the order of time; the last has no end
	Files  []File                   // in the order of time
	Ends   map[string]time.Duration // by name, of the files that have ended or whose leg has

	Start    time.Time     // of the recording
	Horizon  time.Duration // the time of the last event
	Ended    bool
	Attended bool // somebody joined
}

// End returns the length of the recording if nothing is added to it.
func (p *Plan) End() time.Duration {
	if p.Ended {
		return p.Horizon
	}
	return p.Horizon + legGrace
}

// Index returns the index of the scene at a time.
func (p *Plan) Index(t time.Duration) int {
	return max(0, sort.Search(len(p.Scenes), func(i int) bool { return p.Scenes[i].At > t })-1)
}

// At returns the scene at a time.
func (p *Plan) At(t time.Duration) *Scene { return &p.Scenes[p.Index(t)] }

// Between returns the scenes from one time to another, both included.
func (p *Plan) Between(from, to time.Duration) []Scene {
	return p.Scenes[p.Index(from) : p.Index(max(from, to))+1]
}

// Size returns the size of the largest tile that shows a file between two times, or zero if none does.
func (p *Plan) Size(file string, from, to time.Duration) (size image.Point) {
	for _, s := range p.Between(from, to) {
		for i := range s.Tiles {
			if t := &s.Tiles[i]; t.File.Name == file && t.Place.Dx() > size.X {
				size = t.Place.Size()
			}
		}
	}
	return size
}

// MostPictures returns the largest number of files that are shown at once.
func (p *Plan) MostPictures() (most int) {
	for _, s := range p.Scenes {
		n := 0
		for _, t := range s.Tiles {
			if t.File.Name != "" {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}
