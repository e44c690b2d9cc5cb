package rtpinput

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpframe"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	// videoPatience allows two retransmissions at an RTT of 100 ms. Encoders such as OBS ignore requests for keyframes, so a loss costs seconds.
	videoPatience = 300 * time.Millisecond
	// audioPatience is short, because receivers conceal a loss better than a delay.
	audioPatience = 60 * time.Millisecond
	// idleFlush is how often missing packets are given up while no others arrive.
	idleFlush = 50 * time.Millisecond
)

// Input is the frames of at most one video and one audio source. It is safe for concurrent use.
type Input struct {
	start   time.Time
	clock   rtpframe.Clock
	arrived chan struct{} // capacity 1

	mu     sync.Mutex
	format frame.Format // guarded by mu, like all below
	tracks []*rtpframe.Assembler
	video  *rtpstream.Source // nil without video
	queue  []frame.Frame
	err    error
}

var _ frame.Input = (*Input)(nil)

// New returns an input without sources.
func New() *Input { return &Input{start: time.Now(), arrived: make(chan struct{}, 1)} }

// Add subscribes to a source. If its codec is unknown, Read fails.
func (in *Input) Add(media *rtpstream.Source, channels int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.err != nil {
		return
	}
	out, patience := &sink{in: in, audio: media.Info.Audio}, videoPatience
	if out.audio {
		patience = audioPatience
	}
	track, err := rtpframe.New(rtpframe.Config{Source: media, Sink: out, Clock: &in.clock, Patience: patience, Arrived: in.arrived})
	if err != nil {
		in.endLocked(fmt.Errorf("%w: %.40q cannot be transcoded", frame.ErrCodec, media.Info.MIMEType))
		return
	}
	in.tracks, out.codec = append(in.tracks, track), track.Codec()
	if out.audio {
		in.format.Audio, in.format.SampleRate, in.format.Channels = frame.Codec(out.codec), int(media.Info.ClockRate), channels
	} else {
		in.format.Video, in.video = frame.Codec(out.codec), media
	}
}

// Format implements frame.Input.
func (in *Input) Format() frame.Format {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.format
}

// Read implements frame.Input. It does not notice the end of the sources: their owner calls Close.
func (in *Input) Read() (frame.Frame, error) {
	for {
		if f, ok, err := in.next(); ok || err != nil {
			return f, err
		}
		select {
		case <-in.arrived:
		case <-time.After(idleFlush):
		}
	}
}

// RequestKeyframe asks the encoder for a keyframe of each encoding.
func (in *Input) RequestKeyframe() {
	in.mu.Lock()
	video := in.video
	in.mu.Unlock()
	for e := 0; video != nil && e < video.Info.Encodings; e++ {
		if video.Demand().Encodings.Has(uint8(e)) {
			video.Producer().RequestKeyframe(uint8(e), rtpstream.KeyframeForRepair)
		}
	}
}

// Close implements frame.Input.
func (in *Input) Close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.err == nil {
		in.endLocked(io.EOF)
	}
}

func (in *Input) next() (f frame.Frame, ok bool, err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.queue) == 0 {
		for _, track := range in.tracks {
			track.Flush(time.Since(in.start))
		}
	}
	if len(in.queue) == 0 {
		return f, false, in.err
	}
	f, in.queue[0], in.queue = in.queue[0], frame.Frame{}, in.queue[1:]
	return f, true, nil
}

func (in *Input) endLocked(cause error) {
	for _, track := range in.tracks {
		track.Close(time.Since(in.start))
	}
	in.err, in.queue = cause, nil
	wait.Wake(in.arrived)
}

// sink queues the frames of one track. It is called under Input.mu.
type sink struct {
	in    *Input
	audio bool
	codec string
}

// Begin implements rtpframe.Sink.
func (*sink) Begin(time.Duration, rtpframe.Header) bool { return true }

// Write implements rtpframe.Sink.
func (s *sink) Write(f rtpframe.Frame) bool {
	s.in.queue = append(s.in.queue, frame.Frame{Audio: s.audio, PTS: f.At, DTS: f.At, Units: rtpframe.Units(s.codec, bytes.Clone(f.Data))})
	return true
}
