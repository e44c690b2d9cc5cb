package compose

import (
	"cmp"
	"context"
	"errors"
	"image"
	"io"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/canvas"
	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

const (
	pictureQueue    = 16
	maxBacklogBytes = 32 << 20
	maxHeldPictures = 16               // by a decoder, to put them in order (H.264 §A.3.1)
	maxCrashes      = 5                // of one file's decoders
	idleDecoder     = 10 * time.Second // a source that has been hidden for this long gives up its decoder at a keyframe
	frozenCamera    = 2 * time.Second  // the name replaces the last picture of a camera's file after this time
)

// videoSource delivers the pictures of one file, each in the size of its tile. Frames that no tile shows are decoded only if a later
// frame needs them, and are never scaled.
type videoSource struct {
	feed[canvas.Picture]
	spare chan []byte

	// Owned by the painter.
	current timed[canvas.Picture]
	shown   time.Duration // when last
}

func newVideoSource(ctx context.Context, r *run, file scene.File, from time.Duration) *videoSource {
	s := &videoSource{spare: make(chan []byte, pictureQueue), shown: from}
	s.start(ctx, r, file, pictureQueue, (&videoReader{videoSource: s, from: from}).read)
	return s
}

// picture returns the picture that is nearest in time to a frame of the output, or else the latest before it.
func (s *videoSource) picture(t time.Duration, limit patience) canvas.Picture {
	for {
		item, ok := s.next(t+s.run.frameTime(1)/2, limit)
		if !ok {
			break
		}
		select {
		case s.spare <- s.current.value.Pix:
		default:
		}
		s.current = item
	}
	if s.shown = t; s.closed && s.file.Kind == timeline.Camera && t > s.current.at+frozenCamera {
		return canvas.Picture{}
	}
	return s.current.value
}

// videoReader is the state of the goroutine that reads a videoSource's file.
type videoReader struct {
	*videoSource
	from    time.Duration // nothing is shown before
	info    track.Info
	held    track.Frame   // the latest frame, until the time of the next is known; without Data if there is none
	kept    time.Duration // the time of the latest frame that was held
	backlog []track.Frame // frames that the decoder needs before another
	bytes   int           // of backlog
	intact  bool          // the decoder or the backlog has a keyframe and all frames since
	wanted  atomic.Int64  // the time of the latest frame that is shown
	crashes int
	err     error

	reordered bool // the file has B-frames
	trailing  int  // frames that the decoder may still need before it puts out the last picture that is shown

	decoder *ffmpeg.VideoDecoder // nil until a frame is shown
	decoded chan error           // the end of decoder's output
}

func (v *videoReader) read(ctx context.Context) error {
	m, err := v.run.openMedia(ctx, v.file, func(starved bool) {
		if starved {
			v.release(ctx, max(v.held.At, v.from)+liveDelay)
		}
		v.setStarved(starved)
	})
	if err != nil {
		return err
	}
	defer m.close()
	v.info = m.info
	for err == nil && v.err == nil {
		var f track.Frame
		if f, err = m.next(); err == nil && !v.surplus(f) {
			// If the next frame is a B-frame, the one that is shown next is still to come. It is no further away than that one.
			v.reordered = v.reordered || f.At < v.held.At
			v.release(ctx, v.held.At+(f.At-v.held.At).Abs())
			v.held, v.kept = f, f.At
		}
	}
	v.release(ctx, maxLength)
	return cmp.Or(v.err, v.finishDecoder(), err)
}

// surplus reports whether a camera has enough frames for the output without this one, which then is not even decoded.
func (v *videoReader) surplus(f track.Frame) bool {
	return v.file.Kind == timeline.Camera && (f.At-v.kept).Abs() <= v.run.frameTime(1)*3/5 && disposable(v.info.Codec, f.Data)
}

// release passes the held frame on, which is the source's picture until a time.
func (v *videoReader) release(ctx context.Context, until time.Duration) {
	f := v.held
	v.held = track.Frame{}
	if f.Data == nil || !f.Keyframe && !v.intact || v.err != nil {
		return
	}
	if f.Keyframe {
		clear(v.backlog)
		v.backlog, v.bytes, v.intact = v.backlog[:0], 0, true
	}
	var size image.Point
	half := v.run.frameTime(1) / 2
	if first, end := v.run.frameIndex(max(f.At, v.from)+half), v.run.frameIndex(until+half); first < end {
		size = v.run.plan.Load().Size(v.file.Name, v.run.frameTime(first), v.run.frameTime(end-1))
	}
	var err error
	switch {
	case size.X > 0 || v.bytes+len(f.Data) > maxBacklogBytes:
		err = v.decode(ctx, f, size)
	case v.trailing > 0 && v.decoder != nil:
		v.trailing--
		err = v.decode(ctx, f, size)
	case disposable(v.info.Codec, f.Data):
	case f.Keyframe && f.At > time.Duration(v.wanted.Load())+idleDecoder:
		err = v.finishDecoder()
		fallthrough
	default:
		v.backlog, v.bytes = append(v.backlog, f), v.bytes+len(f.Data)+64
	}
	if err == nil {
		return
	}
	// The name takes the place of the picture until a keyframe gives a new decoder its chance.
	err = cmp.Or(v.finishDecoder(), err)
	v.intact, v.crashes = false, v.crashes+1
	if v.err = cmp.Or(v.send(ctx, f.At, canvas.Picture{}), ctx.Err()); v.err == nil {
		v.run.warn(v.file.Name, err)
	}
	if v.crashes == maxCrashes {
		v.err = err
	}
}

func (v *videoReader) decode(ctx context.Context, f track.Frame, size image.Point) (err error) {
	if v.decoder == nil {
		if v.decoder, err = ffmpeg.NewVideoDecoder(ctx, v.info, scene.Sizes(image.Pt(v.run.job.Width, v.run.job.Height))); err != nil {
			return err
		}
		decoder, decoded := v.decoder, make(chan error, 1)
		v.decoded = decoded
		go func() {
			err := v.deliver(ctx, decoder)
			decoder.Close()
			decoded <- err
		}()
	}
	for _, earlier := range v.backlog {
		if err := v.decoder.Write(earlier, image.Point{}); err != nil {
			return err
		}
		v.touch()
	}
	clear(v.backlog)
	v.backlog, v.bytes = v.backlog[:0], 0
	if size.X > 0 {
		v.wanted.Store(max(v.wanted.Load(), int64(f.At)))
		v.owes.Store(true)
		if v.reordered {
			v.trailing = maxHeldPictures
		}
	}
	return v.decoder.Write(f, size)
}

// deliver runs in a goroutine of its own for each decoder.
func (v *videoReader) deliver(ctx context.Context, decoder *ffmpeg.VideoDecoder) error {
	defer v.owes.Store(false)
	for {
		var buf []byte
		select {
		case buf = <-v.spare:
		default:
		}
		p, err := decoder.Read(buf)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = v.send(ctx, p.At, canvas.Picture{Size: p.Size, Pix: p.Pix})
		}
		if err != nil {
			return err
		}
		v.owes.Store(p.At < time.Duration(v.wanted.Load()))
	}
}

// finishDecoder waits for the last pictures of the decoder, if there is one.
func (v *videoReader) finishDecoder() error {
	if v.decoder == nil {
		return nil
	}
	v.decoder.CloseInput()
	v.decoder = nil
	return <-v.decoded
}
