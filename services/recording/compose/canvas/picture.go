package canvas

import "image"

// Picture is three planes without padding: Y, and Cb and Cr of half the width and height. The zero Picture is none.
type Picture struct {
	Size image.Point // even
	Pix  []byte
}

// color is Y, Cb and Cr.
type color [3]byte

// rgb converts by BT.601 to limited range.
func rgb(r, g, b int) color {
	return color{byte(16 + (66*r+129*g+25*b+128)>>8), byte(128 + (112*b-38*r-74*g+128)>>8), byte(128 + (112*r-94*g-18*b+128)>>8)}
}

// NewPicture returns a picture of zeros.
func NewPicture(size image.Point) Picture { return Picture{size, make([]byte, size.X*size.Y*3/2)} }

// plane is one of the planes of a picture, whose coordinates are those of the picture shifted right.
type plane struct {
	pix           []byte
	stride, shift int
}

func (p Picture) planes() [3]plane {
	n := p.Size.X * p.Size.Y
	return [3]plane{{p.Pix[:n], p.Size.X, 0}, {p.Pix[n : n+n/4], p.Size.X / 2, 1}, {p.Pix[n+n/4:], p.Size.X / 2, 1}}
}

// row returns the part of a row of the plane that lies in r.
func (p plane) row(r image.Rectangle, y int) []byte {
	start := (r.Min.Y>>p.shift+y)*p.stride + r.Min.X>>p.shift
	return p.pix[start : start+r.Dx()>>p.shift]
}

func (p Picture) bounds() image.Rectangle { return image.Rectangle{Max: p.Size} }

func (p Picture) fill(r image.Rectangle, c color) {
	r = r.Intersect(p.bounds())
	for i, plane := range p.planes() {
		for y := range r.Dy() >> plane.shift {
			row := plane.row(r, y)
			if y > 0 {
				copy(row, plane.row(r, 0))
				continue
			}
			for x := range row {
				row[x] = c[i]
			}
		}
	}
}

// surround fills what lies between two rectangles.
func (p Picture) surround(outer, inner image.Rectangle, c color) {
	p.fill(image.Rect(outer.Min.X, outer.Min.Y, outer.Max.X, inner.Min.Y), c)
	p.fill(image.Rect(outer.Min.X, inner.Max.Y, outer.Max.X, outer.Max.Y), c)
	p.fill(image.Rect(outer.Min.X, inner.Min.Y, inner.Min.X, inner.Max.Y), c)
	p.fill(image.Rect(inner.Max.X, inner.Min.Y, outer.Max.X, inner.Max.Y), c)
}

// put copies a picture to r, which has its size.
func (p Picture) put(r image.Rectangle, src Picture) {
	from := src.planes()
	for i, plane := range p.planes() {
		for y := range r.Dy() >> plane.shift {
			copy(plane.row(r, y), from[i].row(src.bounds(), y))
		}
	}
}

// stretch scales a picture to r by taking the nearest pixels. It serves until the decoder delivers the size of a new tile.
func (p Picture) stretch(r image.Rectangle, src Picture) {
	from := src.planes()
	for i, plane := range p.planes() {
		rows, step := r.Dy()>>plane.shift, src.Size.X<<16/r.Dx()
		for y := range rows {
			to, row := plane.row(r, y), from[i].row(src.bounds(), y*(src.Size.Y>>plane.shift)/rows)
			for x := range to {
				to[x] = row[x*step>>16]
			}
		}
	}
}

// shade darkens r, and takes most of its colour.
func (p Picture) shade(r image.Rectangle) {
	black := rgb(0, 0, 0)
	for i, plane := range p.planes() {
		for y := range r.Dy() >> plane.shift {
			row := plane.row(r, y)
			for x, v := range row {
				row[x] = byte((int(v) + 3*int(black[i])) >> 2)
			}
		}
	}
}

// write blends a brightness through a mask whose corner is at a point.
func (p Picture) write(at image.Point, mask *image.Alpha, luma byte) {
	r := mask.Rect.Add(at).Intersect(p.bounds())
	plane := p.planes()[0]
	for y := range r.Dy() {
		row, alpha := plane.row(r, y), mask.Pix[mask.PixOffset(r.Min.X-at.X, r.Min.Y-at.Y+y):]
		for x, v := range row {
			if a := int(alpha[x]); a != 0 {
				row[x] = byte((int(v)*(255-a) + int(luma)*a) / 255)
			}
		}
	}
}
