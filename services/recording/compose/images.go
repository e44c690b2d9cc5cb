package compose

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"image"
	"image/jpeg"
	"io"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/canvas"
)

const (
	// firstImage is the time of the first picture. At the very start the cameras have sent none.
	firstImage  = time.Second
	jpegQuality = 85
)

func (o Output) imageInterval() time.Duration {
	return time.Duration(cmp.Or(o.ImageSeconds, defaultImageSeconds)) * time.Second
}

func (o Output) imageTime(index int) time.Duration {
	return firstImage + time.Duration(index)*o.imageInterval()
}

func (o Output) imagesBefore(t time.Duration) int64 {
	return int64((t - firstImage + o.imageInterval() - 1) / o.imageInterval())
}

func (o Output) imageSize(frame image.Point) image.Point {
	size := image.Pt(o.ImageWidth, o.ImageHeight)
	switch {
	case size == image.Point{}:
		return frame
	case size.X == 0:
		size.X = min(max(2, size.Y*frame.X/frame.Y), 3840)
	case size.Y == 0:
		size.Y = min(max(2, size.X*frame.Y/frame.X), 3840)
	}
	return size
}

// stills keeps the pictures of a JPEG output in the work folder, so that a slow storage does not hold up the painter.
type stills struct {
	Output
	log *packetLog
}

// take keeps a frame if a picture is due at its time.
func (s stills) take(frame canvas.Picture, t time.Duration) error {
	if t < firstImage || (t-firstImage)%s.imageInterval() != 0 {
		return nil
	}
	var b bytes.Buffer
	if err := jpeg.Encode(&b, fitImage(frame, s.imageSize(frame.Size)), &jpeg.Options{Quality: jpegQuality}); err != nil {
		return err
	}
	s.log.append(b.Bytes())
	return nil
}

// fitImage scales a frame into a size, between black bars if their shapes differ. Each pixel is the mean of those that it covers, and
// is widened from the limited range of video to the full one of JPEG.
func fitImage(frame canvas.Picture, size image.Point) *image.YCbCr {
	out := image.NewYCbCr(image.Rectangle{Max: size}, image.YCbCrSubsampleRatio444)
	for i := range out.Cb {
		out.Cb[i], out.Cr[i] = 128, 128
	}
	in := frame.Size
	shown := image.Pt(min(size.X, (size.Y*in.X+in.Y-1)/in.Y), min(size.Y, (size.X*in.Y+in.X-1)/in.X))
	corner, pixels := size.Sub(shown).Div(2), in.X*in.Y
	for _, plane := range []struct {
		from, to        []byte
		size            image.Point
		zero, span, mid int
	}{
		{frame.Pix, out.Y, in, 16, 219, 0},
		{frame.Pix[pixels:], out.Cb, in.Div(2), 128, 224, 128},
		{frame.Pix[pixels+pixels/4:], out.Cr, in.Div(2), 128, 224, 128},
	} {
		for y := range shown.Y {
			top := y * plane.size.Y / shown.Y
			bottom := max(top+1, (y+1)*plane.size.Y/shown.Y)
			for x := range shown.X {
				left := x * plane.size.X / shown.X
				right, sum := max(left+1, (x+1)*plane.size.X/shown.X), 0
				for row := top; row < bottom; row++ {
					for _, v := range plane.from[row*plane.size.X+left : row*plane.size.X+right] {
						sum += int(v) - plane.zero
					}
				}
				value := plane.mid + sum*255/(plane.span*(bottom-top)*(right-left))
				plane.to[(corner.Y+y)*size.X+corner.X+x] = byte(min(max(value, 0), 255))
			}
		}
	}
	return out
}

// images stores each picture as soon as it is taken.
func (o *output) images(ctx context.Context) error {
	next := o.work.stills[o.index].log.reader()
	for index := 0; ; index++ {
		data, err := next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = o.put(ctx, o.partName(index, o.run.plan.Load().Start), bytes.NewReader(data))
		}
		if err != nil {
			return err
		}
		o.update(func(r *Result) { r.Segments, r.Size, r.Duration = index+1, r.Size+int64(len(data)), o.imageTime(index) })
	}
}
