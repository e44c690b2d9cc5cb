package track

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpframe"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// patience is how long a missing packet is waited for, from the arrival of a later one.
const patience = 700 * time.Millisecond

// Clock maps the wall clock of one publisher, which its sender reports tell (RFC 3550 §6.4.1), to the time of the recording, so that its
// sources stay in step whatever their delays are. It is safe for concurrent use.
type Clock struct{ clock rtpframe.Clock }

// NewClock returns the clock for a publisher's sources in one recording.
func NewClock() *Clock { return new(Clock) }

// Config says what a Recorder records, and where to.
type Config struct {
	Source        *rtpstream.Source
	Encrypted     bool   // end to end: frames are stored as they are
	Stereo        bool   // the file has two channels, else one
	Width, Height uint32 // as announced; used only if the first keyframe does not tell
	Clock         *Clock // the publisher's; nil gives the source one of its own

	// NoReplay makes video wait for a new keyframe. Otherwise it may begin with up to six seconds of pictures from before New,
	// which the first picture depends on. They are in the file, a millisecond apart.
	NoReplay bool

	// Create opens the file. Flush or Close calls it once, with the first frame.
	Create func(FileInfo) (io.WriteCloser, error)
}

// FileInfo describes a file that begins.
type FileInfo struct {
	At    time.Duration // of its first frame, since the start of the recording, in whole milliseconds
	Ext   string        // ".webm" or ".mkv"
	Codec string        // media type
}

// Stats counts what a Recorder has done up to its latest Flush.
type Stats struct {
	Frames    uint64        // written
	Bytes     uint64        // of the file
	Missing   uint64        // frames that were lost, depended on lost ones, or were malformed; an estimate for H.264, H.265 and AV1
	Malformed uint64        // frames that arrived whole and are not of the source's codec, too large, or too many
	Recovered uint64        // frames of audio that were lost and taken from redundancy
	Dropped   uint64        // packets for which there was no room, because Flush was late
	Switches  uint64        // changes of the encoding
	Jumps     uint64        // times that the publisher's timestamps were more than a second off, and arrival times took over
	Encoding  uint8         // the one that is recorded, 0 the smallest
	End       time.Duration // time of the newest frame, since the start of the recording
}

// Recorder writes one source into one file. Its methods are safe for concurrent use; Config.Create must not call Flush or Close.
type Recorder struct {
	mu     sync.Mutex
	frames *rtpframe.Assembler // guarded by mu
	out    output              // guarded by mu
	closed bool                // guarded by mu

	statsMu sync.Mutex
	stats   Stats // guarded by statsMu
}

// New subscribes to a source. It returns ErrCodec for a source that cannot be recorded.
func New(c Config) (*Recorder, error) { return newRecorder(c, time.Now) }

func newRecorder(c Config, now func() time.Time) (r *Recorder, err error) {
	if c.Source == nil || c.Create == nil {
		return nil, errors.New("track: Config needs Source and Create")
	}
	info := c.Source.Info
	codec := codecOf(info.MIMEType)
	switch {
	case codec == nil || codec.audio() != info.Audio:
		return nil, codecError(info.MIMEType)
	case codec.mime == AV1 && c.Encrypted: // RTP does not carry an AV1 frame byte for byte, and livekit-client does not encrypt it
		return nil, fmt.Errorf("track: AV1 under end-to-end encryption: %w; publish VP8, VP9 or H.264", ErrCodec)
	case c.Clock == nil:
		c.Clock = NewClock()
	}
	r = &Recorder{out: newOutput(c, codec)}
	r.frames, err = rtpframe.New(rtpframe.Config{
		Source: c.Source, Sink: &r.out, Clock: &c.Clock.clock, Patience: patience, Replay: !c.NoReplay,
		Encrypted: c.Encrypted, Width: r.out.info.Width, Height: r.out.info.Height, Now: now,
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Flush turns the packets that have arrived into frames, and writes them in one call. now is the time since the start of the
// recording, and advances like the time package's clock. After an error of Config.Create or of the file nothing more is written,
// and every call returns that error.
func (r *Recorder) Flush(now time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.frames.Flush(now)
		r.writeLocked(now)
	}
	return r.out.err
}

// Close unsubscribes, writes the frames that are whole, and closes the file. It is idempotent.
func (r *Recorder) Close(now time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.closed = true
		r.frames.Close(now)
		r.writeLocked(now)
		r.out.close()
	}
	return r.out.err
}

// Stats returns the counters. It does not wait for a Flush.
func (r *Recorder) Stats() Stats {
	r.statsMu.Lock()
	defer r.statsMu.Unlock()
	return r.stats
}

// writeLocked writes the new frames. After an error it unsubscribes.
func (r *Recorder) writeLocked(now time.Duration) {
	r.out.flush()
	s := r.frames.Stats()
	stats := Stats{
		Frames: s.Frames, Missing: s.Missing, Malformed: s.Malformed, Recovered: s.Recovered, Dropped: s.Dropped,
		Switches: s.Switches, Jumps: s.Jumps, Encoding: s.Encoding, End: s.End,
	}
	if r.out.begun() {
		stats.Bytes = uint64(r.out.writer.file.Written())
	}
	r.statsMu.Lock()
	r.stats = stats
	r.statsMu.Unlock()
	if r.out.err != nil {
		r.frames.Close(now)
	}
}
