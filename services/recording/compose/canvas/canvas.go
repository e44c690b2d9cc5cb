package canvas

import (
	"image"

	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

const maxCachedTexts = 512

type theme struct{ background, tile, text, speaking color }

var themes = map[bool]theme{ // by Scene.Light
	false: {rgb(17, 17, 17), rgb(42, 42, 42), rgb(240, 240, 240), rgb(64, 156, 255)},
	true:  {rgb(245, 245, 245), rgb(218, 218, 218), rgb(24, 24, 24), rgb(0, 102, 220)},
}

// Canvas paints frames of one size.
type Canvas struct {
	frame Picture
	shown scene.Scene
	fonts fonts
	texts map[textKey]*image.Alpha
}

type textKey struct {
	text          string
	height, width int
}

// New returns a canvas of an even size.
func New(size image.Point) *Canvas {
	c := &Canvas{frame: NewPicture(size), texts: map[textKey]*image.Alpha{}}
	c.frame.fill(c.frame.bounds(), themes[false].background)
	return c
}

// Close closes the installed fonts that were needed.
func (c *Canvas) Close() { c.fonts.close() }

// Paint paints a scene, with one picture for each of its tiles. A tile without a picture shows the name. The result is valid until
// the next call.
func (c *Canvas) Paint(s *scene.Scene, pictures []Picture) Picture {
	theme := themes[s.Light]
	if !c.shown.Same(s) {
		c.shown = *s
		c.frame.fill(c.frame.bounds(), theme.background)
		if s.Card != "" {
			c.centre(c.frame.bounds(), s.Card, theme)
		}
	}
	for i, tile := range s.Tiles {
		if pictures[i].Pix == nil {
			c.frame.fill(tile.Place, theme.tile)
			c.centre(tile.Place, tile.Name, theme)
			if tile.Muted {
				c.label(tile.Place, "muted")
			}
		} else {
			shown := c.fit(tile.Place, pictures[i], theme)
			if 2*shown.Dx() < tile.Place.Dx() { // too narrow for a name
				shown = tile.Place
			}
			if !tile.Plain {
				c.label(shown, caption(tile))
			}
		}
		if tile.Speaking {
			c.frame.surround(tile.Place, tile.Place.Inset(max(2, c.frame.Size.Y/360&^1)), theme.speaking)
		}
	}
	return c.frame
}

func caption(tile scene.Tile) string {
	switch {
	case tile.File.Kind == timeline.Screen:
		return tile.Name + " · screen"
	case tile.Muted:
		return tile.Name + " · muted"
	}
	return tile.Name
}

// fit shows a whole picture in the middle of a place, and returns where.
func (c *Canvas) fit(place image.Rectangle, p Picture, theme theme) image.Rectangle {
	size, room := p.Size, place.Size()
	fits := size.X <= room.X && size.Y <= room.Y && (size.X >= room.X-2 || size.Y >= room.Y-2)
	if !fits {
		size = image.Pt(max(2, min(room.X, room.Y*size.X/size.Y)&^1), max(2, min(room.Y, room.X*size.Y/size.X)&^1))
	}
	r := image.Rectangle{Max: size}.Add(place.Min).Add(image.Pt((room.X-size.X)/2&^1, (room.Y-size.Y)/2&^1))
	c.frame.surround(place, r, theme.background)
	if fits {
		c.frame.put(r, p)
	} else {
		c.frame.stretch(r, p)
	}
	return r
}

// centre writes large in the middle of a place.
func (c *Canvas) centre(place image.Rectangle, text string, theme theme) {
	height := min(max(place.Dy()/8, 8), place.Dx()/14, c.frame.Size.Y/14)
	mask := c.text(text, height, place.Dx()-height)
	c.frame.write(place.Min.Add(place.Size().Sub(mask.Rect.Size()).Div(2)), mask, theme.text[0])
}

// label writes small on a dark ground in the lower left corner of a place, if there is room.
func (c *Canvas) label(place image.Rectangle, text string) {
	height := max(8, min(place.Dy()/10, min(c.frame.Size.X, c.frame.Size.Y)/36))
	pad := height / 2 &^ 1
	mask := c.text(text, height, place.Dx()-4*pad)
	size := image.Pt((mask.Rect.Dx()+2*pad)&^1, (mask.Rect.Dy()+1)&^1)
	if r := (image.Rectangle{Max: size}).Add(image.Pt(place.Min.X+pad, place.Max.Y-pad-size.Y)); r.In(place) {
		c.frame.shade(r)
		c.frame.write(r.Min.Add(image.Pt(pad, 0)), mask, rgb(255, 255, 255)[0])
	}
}

func (c *Canvas) text(text string, height, width int) *image.Alpha {
	key := textKey{text, height, width}
	if c.texts[key] == nil {
		if len(c.texts) >= maxCachedTexts {
			clear(c.texts)
		}
		c.texts[key] = c.fonts.draw(text, height, width)
	}
	return c.texts[key]
}
