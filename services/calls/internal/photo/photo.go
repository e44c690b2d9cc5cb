// Package photo turns an image into a profile photo. The result is encoded anew, so it has nothing of the original but its pixels: no place, no
// camera and no script.
//
// # Goroutines
//
// None. One image is decoded at a time, which bounds the memory to about 400 MB.
package photo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	_ "image/png" // registers the format

	"golang.org/x/image/draw"
	_ "golang.org/x/image/webp" // registers the format

	"github.com/meridian-sfu/meridian/internal/wait"
)

// Limits of an image. A phone's photo has 12 or 50 megapixels, and 3 to 15 MB.
const (
	MaxBytes = 16 << 20
	Side     = 256 // pixels of the result

	maxJPEGPixels  = 52_000_000
	maxOtherPixels = 17_000_000 // They take up to 8 bytes each.
	quality        = 85
)

// ErrFormat is returned for anything but an image of the three formats.
var ErrFormat = errors.New("the photo is no JPEG, PNG or WebP image")

var decoding = wait.NewMutex()

// Make returns the middle square of an image, upright, as a JPEG.
func Make(ctx context.Context, data []byte) ([]byte, error) {
	size, format, err := image.DecodeConfig(bytes.NewReader(data))
	most := map[string]int{"jpeg": maxJPEGPixels, "png": maxOtherPixels, "webp": maxOtherPixels}[format]
	switch {
	case err != nil || most == 0 || size.Width < 1 || size.Height < 1:
		return nil, ErrFormat
	case size.Width > most/size.Height:
		return nil, fmt.Errorf("the photo has %d × %d pixels, at most %d million are allowed", size.Width, size.Height, most/1_000_000)
	}
	square := image.NewRGBA(image.Rect(0, 0, Side, Side))
	if err := decoding.Do(ctx, func() error {
		whole, _, err := image.Decode(bytes.NewReader(data))
		if err != nil {
			return fmt.Errorf("the photo is damaged: %w", err)
		}
		shrink(square, whole)
		return nil
	}); err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = jpeg.Encode(&out, upright(square, orientation(data)), &jpeg.Options{Quality: quality})
	return out.Bytes(), err
}

// shrink draws the middle square of an image on white. It samples a large one first, because a filter's time grows with the pixels of its source.
func shrink(to *image.RGBA, from image.Image) {
	b := from.Bounds()
	side := min(b.Dx(), b.Dy())
	middle := image.Rect(0, 0, side, side).Add(b.Min).Add(image.Pt((b.Dx()-side)/2, (b.Dy()-side)/2))
	if side > 4*Side {
		sampled := image.NewRGBA(image.Rect(0, 0, 4*Side, 4*Side))
		draw.ApproxBiLinear.Scale(sampled, sampled.Rect, from, middle, draw.Src, nil)
		from, middle = sampled, sampled.Rect
	}
	draw.Draw(to, to.Rect, image.White, image.Point{}, draw.Src)
	draw.CatmullRom.Scale(to, to.Rect, from, middle, draw.Over, nil)
}
