package compose

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
)

// stretch is the unit in which work is kept.
const stretch = 2 * time.Second

// workPrefix begins the names of all files that a job makes in its WorkDir. It removes no others.
const workPrefix = "compose-"

var errBusy = errors.New("another process composes")

// workDir holds what a job has encoded so far: a log of packets for each codec, one of pictures for each JPEG output, and a log of marks.
type workDir struct {
	path      string
	temporary bool
	marks     *packetLog
	logs      map[ffmpeg.Codec]*packetLog
	stills    map[int]stills // by the index of the output

	resumeAt time.Duration // what lies before is kept
	mixer    mixer         // as it was a stretch before resumeAt
}

// mark is the state at the start of a stretch.
type mark struct {
	Digest string `json:"digest"` // of the settings and the scene: work is kept as far as these are the same
	Mixer  *mixer `json:"mixer"`
}

func digest(values ...any) string {
	data, _ := json.Marshal(values) // of plain values
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:8])
}

func (r *run) digestAt(plan *scene.Plan, t time.Duration) string {
	j, s := r.job, plan.At(t)
	var images [][4]int
	for i, o := range j.Outputs {
		if o.Format == JPEG {
			images = append(images, [4]int{i, o.ImageSeconds, o.ImageWidth, o.ImageHeight})
		}
	}
	return digest(j.ID, plan.Start, j.Width, j.Height, j.Framerate, j.VideoKbps, j.AudioKbps, r.keyframeFrames(), s.Light, s.Card, s.Tiles, s.Sounds,
		j.Profile, j.VideoQuality, j.SampleRate, j.AlternateChannels, j.Verbatim, images)
}

// openWorkDir locks the folder, and keeps the stretches that are complete in all codecs.
func (r *run) openWorkDir(codecs []ffmpeg.Codec) (_ *workDir, err error) {
	w := &workDir{path: r.job.WorkDir, temporary: r.job.WorkDir == "", logs: map[ffmpeg.Codec]*packetLog{}, stills: map[int]stills{}}
	defer func() {
		if err != nil {
			w.close(false)
			err = fmt.Errorf("work folder: %w", err)
		}
	}()
	if w.temporary {
		w.path, err = os.MkdirTemp("", "meridian-compose-")
	} else {
		err = os.MkdirAll(w.path, 0o700)
	}
	if err != nil {
		return nil, err
	}
	if w.marks, err = openPacketLog(w.name("marks")); err != nil {
		return nil, err
	}
	if !tryLock(w.marks.file) {
		return nil, fmt.Errorf("%w in %s", errBusy, w.path)
	}
	w.remove("output-")
	plan := r.plan.Load()
	stretches, _ := w.marks.scan(func(index int64, data []byte) bool {
		var m mark
		return json.Unmarshal(data, &m) == nil && m.Digest == r.digestAt(plan, time.Duration(index)*stretch)
	})
	w.resumeAt = min(time.Duration(stretches)*stretch, max(plan.Horizon-1, 0))
	for _, codec := range codecs {
		log, err := openPacketLog(w.name(string(codec)))
		if err != nil {
			return nil, err
		}
		packets, _ := log.scan(func(int64, []byte) bool { return true })
		w.logs[codec], w.resumeAt = log, min(w.resumeAt, max(0, r.packetTime(codec, packets)))
	}
	for i, o := range r.job.Outputs {
		if o.Format != JPEG {
			continue
		}
		log, err := openPacketLog(w.name(fmt.Sprint("jpeg-", i)))
		if err != nil {
			return nil, err
		}
		pictures, _ := log.scan(func(int64, []byte) bool { return true })
		w.stills[i], w.resumeAt = stills{o, log}, min(w.resumeAt, o.imageTime(int(pictures)))
	}
	w.resumeAt = w.resumeAt.Truncate(stretch)
	for r.frameIndex(w.resumeAt)%r.keyframeFrames() != 0 { // an encoder begins with a keyframe
		w.resumeAt -= stretch
	}
	return w, w.rewind(r)
}

// rewind drops what follows resumeAt. The sound is mixed again from a stretch earlier, to prime its encoders.
func (w *workDir) rewind(r *run) error {
	marks := max(0, int64(w.resumeAt/stretch)-1)
	w.marks.scan(func(index int64, data []byte) bool {
		return index < marks || index == marks && marks > 0 && json.Unmarshal(data, &mark{Mixer: &w.mixer}) == nil
	})
	errs := []error{w.marks.keep(marks)}
	for _, codec := range []ffmpeg.Codec{ffmpeg.H264, ffmpeg.VP8, ffmpeg.AAC, ffmpeg.Opus, ffmpeg.MP3} {
		if log := w.logs[codec]; log != nil {
			errs = append(errs, log.keep(r.packetsBefore(codec, w.resumeAt)))
		} else {
			w.remove(string(codec)) // later marks would not describe it
		}
	}
	for _, s := range w.stills {
		errs = append(errs, s.log.keep(s.imagesBefore(w.resumeAt)))
	}
	if w.resumeAt == 0 {
		w.remove("hls-")
	}
	return errors.Join(errs...)
}

func (w *workDir) name(of string) string { return filepath.Join(w.path, workPrefix+of) }

// tempFile makes an empty file for an output. Its name is new, since the ffmpeg of a killed process may still write to an old one.
func (w *workDir) tempFile() (*os.File, error) { return os.CreateTemp(w.path, workPrefix+"output-") }

func (w *workDir) remove(prefix string) {
	entries, _ := os.ReadDir(w.path)
	for _, e := range entries {
		if ok, _ := filepath.Match(workPrefix+prefix+"*", e.Name()); ok && !e.IsDir() {
			_ = os.Remove(filepath.Join(w.path, e.Name()))
		}
	}
}

func (w *workDir) close(done bool) {
	if done || w.temporary {
		w.remove("")
		_ = os.Remove(w.path) // unless it holds files of others
	}
	for _, log := range w.logs {
		_ = log.file.Close()
	}
	for _, s := range w.stills {
		_ = s.log.file.Close()
	}
	if w.marks != nil {
		_ = w.marks.file.Close()
	}
}
