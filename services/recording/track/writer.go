package track

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/at-wat/ebml-go"
	"github.com/at-wat/ebml-go/webm"
)

// flushBytes is how much a Writer collects before it flushes by itself.
const flushBytes = 4 << 20

// buffers holds the memory in which clusters are put together. Recorders that are flushed in turn share a few buffers,
// which stay in the processor's cache.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Writer writes a file of one track (RFC 9559). It only appends: the segment has no size and no index. Each Flush and each
// keyframe of video begins a cluster. It is not safe for concurrent use.
//
//	EBML │ Segment, size unknown │ Info │ Tracks │ Cluster: Timestamp, SimpleBlock, SimpleBlock … │ Cluster … │
type Writer struct {
	w       io.Writer
	audio   bool
	buf     *[]byte // not written yet; nil if there is nothing
	cluster int     // where the content of the open cluster begins in buf; 0 if none is open
	base    int64   // the open cluster's timestamp in milliseconds
	written int64   // bytes
	err     error
}

// NewWriter returns a Writer. The header is written with the first Flush. It returns ErrCodec for an unknown codec.
func NewWriter(w io.Writer, i Info) (*Writer, error) {
	c := codecOf(i.Codec)
	if c == nil {
		return nil, codecError(i.Codec)
	}
	var head bytes.Buffer
	if err := ebml.Marshal(newHeader(c, i), &head); err != nil {
		return nil, fmt.Errorf("track: make the header: %w", err)
	}
	out := &Writer{w: w, audio: c.audio(), buf: buffers.Get().(*[]byte)}
	*out.buf = append((*out.buf)[:0], head.Bytes()...)
	return out, nil
}

// Write adds a frame, and keeps no reference to its data. It flushes when 4 MB have gathered.
func (w *Writer) Write(f Frame) error {
	switch {
	case w.err != nil:
		return w.err
	case f.At < 0:
		return fmt.Errorf("track: a frame is at %v, before the start of its file", f.At)
	case len(f.Data) == 0 || len(f.Data) > MaxFrameBytes:
		return fmt.Errorf("track: a frame has %d bytes, and must have 1 to %d", len(f.Data), MaxFrameBytes)
	case w.buf == nil:
		w.buf = buffers.Get().(*[]byte)
		*w.buf = (*w.buf)[:0]
	}
	at := f.At.Milliseconds()
	if w.cluster == 0 || f.Keyframe && !w.audio || at < w.base || at-w.base > math.MaxInt16 {
		w.beginCluster(at)
	}
	var flags byte
	if f.Keyframe || w.audio {
		flags = keyframeFlag
	}
	b := appendSize(append(*w.buf, idSimpleBlock), 4+len(f.Data))
	b = append(b, 0x80|1, byte((at-w.base)>>8), byte(at-w.base), flags) // track 1 (RFC 9559 §10.2)
	b = append(b, f.Data...)
	if *w.buf = b; len(b) >= flushBytes {
		return w.Flush()
	}
	return nil
}

// Flush writes what has gathered, in one call. After an error, every call returns that error.
func (w *Writer) Flush() error {
	if w.buf == nil {
		return w.err
	}
	w.endCluster()
	n, err := w.w.Write(*w.buf)
	if w.written += int64(n); err != nil {
		w.err = fmt.Errorf("track: write: %w", err)
	}
	buffers.Put(w.buf)
	w.buf = nil
	return w.err
}

func (w *Writer) beginCluster(at int64) {
	w.endCluster()
	b := append(binary.BigEndian.AppendUint32(*w.buf, idCluster), 0, 0, 0, 0)
	w.cluster, w.base = len(b), at
	if at <= math.MaxUint32 {
		*w.buf = binary.BigEndian.AppendUint32(append(b, idTimestamp, 0x80|4), uint32(at))
	} else {
		*w.buf = binary.BigEndian.AppendUint64(append(b, idTimestamp, 0x80|8), uint64(at))
	}
}

// endCluster fills in the size of the open cluster.
func (w *Writer) endCluster() {
	if w.cluster != 0 {
		binary.BigEndian.PutUint32((*w.buf)[w.cluster-4:], 1<<28|uint32(len(*w.buf)-w.cluster))
		w.cluster = 0
	}
}

// header is a file up to its first cluster.
type header struct {
	EBML    webm.EBMLHeader
	Segment struct {
		Info   webm.Info
		Tracks struct{ TrackEntry trackEntry }
	} `ebml:"Segment,size=unknown"`
}

type trackEntry struct {
	TrackNumber, TrackUID, TrackType, FlagLacing uint64

	CodecID      string
	Language     string
	CodecPrivate []byte      `ebml:"CodecPrivate,omitempty"`
	SeekPreRoll  uint64      `ebml:"SeekPreRoll,omitempty"`
	Audio        *webm.Audio `ebml:"Audio,omitempty"`
	Video        *webm.Video `ebml:"Video,omitempty"`
}

func newHeader(c *codec, i Info) *header {
	h := &header{EBML: *webm.DefaultEBMLHeader}
	if i.Ext() != ".webm" {
		h.EBML.DocType = "matroska"
	}
	h.Segment.Info = webm.Info{
		TimecodeScale: uint64(time.Millisecond), MuxingApp: "Meridian", WritingApp: "Meridian", Duration: float64(max(i.Duration.Milliseconds(), 0)),
	}
	t := &h.Segment.Tracks.TrackEntry
	*t = trackEntry{TrackNumber: 1, TrackUID: 1, CodecID: c.trackID(i.Encrypted), Language: "und", CodecPrivate: i.CodecPrivate}
	if !c.audio() {
		t.TrackType, t.Video = 1, &webm.Video{PixelWidth: uint64(i.Width), PixelHeight: uint64(i.Height)}
		return h
	}
	channels := max(i.Channels, 1)
	t.TrackType, t.Audio = 2, &webm.Audio{SamplingFrequency: float64(c.rate), Channels: uint64(channels)}
	if len(t.CodecPrivate) == 0 {
		t.CodecPrivate = c.audioPrivate(channels)
	}
	if c.mime == Opus {
		t.SeekPreRoll = uint64(80 * time.Millisecond) // RFC 7845 §4.6
	}
	return h
}
