package track

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"
)

// ErrFormat reports a file that is not Matroska, is damaged, or exceeds a limit.
var ErrFormat = errors.New("not a readable Matroska file")

// Limits of what a Reader accepts.
const (
	maxHeaderBytes = 1 << 20 // of Info and of Tracks
	maxBlockBytes  = MaxFrameBytes + 1<<10
	maxTime        = 10 * 365 * 24 * time.Hour
)

// Reader reads the first track of a Matroska or WebM file from front to back. It returns each frame as soon as its last byte has
// arrived, so it can follow a file that grows. It is not safe for concurrent use.
type Reader struct {
	r       *bufio.Reader
	info    Info
	track   uint64        // its number
	scale   time.Duration // the unit of timestamps
	cluster uint64        // timestamp of the current cluster
	err     error
}

// NewReader reads the header of a file. The error is io.EOF if the file ends within the header, and wraps ErrFormat or ErrCodec
// if the file cannot be read.
func NewReader(r io.Reader) (*Reader, error) {
	in := &Reader{r: bufio.NewReaderSize(r, 32<<10), scale: time.Millisecond}
	for first := true; ; first = false {
		id, size, err := in.element()
		var data []byte
		switch {
		case err != nil:
		case first && id != idEBML:
			err = formatError("it does not begin with an EBML header")
		case id == idSegment: // its children follow
		case id == idCluster:
			err = formatError("frames come before the description of their track")
		case id == idInfo:
			if data, err = in.data(size, maxHeaderBytes); err == nil {
				err = in.parseInfo(data)
			}
		case id == idTracks:
			if data, err = in.data(size, maxHeaderBytes); err == nil {
				err = in.parseTrack(child(data, idTrackEntry))
			}
			if err == nil {
				return in, nil
			}
		default:
			err = in.skip(size)
		}
		if err != nil {
			return nil, err
		}
	}
}

// Info describes the track.
func (r *Reader) Info() Info { return r.info }

// Next returns the next frame, whose data belongs to the caller. The error is io.EOF after the last whole frame, also of a file that
// was cut, and wraps ErrFormat for a damaged file. After an error, every call returns that error.
func (r *Reader) Next() (Frame, error) {
	for r.err == nil {
		var f Frame
		if f, r.err = r.step(); r.err == nil && len(f.Data) > 0 {
			return f, nil
		}
	}
	return Frame{}, r.err
}

// step reads one element. The frame is empty unless the element is a block of the track.
func (r *Reader) step() (Frame, error) {
	id, size, err := r.element()
	switch {
	case err != nil || id == idCluster: // the children of a cluster follow
		return Frame{}, err
	case id == idTimestamp:
		data, err := r.data(size, 8)
		r.cluster = parseUint(data)
		return Frame{}, err
	case id != idSimpleBlock && id != idBlockGroup:
		return Frame{}, r.skip(size)
	}
	data, err := r.data(size, maxBlockBytes)
	if err != nil {
		return Frame{}, err
	}
	if id == idSimpleBlock {
		return r.parseBlock(data)
	}
	f, err := r.parseBlock(child(data, idBlock))
	f.Keyframe = child(data, idReferenceBlock) == nil
	return f, err
}

// parseBlock reads a block (RFC 9559 §10).
//
//	track number: vint │ timestamp relative to the cluster: int16 │ flags │ frame
func (r *Reader) parseBlock(b []byte) (Frame, error) {
	track := parseVint(b)
	switch b = b[track.bytes:]; {
	case track.bytes == 0 || len(b) < 3:
		return Frame{}, formatError("a block is shorter than its header")
	case track.value() != r.track:
		return Frame{}, nil
	case b[2]&lacingFlags != 0:
		return Frame{}, formatError("a block holds several frames")
	case len(b)-3 > MaxFrameBytes:
		return Frame{}, formatError("a frame has more than %d bytes", MaxFrameBytes)
	case r.cluster > uint64(maxTime/r.scale):
		return Frame{}, formatError("a frame is more than ten years after the start")
	}
	at := time.Duration(int64(r.cluster)+int64(int16(binary.BigEndian.Uint16(b)))) * r.scale
	return Frame{At: max(at, 0), Keyframe: b[2]&keyframeFlag != 0, Data: b[3:]}, nil
}

func (r *Reader) parseInfo(b []byte) error {
	if data := child(b, idTimestampScale); data != nil {
		if r.scale = time.Duration(parseUint(data)); r.scale <= 0 || r.scale > time.Second {
			return formatError("the unit of its timestamps is not between a nanosecond and a second")
		}
	}
	var units float64
	switch data := child(b, idDuration); len(data) {
	case 4:
		units = float64(math.Float32frombits(binary.BigEndian.Uint32(data)))
	case 8:
		units = math.Float64frombits(binary.BigEndian.Uint64(data))
	}
	if d := units * float64(r.scale); d > 0 && d < float64(maxTime) {
		r.info.Duration = time.Duration(d)
	}
	return nil
}

func (r *Reader) parseTrack(b []byte) error {
	if b == nil {
		return formatError("it has no track")
	}
	i, video := &r.info, child(b, idVideo)
	r.track, i.CodecPrivate = parseUint(child(b, idTrackNumber)), child(b, idCodecPrivate)
	i.Width, i.Height = uint32(parseUint(child(video, idPixelWidth))), uint32(parseUint(child(video, idPixelHeight)))
	id := strings.TrimRight(string(child(b, idCodecID)), "\x00")
	for _, c := range codecs {
		tagged := c.formatTag == 0 || len(i.CodecPrivate) >= 2 && binary.LittleEndian.Uint16(i.CodecPrivate) == c.formatTag
		if i.Encrypted = id == c.trackID(true); tagged && (i.Encrypted || id == c.id) {
			if i.Codec = c.mime; c.audio() {
				i.Channels = int(min(max(parseUint(child(child(b, idAudio), idChannels)), 1), 255))
			}
			return nil
		}
	}
	return codecError(id)
}

// element reads the ID and the size of an element.
func (r *Reader) element() (id, size uint64, err error) {
	first, err := r.vint()
	if err != nil {
		return 0, 0, err
	}
	second, err := r.vint()
	return first.raw, second.value(), err
}

func (r *Reader) vint() (vint, error) {
	b, err := r.r.Peek(1)
	if err != nil {
		return vint{}, err
	}
	if b[0] == 0 {
		return vint{}, formatError("an element begins with a zero")
	}
	if b, err = r.r.Peek(vintBytes(b[0])); err != nil {
		return vint{}, err
	}
	v := parseVint(b)
	return v, r.skip(uint64(v.bytes))
}

// data reads the data of an element. Unlike io.ReadFull it leaves io.ErrUnexpectedEOF to the source, for which it means a broken
// connection and not the end of the file.
func (r *Reader) data(size, limit uint64) ([]byte, error) {
	if size > limit {
		return nil, formatError("an element has %d bytes, more than the %d allowed", size, limit)
	}
	b := make([]byte, size)
	for rest := b; len(rest) > 0; {
		n, err := r.r.Read(rest)
		if rest = rest[n:]; err != nil && len(rest) > 0 {
			return nil, err
		}
	}
	return b, nil
}

func (r *Reader) skip(size uint64) error {
	if size > math.MaxInt32 {
		return formatError("an element has %d bytes, more than the %d allowed", size, math.MaxInt32)
	}
	_, err := r.r.Discard(int(size))
	return err
}

func formatError(format string, args ...any) error {
	return fmt.Errorf("track: %w: %s", ErrFormat, fmt.Sprintf(format, args...))
}
