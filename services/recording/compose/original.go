package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

// containers lists the codecs that each extension of an Original can hold. Matroska holds all.
var containers = map[string][]string{
	".webm": {track.Opus, track.VP8, track.VP9, track.AV1},
	".mp4":  {track.Opus, track.VP9, track.AV1, track.H264, track.H265},
	".ogg":  {track.Opus},
	".mkv":  {track.Opus, track.PCMU, track.PCMA, track.VP8, track.VP9, track.AV1, track.H264, track.H265},
}

func needsFFmpeg(o Output) bool {
	ext := strings.ToLower(path.Ext(o.Path))
	return o.Format != Original || ext == ".mp4" || ext == ".ogg"
}

// joiner returns the frames of one source through all its files.
type joiner struct {
	*output
	source string
	used   map[string]bool // by the name of the file
	media  *mediaFile      // nil between files
	frame  track.Frame     // the latest
	info   track.Info      // of frame
	newest time.Duration   // the highest time of a frame so far
	keyed  bool            // media has had a keyframe
	err    error           // io.EOF after the last frame
}

// original stores a source as it was sent, with the gaps in its sound filled. Another codec begins another file.
func (o *output) original(ctx context.Context) error {
	j := &joiner{output: o, source: o.Source, used: map[string]bool{}, newest: -time.Millisecond}
	defer j.closeFile()
	if j.advance(ctx); errors.Is(j.err, io.EOF) {
		return fmt.Errorf("%w: the source has no frames", ErrEmpty)
	}
	for part := 1; j.err == nil; part++ {
		name, info := o.freeName(ctx, j.name(part)), j.info
		o.update(func(r *Result) {
			if part == 1 {
				r.Path, r.Location = name, o.store.Location(name)
			} else {
				r.More = append(slices.Clip(r.More), name)
			}
		})
		err := o.putFile(ctx, name, func(file *os.File) error {
			copyFrames := func(ctx context.Context, w io.Writer) error { return j.copy(ctx, w, info, part == 1) }
			if format := strings.ToLower(path.Ext(name))[1:]; format == "mp4" || format == "ogg" {
				return ffmpeg.Mux(ctx, file.Name(), format, 0, ffmpeg.Input{Format: "matroska", Write: copyFrames})
			}
			return copyFrames(ctx, file)
		})
		if err != nil {
			return err
		}
	}
	if errors.Is(j.err, io.EOF) {
		return nil
	}
	return j.err
}

// name returns the path of a part, with the extension that was asked for if that can hold its codec.
func (j *joiner) name(part int) string {
	base, suffix := j.Path, j.info.Ext()
	if codecs, known := containers[strings.ToLower(path.Ext(base))]; known {
		if base = withoutExt(base); slices.Contains(codecs, j.info.Codec) {
			suffix = path.Ext(j.Path)
		}
	}
	if part > 1 {
		return fmt.Sprintf("%s-%d%s", base, part, suffix)
	}
	return base + suffix
}

// copy writes frames until their codec changes. Pictures count from the first. Sound covers the whole time from the start of the
// recording, or from the change of codec, to the end of the source's last file.
func (j *joiner) copy(ctx context.Context, w io.Writer, info track.Info, first bool) error {
	frames, err := track.NewWriter(w, info)
	if err != nil {
		return err
	}
	start, length := j.frame.At, time.Duration(0)
	extend := func(to time.Duration) {
		if to > length {
			j.update(func(r *Result) { r.Duration += to - length })
			length = to
		}
	}
	write := func(f track.Frame) error {
		extend(f.At)
		return frames.Write(f)
	}
	sound := gapless{codec: info.Codec, write: write}
	if info.Audio() {
		if write = func(f track.Frame) error { return sound.add(ctx, f) }; first {
			start = 0
		}
	}
	for ; j.err == nil && j.info.Codec == info.Codec; j.advance(ctx) {
		f := j.frame
		f.At = max(f.At-start, 0)
		if err := write(f); err != nil {
			return err
		}
	}
	if j.err != nil && !errors.Is(j.err, io.EOF) {
		return j.err
	}
	if info.Audio() {
		end := j.frame.At
		if j.err != nil {
			end = j.end()
		}
		if err := sound.fill(ctx, end-start); err != nil {
			return err
		}
		extend(fromSamples(sound.cursor))
	}
	return frames.Flush()
}

// end returns when the last file of the source ends.
func (j *joiner) end() (end time.Duration) {
	plan := j.run.plan.Load()
	for _, file := range plan.Files {
		if file.Source == j.source {
			end = max(end, endOf(plan, file))
		}
	}
	return min(end, plan.End())
}

// advance reads the next frame. A file gives way to the next at that one's start, so that overlapping legs say nothing twice.
func (j *joiner) advance(ctx context.Context) {
	for j.err == nil {
		plan := j.run.plan.Load()
		next, more := j.nextFile(plan)
		if j.media == nil {
			j.openFile(ctx, next, more, plan.Ended)
			continue
		}
		f, err := j.media.next()
		switch {
		case err != nil:
			j.failFile(ctx, j.media.name, err)
		case more && f.At >= next.At && endOf(plan, next) < endOf(plan, j.media.of):
			j.used[next.Name] = true // a leg that began later and ended earlier adds nothing
			fallthrough
		case !more || f.At < next.At:
			if j.keyed = j.keyed || f.Keyframe; j.keyed {
				if f.At >= j.media.last { // it is no B-frame
					f.At = max(f.At, j.newest+time.Millisecond)
					j.newest = f.At
				}
				j.frame, j.info = f, j.media.info
				j.info.Encrypted = false
				return
			}
		default:
			j.closeFile()
		}
	}
}

func endOf(plan *scene.Plan, file scene.File) time.Duration {
	return cmp.Or(plan.Ends[file.Name], maxLength)
}

func (j *joiner) nextFile(plan *scene.Plan) (scene.File, bool) {
	for _, file := range plan.Files {
		if j.source = cmp.Or(j.source, file.Source); file.Source == j.source && !j.used[file.Name] {
			return file, true
		}
	}
	return scene.File{}, false
}

func (j *joiner) openFile(ctx context.Context, file scene.File, exists, ended bool) {
	switch {
	case exists:
		var err error
		j.used[file.Name], j.keyed = true, false
		if j.media, err = j.run.openMedia(ctx, file, func(bool) {}); err != nil {
			j.failFile(ctx, file.Name, err)
		}
	case ended:
		j.err = io.EOF
	default:
		j.err = wait.Sleep(ctx, followPoll)
	}
}

// failFile ends a file. A damaged file costs only its own rest.
func (j *joiner) failFile(ctx context.Context, name string, err error) {
	j.closeFile()
	switch {
	case ctx.Err() != nil || ofStorage(err) || errors.Is(err, ErrNeedsKey):
		j.err = cmp.Or(ctx.Err(), err)
	case !errors.Is(err, io.EOF):
		j.run.warn(name, err)
	}
}

func (j *joiner) closeFile() {
	if j.media != nil {
		j.media.close()
		j.media = nil
	}
}
