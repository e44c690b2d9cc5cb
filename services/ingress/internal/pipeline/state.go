package pipeline

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// State is what a pipeline receives and publishes. Its receiver may keep it, and must not modify it.
type State struct {
	Publishing bool          // there are Tracks
	Tracks     []mesh.Source // with their IDs; video first
	Video      VideoState
	Audio      AudioState
	// Notice names what went wrong in the last minute without ending the stream, or is empty.
	Notice string
}

// VideoState describes the input's video. Codec is empty before its first frame.
type VideoState struct {
	Codec         frame.Codec
	Width, Height uint32
	FrameRate     float64
	Bitrate       uint32
	Transcoded    string // why; empty if it passes through
	Bridging      bool   // it passes through, but is transcoded until its next keyframe for a viewer who needs one
}

// AudioState describes the input's audio. Codec is empty before its first frame.
type AudioState struct {
	Codec                frame.Codec
	SampleRate, Channels int
	Bitrate              uint32
	Transcoded           string // why; empty if it passes through
}

const (
	noticeLife      = time.Minute
	firstMeasure    = time.Second
	measureInterval = 5 * time.Second
)

// notices has the latest text of each format.
type notices []notice

type notice struct {
	format, text string
	at           time.Duration
}

func (n *notices) add(now time.Duration, format string, args ...any) {
	fresh := notice{format, fmt.Sprintf(format, args...), now}
	if i := slices.IndexFunc(*n, func(o notice) bool { return o.format == format }); i >= 0 {
		(*n)[i] = fresh
	} else {
		*n = append(*n, fresh)
	}
}

func (n *notices) text(now time.Duration) string {
	*n = slices.DeleteFunc(*n, func(o notice) bool { return now-o.at > noticeLife })
	var texts []string
	for _, o := range *n {
		texts = append(texts, o.text)
	}
	return strings.Join(texts, "; ")
}

// meter measures a track by its timestamps, which bursts on the network do not distort.
type meter struct {
	frameRate float64
	bitrate   uint32

	begun         bool
	since, latest time.Duration
	frames, bytes int
}

func (m *meter) add(f frame.Frame) {
	if !m.begun {
		m.begun, m.since, m.latest = true, f.DTS, f.DTS
	}
	m.latest = max(m.latest, f.DTS)
	if span := m.latest - m.since; span >= measureInterval || m.bitrate == 0 && span >= firstMeasure {
		m.frameRate = math.Round(100*float64(m.frames)/span.Seconds()) / 100
		m.bitrate = uint32(min(8*float64(m.bytes)/span.Seconds(), math.MaxUint32))
		m.since, m.frames, m.bytes = m.latest, 0, 0
	}
	m.frames++
	m.bytes += sizeOf(f.Units)
}

func sizeOf(units [][]byte) (bytes int) {
	for _, u := range units {
		bytes += len(u)
	}
	return bytes
}
