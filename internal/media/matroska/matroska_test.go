package matroska

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/at-wat/ebml-go"
	"github.com/at-wat/ebml-go/webm"
	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

var someBlocks = []Block{
	{1, 0, true, [][]byte{[]byte("first")}},
	{1, 33 * ms, false, [][]byte{bytes.Repeat([]byte{1}, 123)}}, // a size of all ones in one byte
	{1, 40 * time.Second, false, [][]byte{[]byte("beyond the reach of a block's timestamp")}},
	{1, 60 * 24 * time.Hour, true, [][]byte{[]byte("beyond 32 bits")}},
}

func write(t testing.TB, blocks ...Block) []byte {
	var file bytes.Buffer
	w := NewWriter(&file, Header{Track: Track{CodecID: VP8, Width: 4, Height: 2}, WebM: true})
	for _, b := range blocks {
		require.NoError(t, w.Write(b.At, b.Keyframe, b.Frames[0]))
	}
	require.NoError(t, w.Flush())
	require.EqualValues(t, file.Len(), w.Written())
	return file.Bytes()
}

func read(file []byte) (r *Reader, blocks []Block, err error) {
	r, err = NewReader(bytes.NewReader(file), 4<<10)
	for err == nil {
		var b Block
		if b, err = r.Next(); err == nil {
			b.Frames = slices.Clone(b.Frames)
			blocks = append(blocks, b)
		}
	}
	return r, blocks, err
}

func TestAnotherParserReadsTheFile(t *testing.T) {
	var file struct {
		EBML    webm.EBMLHeader
		Segment webm.Segment
	}
	require.NoError(t, ebml.Unmarshal(bytes.NewReader(write(t, someBlocks...)), &file))
	require.Equal(t, "webm", file.EBML.DocType)
	require.Equal(t, VP8, file.Segment.Tracks.TrackEntry[0].CodecID)
	var got []Block
	for _, c := range file.Segment.Cluster {
		for _, b := range c.SimpleBlock {
			at := time.Duration(int64(c.Timecode)+int64(b.Timecode)) * ms
			got = append(got, Block{b.TrackNumber, at, b.Keyframe, b.Data})
		}
	}
	require.Equal(t, someBlocks, got)
}

func TestReaderReadsAnotherWritersFile(t *testing.T) {
	var file struct {
		EBML    webm.EBMLHeader
		Segment struct { // RFC 9559 §6 allows Info after Tracks.
			Tracks  webm.Tracks
			Info    webm.Info
			Cluster webm.Cluster
		}
	}
	frames := [][]byte{[]byte("frame")}
	file.Segment.Tracks.TrackEntry = []webm.TrackEntry{
		{TrackNumber: 1, CodecID: VP9, Video: &webm.Video{PixelWidth: 4, PixelHeight: 2}},
		{TrackNumber: 2, CodecID: Opus, CodecDelay: uint64(ms), Audio: &webm.Audio{SamplingFrequency: 48e3, Channels: 2}},
	}
	file.Segment.Info.TimecodeScale = uint64(10 * ms)
	file.Segment.Cluster = webm.Cluster{
		Timecode:    1,
		BlockGroup:  []webm.BlockGroup{{ReferenceBlock: -1, Block: ebml.Block{TrackNumber: 1, Data: frames}}},
		SimpleBlock: []ebml.Block{{TrackNumber: 2, Timecode: -3, Keyframe: true, Data: frames}},
	}
	var b bytes.Buffer
	require.NoError(t, ebml.Marshal(&file, &b))
	r, blocks, err := read(b.Bytes())
	require.Equal(t, io.EOF, err)
	require.Equal(t, []Track{
		{Number: 1, CodecID: VP9, Width: 4, Height: 2, SampleRate: 8000, Channels: 1},
		{Number: 2, CodecID: Opus, CodecDelay: ms, SampleRate: 48000, Channels: 2},
	}, r.Tracks)
	require.Equal(t, []Block{{1, 10 * ms, false, frames}, {2, -20 * ms, true, frames}}, blocks)
}

// laced returns a file whose only block has a lacing header and 2,300 bytes of frames.
func laced(t testing.TB, lacing byte, header ...byte) []byte {
	block := slices.Concat([]byte{0x81, 0, 0, lacing << 1}, header, make([]byte, 2300))
	return append(appendSize(append(write(t), idSimpleBlock), len(block)), block...)
}

// RFC 9559 §10.3, with its example's sizes.
func TestLacedBlocksAreSplit(t *testing.T) {
	for name, c := range map[string]struct {
		file []byte
		want []int
	}{
		"Xiph":  {laced(t, 1, 2, 0xff, 0xff, 0xff, 0x23, 0xff, 0xf5), []int{800, 500, 1000}},
		"fixed": {laced(t, 2, 1), []int{1150, 1150}},
		"EBML":  {laced(t, 3, 2, 0x43, 0x20, 0x5e, 0xd3), []int{800, 500, 1000}},
	} {
		_, blocks, err := read(c.file)
		require.Equal(t, io.EOF, err, name)
		var sizes []int
		for _, frame := range blocks[0].Frames {
			sizes = append(sizes, len(frame))
		}
		require.Equal(t, c.want, sizes, name)
	}
}

func TestReaderNamesWhatIsWrong(t *testing.T) {
	file := write(t, someBlocks...)
	for name, c := range map[string]struct {
		file []byte
		want error
	}{
		"empty":          {nil, ErrTruncated},
		"cut in a block": {file[:len(file)-1], ErrTruncated},
		"cut in a size":  {append(write(t), idSimpleBlock, 0x40), ErrTruncated},
		"large block":    {write(t, Block{Frames: [][]byte{make([]byte, 4<<10)}}), ErrBlockSize},
		"huge lace":      {laced(t, 3, 1, 0x01, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfe), ErrFormat},
	} {
		_, _, err := read(c.file)
		require.ErrorIs(t, err, c.want, name)
	}
}

func FuzzReader(f *testing.F) {
	f.Add(write(f, someBlocks...))
	f.Add(laced(f, 1, 2, 0xff, 0xff, 0xff, 0x23, 0xff, 0xf5))
	f.Add(laced(f, 3, 2, 0x43, 0x20, 0x5e, 0xd3))
	f.Fuzz(func(t *testing.T, file []byte) {
		_, blocks, err := read(file)
		require.True(t, errors.Is(err, io.EOF) || errors.Is(err, ErrFormat) || errors.Is(err, ErrTruncated), "%v", err)
		for _, b := range blocks {
			require.Less(t, len(slices.Concat(b.Frames...)), len(file))
		}
	})
}
