package scene

import (
	"fmt"
	"image"
	"math"
	"slices"
	"strings"
)

// Limits of what is shown. Everybody is heard.
const (
	MaxGridTiles = 25
	MaxStrip     = 5 // small tiles beside the speaker
)

// The arrangements of tiles.
const (
	Grid          = "grid"           // all alike
	Speaker       = "speaker"        // a shared screen or else the speaker large, the others in a strip
	SingleSpeaker = "single-speaker" // a shared screen or else the speaker, alone
	Presentation  = "presentation"   // a shared screen with the speaker in a corner; Speaker while nobody shares
)

// Layout is an arrangement and its colours.
type Layout struct {
	Name  string
	Light bool
}

// ParseLayout reads the name of a layout, which may end in -dark or -light as those of LiveKit's default template do. "" is Grid.
func ParseLayout(name string) (Layout, error) {
	if name == "" {
		return Layout{Name: Grid}, nil
	}
	base, light := strings.CutSuffix(name, "-light")
	if !light {
		base = strings.TrimSuffix(name, "-dark")
	}
	if !slices.Contains([]string{Grid, Speaker, SingleSpeaker, Presentation}, base) {
		return Layout{}, fmt.Errorf("no layout %.40q: the layouts are grid, speaker, single-speaker and presentation, also with -dark or -light", name)
	}
	return Layout{base, light}, nil
}

// Sizes returns all sizes that a tile can have on a canvas.
func Sizes(canvas image.Point) []image.Point {
	stage, strip := stageAndStrip(canvas, 1)
	sizes := []image.Point{canvas, stage.Size(), strip[0].Size(), corner(canvas).Size()}
	for n := 2; n <= MaxGridTiles; n++ {
		if size := grid(canvas, n)[0].Size(); !slices.Contains(sizes, size) {
			sizes = append(sizes, size)
		}
	}
	return sizes
}

// All positions and sizes are even, because two by two pixels share their colour.
func even(n int) int { return n &^ 1 }

func spacing(canvas image.Point) int { return max(2, even(min(canvas.X, canvas.Y)/90)) }

// wide returns the largest size of 16:9 within a size.
func wide(x, y int) image.Point {
	return image.Pt(max(2, even(min(x, y*16/9))), max(2, even(min(y, x*9/16))))
}

func at(x, y int, size image.Point) image.Rectangle {
	return image.Rectangle{Max: size}.Add(image.Pt(even(x), even(y)))
}

// grid returns n equal places, as large as possible, with centred rows.
func grid(canvas image.Point, n int) []image.Rectangle {
	if n == 1 {
		return []image.Rectangle{{Max: canvas}}
	}
	gap := spacing(canvas)
	var cell image.Point
	var columns, rows int
	for c := 1; c <= n; c++ {
		r := int(math.Ceil(float64(n) / float64(c)))
		if size := wide((canvas.X-gap)/c-gap, (canvas.Y-gap)/r-gap); size.X > cell.X || size.X == cell.X && r < rows {
			cell, columns, rows = size, c, r
		}
	}
	places := make([]image.Rectangle, n)
	for i := range places {
		row := i / columns
		inRow := min(columns, n-row*columns)
		left, top := (canvas.X+gap-inRow*(cell.X+gap))/2, (canvas.Y+gap-rows*(cell.Y+gap))/2
		places[i] = at(left+i%columns*(cell.X+gap), top+row*(cell.Y+gap), cell)
	}
	return places
}

// stageAndStrip returns a large place, and n small ones: to its right, or below it on an upright canvas.
func stageAndStrip(canvas image.Point, n int) (stage image.Rectangle, strip []image.Rectangle) {
	gap := spacing(canvas)
	if canvas.X < canvas.Y {
		cell := wide((canvas.X-gap)/MaxStrip-gap, canvas.Y)
		for i := range n {
			strip = append(strip, at((canvas.X+gap-n*(cell.X+gap))/2+i*(cell.X+gap), canvas.Y-gap-cell.Y, cell))
		}
		return image.Rect(gap, gap, canvas.X-gap, canvas.Y-2*gap-cell.Y), strip
	}
	cell := wide(canvas.X/4, (canvas.Y-gap)/MaxStrip-gap)
	for i := range n {
		strip = append(strip, at(canvas.X-gap-cell.X, (canvas.Y+gap-n*(cell.Y+gap))/2+i*(cell.Y+gap), cell))
	}
	size := wide(canvas.X-3*gap-cell.X, canvas.Y-2*gap)
	return at(gap, (canvas.Y-size.Y)/2, size), strip
}

// corner returns the place of the picture in the picture.
func corner(canvas image.Point) image.Rectangle {
	size, margin := wide(canvas.X/4, canvas.Y/4), 2*spacing(canvas)
	return at(canvas.X-margin-size.X, canvas.Y-margin-size.Y, size)
}
