package matroska

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/at-wat/ebml-go"
)

var (
	// ErrFormat reports a file that is not Matroska, is damaged, or exceeds a limit.
	ErrFormat = errors.New("not a readable Matroska file")
	// ErrBlockSize is the ErrFormat of a block that exceeds the Reader's limit.
	ErrBlockSize = fmt.Errorf("%w: a block is too large", ErrFormat)
	// ErrTruncated reports a file that ends within its header or within an element.
	ErrTruncated = errors.New("the Matroska file is truncated")
)

const (
	maxHeaderBytes = 1 << 20                    // of Info and of Tracks
	maxTime        = 200 * 365 * 24 * time.Hour // later times are cut to this, so that they do not overflow
)

// Block holds frames of one track.
type Block struct {
	Track    uint64        // its Number
	At       time.Duration // of the first frame; may be negative
	Keyframe bool
	Frames   [][]byte // one, unless the block is laced; the frames belong to the caller, the list only until Next
}

// Reader reads a file from front to back as a flat sequence of elements, which needs no sizes of segments and clusters.
// It returns each block as soon as its last byte has arrived. It is not safe for concurrent use.
type Reader struct {
	Tracks   []Track
	Duration time.Duration // 0 if unknown

	r             *bufio.Reader
	maxBlockBytes uint64
	scale         time.Duration // the unit of timestamps
	cluster       uint64        // timestamp of the current cluster
	single        [1][]byte     // Frames of a block without lacing
}

// NewReader reads the header of a file. Its errors are ErrFormat, ErrTruncated and those of r.
func NewReader(r io.Reader, maxBlockBytes int) (*Reader, error) {
	in := &Reader{r: bufio.NewReaderSize(r, 32<<10), maxBlockBytes: uint64(maxBlockBytes), scale: time.Millisecond}
	for first := true; len(in.Tracks) == 0; first = false {
		id, size, err := in.element()
		switch {
		case err != nil:
			err = truncated(err)
		case first && id != idEBML:
			err = formatError("it does not begin with an EBML header")
		case id == idCluster:
			err = formatError("frames come before the description of their track")
		case id == idTracks:
			err = in.readTracks(size)
		default:
			err = in.readOther(id, size)
		}
		if err != nil {
			return nil, err
		}
	}
	return in, nil
}

// Next returns the next block, or io.EOF after the last. Its other errors are those of NewReader.
func (r *Reader) Next() (Block, error) {
	for {
		id, size, err := r.element()
		if err != nil {
			return Block{}, err
		}
		if id == idSimpleBlock || id == idBlockGroup {
			return r.readBlock(id, size)
		}
		if err := r.readOther(id, size); err != nil {
			return Block{}, err
		}
	}
}

func (r *Reader) readOther(id, size uint64) error {
	switch id {
	case idSegment, idCluster: // their children follow
		return nil
	case idInfo: // may come after Tracks
		return r.readInfo(size)
	case idTimestamp:
		data, err := r.data(size, 8)
		r.cluster = parseUint(data)
		return err
	}
	if size > math.MaxInt32 {
		return sizeError(ErrFormat, size, math.MaxInt32)
	}
	_, err := r.r.Discard(int(size))
	return truncated(err)
}

func (r *Reader) readInfo(size uint64) error {
	b, err := r.data(size, maxHeaderBytes)
	if err != nil {
		return err
	}
	if data := child(b, idTimestampScale); data != nil {
		if r.scale = time.Duration(parseUint(data)); r.scale <= 0 || r.scale > time.Second {
			return formatError("the unit of its timestamps is not between a nanosecond and a second")
		}
	}
	if d := parseFloat(child(b, idDuration)) * float64(r.scale); d > 0 && d < float64(maxTime) {
		r.Duration = time.Duration(d)
	}
	return nil
}

func (r *Reader) readTracks(size uint64) error {
	const maxTracks = 128
	b, err := r.data(size, maxHeaderBytes)
	if err != nil {
		return err
	}
	for id, entry := range children(b) {
		if id == idTrackEntry && len(r.Tracks) < maxTracks {
			r.Tracks = append(r.Tracks, parseTrack(entry))
		}
	}
	if len(r.Tracks) == 0 {
		return formatError("it has no track")
	}
	return nil
}

func parseTrack(b []byte) Track {
	video, audio := child(b, idVideo), child(b, idAudio)
	return Track{
		Number:       parseUint(child(b, idTrackNumber)),
		CodecID:      strings.TrimRight(string(child(b, idCodecID)), "\x00"),
		CodecPrivate: child(b, idCodecPrivate),
		CodecDelay:   time.Duration(parseUint(child(b, idCodecDelay))),
		Encoded:      child(b, idContentEncodings) != nil,
		Width:        uint32(parseUint(child(video, idPixelWidth))),
		Height:       uint32(parseUint(child(video, idPixelHeight))),
		SampleRate:   int(cmp.Or(parseFloat(child(audio, idSamplingFrequency)), 8000)),
		Channels:     int(min(max(parseUint(child(audio, idChannels)), 1), 255)),
	}
}

func (r *Reader) readBlock(id, size uint64) (Block, error) {
	if size > r.maxBlockBytes {
		return Block{}, sizeError(ErrBlockSize, size, r.maxBlockBytes)
	}
	data, err := r.data(size, r.maxBlockBytes)
	if err != nil {
		return Block{}, err
	}
	if id == idSimpleBlock {
		return r.parseBlock(data)
	}
	b, err := r.parseBlock(child(data, idBlock))
	b.Keyframe = child(data, idReferenceBlock) == nil
	return b, err
}

// parseBlock reads RFC 9559 §10.
//
//	track number: vint │ timestamp relative to the cluster: int16 │ flags │ frame, or laced frames
func (r *Reader) parseBlock(data []byte) (Block, error) {
	track := parseVint(data)
	rest := data[track.bytes:]
	if track.bytes == 0 || len(rest) < 3 {
		return Block{}, formatError("a block is shorter than its header")
	}
	units := int64(min(r.cluster, uint64(maxTime/r.scale))) + int64(int16(binary.BigEndian.Uint16(rest)))
	b := Block{Track: track.value(), At: time.Duration(units) * r.scale, Keyframe: rest[2]&keyframeFlag != 0}
	if rest[2]&lacingFlags == 0 {
		r.single[0], b.Frames = rest[3:], r.single[:]
		return b, nil
	}
	laced, err := ebml.UnmarshalBlock(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return Block{}, formatError("the sizes in a block of several frames do not add up")
	}
	b.Frames = laced.Data
	return b, nil
}

// element reads the ID and the size of an element. It returns io.EOF if the file ends before it.
func (r *Reader) element() (id, size uint64, err error) {
	if _, err := r.r.Peek(1); err != nil {
		return 0, 0, err
	}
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
		return vint{}, truncated(err)
	}
	if b[0] == 0 {
		return vint{}, formatError("an element begins with a zero")
	}
	if b, err = r.r.Peek(vintBytes(b[0])); err != nil {
		return vint{}, truncated(err)
	}
	v := parseVint(b)
	_, err = r.r.Discard(v.bytes)
	return v, err
}

// data reads the data of an element. Unlike io.ReadFull it leaves io.ErrUnexpectedEOF to the source, for which it means
// a broken connection and not the end of the file.
func (r *Reader) data(size, limit uint64) ([]byte, error) {
	if size > limit {
		return nil, sizeError(ErrFormat, size, limit)
	}
	b := make([]byte, size)
	for rest := b; len(rest) > 0; {
		n, err := r.r.Read(rest)
		if rest = rest[n:]; err != nil && len(rest) > 0 {
			return nil, truncated(err)
		}
	}
	return b, nil
}

func truncated(err error) error {
	if errors.Is(err, io.EOF) {
		return ErrTruncated
	}
	return err
}

func formatError(cause string) error { return fmt.Errorf("%w: %s", ErrFormat, cause) }

func sizeError(kind error, size, limit uint64) error {
	return fmt.Errorf("%w: an element has %d bytes, more than the %d allowed", kind, size, limit)
}
