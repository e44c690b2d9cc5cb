package matroska

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/at-wat/ebml-go"
	"github.com/at-wat/ebml-go/webm"
)

// flushBytes is how much a Writer collects before it flushes by itself.
const flushBytes = 4 << 20

// buffers holds the memory in which clusters are put together. Writers that are flushed in turn share a few buffers,
// which stay in the CPU's cache.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Header describes the file of a Writer.
type Header struct {
	Track    Track
	WebM     bool
	Duration time.Duration // 0 if unknown
}

// Writer writes a file of one track. It only appends: the segment has no size and no index. Each Flush and each
// keyframe of video begins a cluster. It is not safe for concurrent use.
//
//	EBML │ Segment, size unknown │ Info │ Tracks │ Cluster: Timestamp, SimpleBlock, SimpleBlock … │ Cluster … │
type Writer struct {
	w       io.Writer
	audio   bool
	buf     *[]byte // not written yet; nil if there is nothing
	cluster int     // where the content of the open cluster begins in buf; 0 if none is open
	base    int64   // the open cluster's timestamp in milliseconds
	written int64
	err     error
}

// NewWriter returns a Writer. The header is written with the first Flush.
func NewWriter(w io.Writer, h Header) *Writer {
	out := &Writer{w: w, audio: strings.HasPrefix(h.Track.CodecID, "A_")}
	buf := buffers.Get().(*[]byte)
	head := bytes.NewBuffer((*buf)[:0])
	if err := ebml.Marshal(newFileHead(h, out.audio), head); err != nil {
		out.err = fmt.Errorf("matroska: make the header: %w", err)
		return out
	}
	*buf, out.buf = head.Bytes(), buf
	return out
}

// Write adds a frame of less than 250 MB, and keeps no reference to it. Its time is cut to whole milliseconds, and to
// 0 if it is negative. Write flushes when 4 MB have gathered.
func (w *Writer) Write(at time.Duration, keyframe bool, frame []byte) error {
	if w.err != nil {
		return w.err
	}
	if w.buf == nil {
		w.buf = buffers.Get().(*[]byte)
		*w.buf = (*w.buf)[:0]
	}
	ms := max(at.Milliseconds(), 0)
	if w.cluster == 0 || keyframe && !w.audio || ms < w.base || ms-w.base > math.MaxInt16 {
		w.beginCluster(ms)
	}
	var flags byte
	if keyframe || w.audio {
		flags = keyframeFlag
	}
	b := appendSize(append(*w.buf, idSimpleBlock), 4+len(frame))
	b = append(b, 0x80|1, byte((ms-w.base)>>8), byte(ms-w.base), flags) // track 1 (RFC 9559 §10.2)
	b = append(b, frame...)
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
		w.err = fmt.Errorf("matroska: write: %w", err)
	}
	buffers.Put(w.buf)
	w.buf = nil
	return w.err
}

// Written returns the number of bytes that have been flushed.
func (w *Writer) Written() int64 { return w.written }

// Err returns the error that has ended the file, if any.
func (w *Writer) Err() error { return w.err }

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

// fileHead is a file up to its first cluster.
type fileHead struct {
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

func newFileHead(h Header, audio bool) *fileHead {
	f := &fileHead{EBML: *webm.DefaultEBMLHeader}
	if !h.WebM {
		f.EBML.DocType = "matroska"
	}
	f.Segment.Info = webm.Info{
		TimecodeScale: uint64(time.Millisecond), Duration: float64(max(h.Duration.Milliseconds(), 0)),
		MuxingApp: "Meridian", WritingApp: "Meridian",
	}
	t, e := h.Track, &f.Segment.Tracks.TrackEntry
	*e = trackEntry{
		TrackNumber: 1, TrackUID: 1, Language: "und",
		CodecID: t.CodecID, CodecPrivate: t.CodecPrivate, SeekPreRoll: uint64(t.SeekPreRoll),
	}
	if audio {
		e.TrackType, e.Audio = 2, &webm.Audio{SamplingFrequency: float64(t.SampleRate), Channels: uint64(t.Channels)}
	} else {
		e.TrackType, e.Video = 1, &webm.Video{PixelWidth: uint64(t.Width), PixelHeight: uint64(t.Height)}
	}
	return f
}
