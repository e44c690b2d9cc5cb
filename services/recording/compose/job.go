package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// Errors that callers tell apart. errors.Is finds them in the errors of Run, Exec and Submit.
var (
	ErrNoFFmpeg = ffmpeg.ErrMissing
	ErrNeedsKey = errors.New("the call was encrypted end to end: compose it with its key, by 'meridian compose --key'")
	ErrEmpty    = errors.New("nothing was recorded")
)

// Defaults and limits of a Job.
const (
	DefaultWidth          = 1280
	DefaultHeight         = 720
	DefaultFramerate      = 30
	CrowdFramerate        = 15
	CrowdPictures         = 5
	DefaultAudioKbps      = 128
	DefaultSegmentSeconds = 4
	MaxOutputs            = 16  // at once
	MaxListedOutputs      = 100 // with the streams that were removed

	defaultImageSeconds = 10
	imageFramerate      = 5 // of a job that makes only JPEG: a picture is then within 100 ms of its time
	maxFragmentSeconds  = 10
	maxRenditions       = 5
)

// sampleRates are those that both AAC and MP3 have.
var sampleRates = []int{8000, 11025, 12000, 16000, 22050, 24000, 32000, 44100, 48000}

// Job says what to make of a recording. Its JSON holds secrets.
type Job struct {
	ID    string         `json:"id"` // the recording's folder in Store
	Store storage.Config `json:"store"`
	// Within is a folder of Store that takes its place for the recording and the outputs. The queue of workers stays in Store itself.
	Within string `json:"within,omitempty"`

	// Layout is the layout at the start; "" means that of the recording, or else grid. Layout events of the timeline change it, unless
	// FixedLayout is set.
	Layout      string `json:"layout,omitempty"`
	FixedLayout bool   `json:"fixed_layout,omitempty"`

	AudioOnly bool `json:"audio_only,omitempty"`
	VideoOnly bool `json:"video_only,omitempty"`
	Width     int  `json:"width,omitempty"`      // pixels, even, 160 to 3840; 0: DefaultWidth
	Height    int  `json:"height,omitempty"`     // pixels, even, 90 to 3840; 0: DefaultHeight
	VideoKbps int  `json:"video_kbps,omitempty"` // at most; 0: 3000 at 720p, and in proportion to the pixels
	AudioKbps int  `json:"audio_kbps,omitempty"` // 16 to 320; 0: DefaultAudioKbps

	// KeyframeSeconds is the interval of keyframes, up to 60; 0: 2. HLS shortens it until each segment begins with a keyframe.
	KeyframeSeconds float64 `json:"keyframe_seconds,omitempty"`
	Profile         string  `json:"profile,omitempty"`       // of H.264: "main" or "high"; "": Constrained Baseline
	VideoQuality    int     `json:"video_quality,omitempty"` // the encoder's constant rate factor, 1 (best) to 51; 0: 24 for H.264, 10 for VP8
	// SampleRate is that of AAC, MP3 and WebSocket, in Hz; 0: 48000. Opus always has 48000, and a file's header names this rate as the original.
	SampleRate int `json:"sample_rate,omitempty"`
	// AlternateChannels puts the sources of sound on the left and the right in turn. Otherwise the timeline gives each its channel.
	AlternateChannels bool `json:"alternate_channels,omitempty"`
	// Verbatim is for the recording of one source: its sound is not levelled, and a WebSocket is told when it is muted.
	Verbatim bool `json:"verbatim,omitempty"`

	// Framerate is 1 to 60. 0 means DefaultFramerate, but CrowdFramerate for a job that is not live and shows CrowdPictures or more at
	// once: decoding them takes most of the time, and half the frames keep the whole near four times real time on two cores.
	Framerate int `json:"framerate,omitempty"`

	// Live follows the recording while it grows, until its Ended event. Closing Finish ends it earlier, with complete outputs, whereas
	// the end of the context is an interruption. Only Run heeds Finish.
	Live   bool            `json:"live,omitempty"`
	Finish <-chan struct{} `json:"-"`

	Key string `json:"key,omitempty"` // of an end-to-end encrypted call: the passphrase, or a link that ends in #key=…

	// WorkDir is a folder for this job alone. What is encoded stays there after an interruption, and the same job goes on from it. It
	// is removed after success. "": a temporary folder.
	WorkDir string `json:"work_dir,omitempty"`

	Outputs []Output `json:"outputs"`

	// Renditions are the heights of FragmentedHLS's smaller renditions. Those above three quarters of the picture's are left out.
	Renditions []int `json:"renditions,omitempty"`
	// Leg and Node are those of the recording. Of two composers of FragmentedHLS, that of the later leg publishes.
	Leg  int    `json:"leg,omitempty"`
	Node string `json:"node,omitempty"`
	// OwnDisk says that the composers of other nodes have another Store.
	OwnDisk bool `json:"own_disk,omitempty"`

	// OnlyPublic keeps streams and the buckets of outputs to public addresses and to those in Networks. NotLocal also
	// allows private networks. Guard sets them.
	OnlyPublic bool           `json:"only_public,omitempty"`
	NotLocal   bool           `json:"not_local,omitempty"`
	Networks   []netip.Prefix `json:"networks,omitempty"`

	// AwaitsStreams lets streams be added to a job that has none, or no output at all.
	AwaitsStreams bool `json:"awaits_streams,omitempty"`
	// Latest, if set, is asked from time to time for the present Outputs of a live job. Streams that were appended begin, and those
	// that got a RemovedAt end. Run, Exec and Submit heed it.
	Latest func() []Output `json:"-"`
}

// Format is the kind of an Output.
type Format string

// The formats.
const (
	MP4       Format = "mp4"      // H.264 and AAC, with the index first
	WebM      Format = "webm"     // VP8 and Opus
	OGG       Format = "ogg"      // Opus
	HLS       Format = "hls"      // H.264 and AAC in MPEG-TS segments
	RTMP      Format = "rtmp"     // H.264 and AAC
	WHIP      Format = "whip"     // H.264 and Opus
	Original  Format = "original" // one source, its legs joined, not transcoded
	MP3       Format = "mp3"
	JPEG      Format = "jpeg"      // a picture at intervals
	SRT       Format = "srt"       // H.264 and AAC in MPEG-TS
	WebSocket Format = "websocket" // samples of 16 bits, little-endian, stereo

	FragmentedHLS Format = "hls-fmp4" // H.264 in several renditions and AAC, in segments of fragmented MP4, for a CDN
)

// Suffix is how the segments of HLS, or the pictures of JPEG, are told apart.
type Suffix string

// The suffixes. The zero Suffix counts: _00000, _00001.
const (
	TimeSuffix Suffix = "time" // the time in UTC, to the millisecond: _20060102150405000
	NoSuffix   Suffix = "none" // JPEG: each picture replaces the one before
)

// Output is a file or a stream to be made.
type Output struct {
	Format Format `json:"format"`
	// Path names the file, or HLS's playlist, in Store, and is the prefix of JPEG's files. The path of an Original ends in .webm, .mkv, .mp4 or .ogg, or else gets the
	// extension that suits its codec.
	Path  string          `json:"path,omitempty"`
	Store *storage.Config `json:"store,omitempty"` // nil: the job's
	// URL is rtmp[s]://host/app/key, or WHIP's http[s]:// endpoint with the bearer token as its fragment or password, or
	// srt://host:port with options, or ws[s]://.
	URL       string    `json:"url,omitempty"`
	StreamID  string    `json:"stream_id,omitempty"` // the caller's name for a stream
	AddedAt   time.Time `json:"added_at,omitzero"`   // of a stream that the job did not begin with
	RemovedAt time.Time `json:"removed_at,omitzero"` // of a stream that is no longer sent
	// Generation counts the removed streams that had this index before.
	Generation int `json:"generation,omitempty"`

	Opus   bool   `json:"opus,omitempty"`   // MP4: Opus in place of AAC
	Suffix Suffix `json:"suffix,omitempty"` // HLS and JPEG

	ImageSeconds int `json:"image_seconds,omitempty"` // JPEG: the interval, 1 to 86400; 0: 10
	ImageWidth   int `json:"image_width,omitempty"`   // JPEG: pixels, 16 to 3840; 0: in proportion to ImageHeight, or else the job's
	ImageHeight  int `json:"image_height,omitempty"`  // JPEG: likewise

	SegmentSeconds int    `json:"segment_seconds,omitempty"` // HLS: 1 to 60; 0: DefaultSegmentSeconds. FragmentedHLS: 1 to 10; 0: 1
	SegmentPrefix  string `json:"segment_prefix,omitempty"`  // HLS: segments are PREFIX_00000.ts in Store; "": Path without its extension
	LivePlaylist   string `json:"live_playlist,omitempty"`   // HLS: the path of a second playlist, of the newest segments only

	// Directory has the files of FragmentedHLS, and no others. Path and LivePlaylist get copies of its multivariant playlists.
	Directory string `json:"directory,omitempty"`
	PublicURL string `json:"public_url,omitempty"` // of Directory, for the caller
	LiveOnly  bool   `json:"live_only,omitempty"`  // FragmentedHLS: only the latest segments are kept

	Source string `json:"source,omitempty"` // Original: the ID of the source; "": the first that was recorded
}

// Progress says how far a job is.
type Progress struct {
	Done    time.Duration `json:"done"`
	Total   time.Duration `json:"total"` // 0 while the recording grows
	Outputs []Result      `json:"outputs,omitempty"`
}

// Result is the state of an Output.
type Result struct {
	Path     string        `json:"path,omitempty"`
	Location string        `json:"location,omitempty"` // for people; a stream's URL without its secrets
	Size     int64         `json:"size,omitempty"`     // bytes
	Duration time.Duration `json:"duration,omitempty"`
	Segments int           `json:"segments,omitempty"` // of HLS, or the pictures of JPEG
	More     []string      `json:"more,omitempty"`     // Original: the paths of further files, one for each change of codec
	Warnings []string      `json:"warnings,omitempty"` // the sources that could not be read, and why
	Error    string        `json:"error,omitempty"`    // this output failed, and the others went on

	Redials    int       `json:"redials,omitempty"`    // a stream's attempts to connect again
	RedialedAt time.Time `json:"redialed_at,omitzero"` // the latest of them
	Generation int       `json:"generation,omitempty"` // of its Output
}

// Available reports whether a usable ffmpeg is on PATH. The error wraps ErrNoFFmpeg.
func Available() error { return ffmpeg.Available() }

// CheckFFmpeg is Available with the further encoders that the job's outputs need.
func (j *Job) CheckFFmpeg() error {
	if slices.ContainsFunc(j.Outputs, func(o Output) bool { return o.Format == MP3 }) {
		return ffmpeg.AvailableWithMP3()
	}
	return Available()
}

// CheckLayout returns an error that lists the layouts if name is none of them. "" is the default.
func CheckLayout(name string) error {
	_, err := scene.ParseLayout(name)
	return err
}

// CheckRenditions returns the problem of a Job's Renditions.
func CheckRenditions(heights []int) error {
	if len(heights) > maxRenditions || slices.ContainsFunc(heights, func(h int) bool { return h < 90 || h > 2160 || h%2 != 0 }) {
		return fmt.Errorf("renditions: name up to %d even heights from 90 to 2160, such as [720, 360, 180]", maxRenditions)
	}
	return nil
}

// Fragmented reports whether an output is FragmentedHLS.
func (j *Job) Fragmented() bool {
	return slices.ContainsFunc(j.Outputs, func(o Output) bool { return o.Format == FragmentedHLS })
}

// Validate returns all problems of the job. They name no secrets.
func (j Job) Validate() error {
	problems := []error{CheckLayout(j.Layout), j.Store.Validate(), CheckRenditions(j.Renditions)}
	check := func(ok bool, format string, args ...any) {
		if !ok {
			problems = append(problems, fmt.Errorf(format, args...))
		}
	}
	within := func(name string, value, least, most int) {
		check(value == 0 || value >= least && value <= most, "%s: %d is not between %d and %d", name, value, least, most)
	}
	check(validPath(j.ID), "id: %q is not the name of a recording", j.ID)
	check(j.Within == "" || validPath(j.Within), "within: %q is not the name of a folder", j.Within)
	check(!j.AudioOnly || !j.VideoOnly, "audio_only and video_only exclude each other")
	within("width", j.Width, 160, 3840)
	within("height", j.Height, 90, 3840)
	check(j.Width%2 == 0 && j.Height%2 == 0, "size: %dx%d is odd, and H.264 needs an even width and height", j.Width, j.Height)
	within("framerate", j.Framerate, 1, 60)
	within("video_bitrate", j.VideoKbps, 50, 50_000)
	within("audio_bitrate", j.AudioKbps, 16, 320)
	within("video_quality", j.VideoQuality, 1, 51)
	check(j.KeyframeSeconds >= 0 && j.KeyframeSeconds <= 60, "key_frame_interval: %v is not between 0 and 60 seconds", j.KeyframeSeconds)
	check(j.Profile == "" || j.Profile == "main" || j.Profile == "high", "profile: %.20q is neither main nor high", j.Profile)
	check(j.SampleRate == 0 || slices.Contains(sampleRates, j.SampleRate), "audio_frequency: %d is none of %v", j.SampleRate, sampleRates)
	n := len(slices.DeleteFunc(slices.Clone(j.Outputs), Output.removed))
	check((len(j.Outputs) > 0 || j.AwaitsStreams) && n <= MaxOutputs, "outputs: there are %d, and there must be 1 to %d", n, MaxOutputs)
	check(len(j.Outputs) <= MaxListedOutputs, "outputs: more than %d are listed", MaxListedOutputs)
	for i, o := range j.Outputs[:min(len(j.Outputs), MaxListedOutputs)] {
		if o.removed() {
			continue
		}
		if err := o.validate(); err != nil {
			problems = append(problems, fmt.Errorf("output %d: %w", i+1, err))
		}
		soundOnly := o.Format == OGG || o.Format == MP3 || o.Format == WebSocket
		check(!soundOnly || !j.VideoOnly, "output %d: %s holds only sound, and the job is video_only", i+1, strings.ToUpper(string(o.Format)))
		check(o.Format != JPEG || !j.AudioOnly, "output %d: JPEG holds only pictures, and the job is audio_only", i+1)
		for _, earlier := range j.Outputs[:i] {
			same := o.Path != "" && o.Path == earlier.Path && *cmp.Or(o.Store, &j.Store) == *cmp.Or(earlier.Store, &j.Store)
			check(o.Format != FragmentedHLS || earlier.Format != FragmentedHLS, "output %d: a recording has one output of HLS in fragmented MP4", i+1)
			check(!same, "output %d: %q is the path of another output", i+1, o.Path)
		}
	}
	return errors.Join(problems...)
}

func (j Job) withDefaults() Job {
	j.Store, j.Within = j.Store.Below(j.Within), ""
	j.Width, j.Height = cmp.Or(j.Width, DefaultWidth), cmp.Or(j.Height, DefaultHeight)
	j.AudioKbps, j.SampleRate = cmp.Or(j.AudioKbps, DefaultAudioKbps), cmp.Or(j.SampleRate, ffmpeg.SampleRate)
	j.VideoKbps = cmp.Or(j.VideoKbps, max(300, 3000*j.Width*j.Height/(DefaultWidth*DefaultHeight)))
	return j
}

// framerate returns the job's frame rate, or else the default for a plan.
func (j Job) framerate(plan *scene.Plan) int {
	if len(j.Outputs) > 0 && !j.TakesStreams() && !slices.ContainsFunc(j.Outputs, func(o Output) bool { return o.Format != JPEG }) {
		return imageFramerate
	}
	if j.Framerate == 0 && !j.Live && plan.MostPictures() >= CrowdPictures {
		return CrowdFramerate
	}
	return cmp.Or(j.Framerate, DefaultFramerate)
}

func (o Output) validate() error {
	switch o.Format {
	case RTMP, WHIP, SRT, WebSocket:
		return o.validateURL()
	case MP4, WebM, OGG, MP3, HLS, JPEG, Original:
	case FragmentedHLS:
		switch {
		case !validPath(o.Directory):
			return errors.New("directory: it is not a path within the storage")
		case o.SegmentSeconds < 0 || o.SegmentSeconds > maxFragmentSeconds:
			return fmt.Errorf("segment_duration: %d is not between 1 and %d seconds, as fragmented MP4 needs", o.SegmentSeconds, maxFragmentSeconds)
		case o.Suffix != "":
			return errors.New("suffix: segments of fragmented MP4 are numbered")
		}
	default:
		return fmt.Errorf("no format %q: the formats are mp4, webm, ogg, mp3, hls, hls-fmp4, jpeg, rtmp, srt, whip, websocket and original", o.Format)
	}
	for i, name := range []string{o.Path, o.SegmentPrefix, o.LivePlaylist} {
		if (i == 0 || name != "") && !validPath(name) {
			return fmt.Errorf("%q is not a path within the storage, such as calls/monday.mp4", name)
		}
	}
	switch {
	case o.SegmentSeconds < 0 || o.SegmentSeconds > 60:
		return fmt.Errorf("segment_duration: %d is not between 1 and 60 seconds", o.SegmentSeconds)
	case o.ImageSeconds < 0 || o.ImageSeconds > 86400:
		return fmt.Errorf("capture_interval: %d is not between 1 and 86400 seconds", o.ImageSeconds)
	case slices.ContainsFunc([]int{o.ImageWidth, o.ImageHeight}, func(n int) bool { return n != 0 && (n < 16 || n > 3840) }):
		return fmt.Errorf("width and height: %dx%d is not between 16 and 3840", o.ImageWidth, o.ImageHeight)
	case o.Suffix != "" && o.Suffix != TimeSuffix && (o.Suffix != NoSuffix || o.Format != JPEG):
		return fmt.Errorf("suffix: %s has no %.20q", o.Format, o.Suffix)
	case o.LivePlaylist == o.Path:
		return errors.New("live_playlist: it must differ from the playlist")
	case o.Store != nil:
		return o.Store.Validate()
	}
	return nil
}

func validPath(name string) bool {
	return fs.ValidPath(name) && name != "." && !strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r == '\\' })
}

func withoutExt(name string) string { return strings.TrimSuffix(name, path.Ext(name)) }
