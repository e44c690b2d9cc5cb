package compose

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/broadcast"
	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

// output is an Output while it is made.
type output struct {
	Output
	run     *run
	index   int
	work    *workDir
	store   *storage.Store
	sources []broadcast.Source      // one for each of its codecs
	pass    *pass                   // nil if it needs none
	stop    context.CancelCauseFunc // set when it starts
}

// produce makes the output, and notes its result.
func (o *output) produce(ctx context.Context) {
	err := o.openStore(ctx)
	switch {
	case err != nil:
	case o.Format.Stream():
		err = o.stream(ctx)
	case o.Format == HLS:
		err = o.hls(ctx)
	case o.Format == FragmentedHLS:
		err = o.fragmented(ctx)
	case o.Format == JPEG:
		err = o.images(ctx)
	case o.Format == Original:
		err = o.original(ctx)
	default:
		err = o.file(ctx)
	}
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil && !errors.Is(err, errRemoved) {
		o.update(func(r *Result) { r.Error, o.run.errs[o.index] = err.Error(), err })
	}
}

func (o *output) update(change func(*Result)) {
	o.run.mu.Lock()
	defer o.run.mu.Unlock()
	change(&o.run.results[o.index])
}

// openStore refuses a storage that will not take the result before the work is done. A bucket that is away may be back by then,
// and so may the storage of the recording.
func (o *output) openStore(ctx context.Context) (err error) {
	if o.Format.Stream() {
		return nil
	}
	if o.store = o.run.store; o.Store != nil {
		if o.store, err = o.run.job.openOutputStore(*o.Store); err != nil {
			return err
		}
	}
	o.update(func(r *Result) { r.Path, r.Location = o.Path, o.store.Location(o.Path) })
	if err := o.store.Check(ctx); !errors.Is(err, storage.ErrUnavailable) || o.Store != nil && o.Store.S3.Bucket == "" {
		return err
	}
	return nil
}

func (o *output) put(ctx context.Context, name string, content io.ReadSeeker) error {
	return patiently(ctx, func() error {
		if _, err := content.Seek(0, io.SeekStart); err != nil {
			return err
		}
		return o.store.Put(ctx, name, content)
	})
}

// putFile has a file written in the work folder, stores it, and adds its size to the result.
func (o *output) putFile(ctx context.Context, name string, write func(*os.File) error) error {
	file, err := o.work.tempFile()
	if err != nil {
		return err
	}
	defer func() { _, _ = file.Close(), os.Remove(file.Name()) }()
	if err := write(file); err != nil {
		return err
	}
	size, err := file.Seek(0, io.SeekEnd)
	if err == nil {
		err = o.put(ctx, name, file)
	}
	if err == nil {
		o.update(func(r *Result) { r.Size += size })
	}
	return err
}

// file makes an MP4, a WebM, an OGG or an MP3.
func (o *output) file(ctx context.Context) error {
	var inputs []ffmpeg.Input
	var lead time.Duration
	codecs := o.run.codecsOf(o.Output)
	n := len(codecs) // of the codecs that reach ffmpeg as MPEG-TS, which come first
	if other := slices.IndexFunc(codecs, func(c ffmpeg.Codec) bool { return c != ffmpeg.H264 && c != ffmpeg.AAC }); other >= 0 {
		n = other
	}
	if n > 0 {
		inputs = append(inputs, ffmpeg.Input{Format: "mpegts", Write: func(ctx context.Context, w io.Writer) error {
			write, err := broadcast.MPEGTS(w, o.run.streamOf(codecs[:n]))
			if err != nil {
				return err
			}
			return each(ctx, merge(o.sources[:n]), write)
		}})
		lead = -o.run.packetTime(codecs[n-1], 0)
	}
	for i := n; i < len(codecs); i++ {
		if codecs[i] == ffmpeg.MP3 {
			inputs = append(inputs, mp3Input(o.sources[i]))
		} else {
			inputs = append(inputs, o.matroska(codecs[i], o.sources[i]))
		}
	}
	err := o.putFile(ctx, o.Path, func(file *os.File) error { return ffmpeg.Mux(ctx, file.Name(), string(o.Format), lead, inputs...) })
	if err == nil {
		o.update(func(r *Result) { r.Duration = o.run.plan.Load().Horizon })
	}
	return err
}

func mp3Input(source broadcast.Source) ffmpeg.Input {
	return ffmpeg.Input{Format: "mp3", Write: func(ctx context.Context, w io.Writer) error {
		return each(ctx, source, func(p broadcast.Packet) error {
			_, err := w.Write(p.Data)
			return err
		})
	}}
}

// matroska returns the packets of VP8 or Opus as an input.
func (o *output) matroska(codec ffmpeg.Codec, source broadcast.Source) ffmpeg.Input {
	info := track.Info{Codec: track.VP8, Width: uint32(o.run.job.Width), Height: uint32(o.run.job.Height)}
	if codec == ffmpeg.Opus {
		head := binary.LittleEndian.AppendUint16([]byte("OpusHead\x01\x02"), uint16(codec.Priming()))
		head = append(binary.LittleEndian.AppendUint32(head, uint32(o.run.job.SampleRate)), 0, 0, 0)
		info = track.Info{Codec: track.Opus, Channels: 2, CodecPrivate: head}
	}
	return ffmpeg.Input{Format: "matroska", Write: func(ctx context.Context, w io.Writer) error {
		frames, err := track.NewWriter(w, info)
		if err != nil {
			return err
		}
		err = each(ctx, source, func(p broadcast.Packet) error {
			return frames.Write(track.Frame{At: (p.At - o.run.packetTime(codec, 0)).Round(time.Millisecond), Keyframe: p.Keyframe, Data: p.Data})
		})
		return errors.Join(err, frames.Flush())
	}}
}

func each(ctx context.Context, source broadcast.Source, do func(broadcast.Packet) error) error {
	for {
		p, err := source(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = do(p)
		}
		if err != nil {
			return err
		}
	}
}

// streamOf describes packets of these codecs.
func (r *run) streamOf(codecs []ffmpeg.Codec) broadcast.Stream {
	return broadcast.Stream{Video: codecs[0].Video(), Audio: !codecs[len(codecs)-1].Video(), SampleRate: r.job.SampleRate}
}

// partName returns the path of a segment or a picture of a recording that began at start.
func (o Output) partName(index int, start time.Time) string {
	prefix, ext, at := cmp.Or(o.SegmentPrefix, withoutExt(o.Path)), ".ts", time.Duration(index)*o.segmentLength()
	if o.Format == JPEG {
		prefix, ext, at = o.Path, ".jpeg", o.imageTime(index)
	}
	switch o.Suffix {
	case NoSuffix:
		return prefix + ext
	case TimeSuffix:
		return prefix + "_" + strings.Replace(start.Add(at).UTC().Format("20060102150405.000"), ".", "", 1) + ext
	}
	return fmt.Sprintf("%s_%05d%s", prefix, index, ext)
}
