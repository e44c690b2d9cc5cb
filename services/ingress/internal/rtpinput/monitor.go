package rtpinput

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/videoheader"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	// Rates are measured over measureInterval, and for the first time over firstMeasure.
	firstMeasure    = time.Second
	measureInterval = 3 * time.Second
)

var errUnpublished = errors.New("the participant may no longer publish its tracks")

// Monitor measures at most one video and one audio source. It is safe for concurrent use.
type Monitor struct {
	mu      sync.Mutex
	tracks  []*meter  // guarded by mu, like all below
	heardAt time.Time // when Measure last found new packets, or the start
	began   bool
	closed  bool
}

// Figures describe a source. They are zero before its first packet.
type Figures struct {
	Arrives   bool
	Bitrate   uint32
	Size      videoheader.Size
	FrameRate float64

	OverCeiling bool // The node drops an encoding, because the publisher exceeds its bitrate ceiling.
}

// Measurement is the result of Monitor.Measure.
type Measurement struct {
	Video, Audio Figures
	Heard        bool // since the last one
}

// NewMonitor returns a monitor without sources.
func NewMonitor(now time.Time) *Monitor { return &Monitor{heardAt: now} }

// Add begins to measure a source.
func (m *Monitor) Add(media *rtpstream.Source) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return
	}
	t := &meter{media: media}
	if m.tracks = append(m.tracks, t); !media.Info.Audio {
		t.sub = media.Subscribe(t)
		t.sub.SetDemand(rtpstream.Everything(rtpstream.AllEncodings))
	}
}

// Measure returns the figures. Call it a few times a second. The error says why the stream cannot go on, and may wrap frame.ErrSilent or
// frame.ErrBitrate.
func (m *Monitor) Measure(now time.Time) (out Measurement, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	open, dropped := 0, false
	for _, t := range m.tracks {
		select {
		case <-t.media.Done():
			continue
		default:
		}
		open++
		t.figures.OverCeiling = t.media.Blocked().Has(uint8(t.media.Info.Encodings - 1))
		dropped = dropped || t.media.Muted() || t.figures.OverCeiling // Such packets are not counted.
		out.Heard = t.measure(now) || out.Heard
		if t.media.Info.Audio {
			out.Audio = t.figures
		} else {
			out.Video = t.figures
		}
	}
	if m.began = m.began || out.Heard; out.Heard || dropped {
		m.heardAt = now
	}
	switch {
	case open == 0 && len(m.tracks) > 0:
		err = errUnpublished
	case int64(out.Video.Bitrate)+int64(out.Audio.Bitrate) > frame.MaxGrossBitrate:
		err = fmt.Errorf("%w: the stream has more than %d Mbit/s: lower the bitrate, and send a file in real time", frame.ErrBitrate, frame.MaxBitrate/1_000_000)
	case now.Sub(m.heardAt) < frame.SilenceTimeout:
	case m.began:
		err = fmt.Errorf("%w: the stream stalled for %v: check the sender and its network", frame.ErrSilent, frame.SilenceTimeout)
	default:
		err = fmt.Errorf("%w: no audio or video arrived within %v: check that the sender has a source, and reaches the node's media port", frame.ErrSilent, frame.SilenceTimeout)
	}
	return out, err
}

// Close unsubscribes.
func (m *Monitor) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	for _, t := range m.tracks {
		if t.sub != nil {
			t.sub.Close()
		}
	}
}

// meter measures one source.
type meter struct {
	media *rtpstream.Source
	sub   *rtpstream.Subscription // nil for audio
	sizes [rtpstream.MaxEncodings]keyframeSize

	figures  Figures
	packets  uint64
	since    time.Time // of the rates that are being measured; zero before the first packet
	before   [rtpstream.MaxEncodings]rtpstream.Stats
	measured bool
}

// keyframeSize is the size that the latest keyframe of an encoding states.
type keyframeSize struct {
	size    atomic.Uint64 // width << 32 | height
	pending atomic.Uint64 // ExtTimestamp of the keyframe whose size has not come yet; else 0
}

// WritePacket implements rtpstream.Sink.
func (t *meter) WritePacket(p *rtpstream.Packet) {
	k := &t.sizes[p.Stream.Encoding]
	if p.Keyframe {
		k.pending.Store(p.ExtTimestamp)
	}
	if k.pending.Load() != p.ExtTimestamp {
		return
	}
	if s := videoheader.InPayload(t.media.Info.MIMEType, p.Payload()); s.Valid() {
		k.size.Store(uint64(s.Width)<<32 | uint64(s.Height))
		k.pending.Store(0)
	}
}

// measure updates the figures, and reports whether packets have arrived.
func (t *meter) measure(now time.Time) (heard bool) {
	var stats [rtpstream.MaxEncodings]rtpstream.Stats
	var packets, bytes, frames uint64
	var size videoheader.Size
	for e := range t.media.Info.Encodings {
		stats[e] = t.media.Stream(uint8(e)).Stats()
		is, was := &stats[e], &t.before[e]
		packets, bytes, frames = packets+is.Packets, bytes+is.Bytes-was.Bytes, max(frames, is.Frames-was.Frames)
		packed := t.sizes[e].size.Load()
		if s := (videoheader.Size{Width: uint32(packed >> 32), Height: uint32(packed)}); s.Width*s.Height > size.Width*size.Height && is.Packets > was.Packets {
			size = s
		}
	}
	heard, t.packets = packets > t.packets, packets
	switch span := now.Sub(t.since); {
	case packets == 0:
		return false
	case t.since.IsZero():
		t.since, t.before, t.figures.Arrives, t.figures.Size = now, stats, true, size
	case span >= measureInterval || !t.measured && span >= firstMeasure:
		t.figures.Bitrate = uint32(min(8*float64(bytes)/span.Seconds(), math.MaxUint32))
		if !t.media.Info.Audio {
			t.figures.FrameRate = math.Round(float64(frames) / span.Seconds())
		}
		if t.since, t.before, t.measured = now, stats, true; size.Valid() {
			t.figures.Size = size
		}
	}
	return heard
}
