package track

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/matroska"
)

const ms = time.Millisecond

var someFrames = []Frame{
	{At: 0, Keyframe: true, Data: []byte("first")},
	{At: 33 * ms, Data: bytes.Repeat([]byte{1}, 123)}, // a size of all ones in one byte
	{At: 40 * time.Second, Data: []byte("beyond the reach of a block's timestamp")},
	{At: 41 * time.Second, Keyframe: true, Data: []byte("key")},
	{At: 60 * 24 * time.Hour, Data: []byte("beyond 32 bits")},
}

func writeFile(t testing.TB, i Info, frames []Frame) []byte {
	var b bytes.Buffer
	w, err := NewWriter(&b, i)
	require.NoError(t, err)
	for _, f := range frames {
		require.NoError(t, w.Write(f))
	}
	require.NoError(t, w.Flush())
	return b.Bytes()
}

func readFile(t testing.TB, b []byte) (i Info, frames []Frame) {
	r, err := NewReader(bytes.NewReader(b))
	require.NoError(t, err)
	for {
		f, err := r.Next()
		if err != nil {
			require.Equal(t, io.EOF, err)
			return r.Info(), frames
		}
		frames = append(frames, f)
	}
}

func TestReaderReturnsWhatWriterTook(t *testing.T) {
	for _, c := range codecs {
		for _, encrypted := range []bool{false, true} {
			want, frames := Info{Codec: c.mime, Encrypted: encrypted, Width: 640, Height: 360, CodecPrivate: []byte{1}}, someFrames
			if c.audio() {
				want = Info{Codec: c.mime, Encrypted: encrypted, Channels: 2, CodecPrivate: c.audioPrivate(2), Duration: time.Minute}
				frames = frames[:1]
			}
			info, got := readFile(t, writeFile(t, want, frames))
			assert.Equal(t, want, info)
			assert.Equal(t, frames, got)
		}
	}
}

func TestCutFileHasItsWholeFrames(t *testing.T) {
	info := Info{Codec: VP8, Width: 4, Height: 2}
	file, head := writeFile(t, info, someFrames), len(writeFile(t, info, nil))
	for cut := range len(file) + 1 {
		if cut < head {
			_, err := NewReader(bytes.NewReader(file[:cut]))
			require.Equal(t, io.EOF, err, "cut at %d", cut)
			continue
		}
		var want []Frame
		for _, f := range someFrames {
			if bytes.Contains(file[head:cut], f.Data) {
				want = append(want, f)
			}
		}
		_, got := readFile(t, file[:cut])
		require.Equal(t, want, got, "cut at %d", cut)
	}
}

func TestBrokenConnectionIsNotTheEnd(t *testing.T) {
	file := writeFile(t, Info{Codec: VP8}, someFrames[:1])
	r, err := NewReader(io.MultiReader(bytes.NewReader(file[:len(file)-1]), iotest.ErrReader(io.ErrUnexpectedEOF)))
	require.NoError(t, err)
	_, err = r.Next()
	assert.ErrorIs(t, err, io.ErrUnexpectedEOF)
}

func TestReaderRefusals(t *testing.T) {
	_, err := NewReader(bytes.NewReader([]byte("RIFF....WAVEfmt ")))
	assert.ErrorIs(t, err, matroska.ErrFormat)
	head := writeFile(t, Info{Codec: VP8}, nil)
	_, err = NewReader(bytes.NewReader(bytes.Replace(head, []byte("V_VP8"), []byte("V_VP7"), 1)))
	assert.ErrorIs(t, err, ErrCodec)
	for text, tail := range map[string]string{
		"more than the 8389632 allowed": "\xa3\x01\x00\x00\x01\x00\x00\x00\x00",
		"shorter than its header":       "\xa3\x82\x81\x00",
		"several frames":                "\xa3\x85\x81\x00\x00\x02x",
		"ten years":                     "\xe7\x88\xff\xff\xff\xff\xff\xff\xff\xff\xa3\x85\x81\x00\x00\x00x",
		"begins with a zero":            "\x00\x00",
	} {
		r, err := NewReader(bytes.NewReader(append(bytes.Clone(head), tail...)))
		require.NoError(t, err)
		_, err = r.Next()
		assert.ErrorIs(t, err, matroska.ErrFormat)
		assert.ErrorContains(t, err, text)
	}
}

func TestWriterRefusals(t *testing.T) {
	_, err := NewWriter(io.Discard, Info{Codec: "video/MPV"})
	assert.ErrorIs(t, err, ErrCodec)
	w, err := NewWriter(io.Discard, Info{Codec: VP8})
	require.NoError(t, err)
	assert.ErrorContains(t, w.Write(Frame{At: -ms, Data: []byte{1}}), "before the start")
	assert.ErrorContains(t, w.Write(Frame{}), "0 bytes")
	assert.ErrorContains(t, w.Write(Frame{Data: make([]byte, MaxFrameBytes+1)}), "must have 1 to")
}

func FuzzReader(f *testing.F) {
	for _, c := range codecs {
		f.Add(writeFile(f, Info{Codec: c.mime, Encrypted: c.mime == VP9, Duration: time.Second}, someFrames))
	}
	f.Add(append(writeFile(f, Info{Codec: H264}, nil), "\xa0\x8e\xa1\x89\x81\x00\x00\x00\x00\x00\x00\x01x\xfb\x81\xff"...))
	f.Fuzz(func(t *testing.T, file []byte) {
		r, err := NewReader(bytes.NewReader(file))
		for err == nil {
			var frame Frame
			if frame, err = r.Next(); err == nil {
				require.True(t, frame.At >= 0 && len(frame.Data) > 0 && len(frame.Data) < len(file))
				r.Info().Decrypt(frame.Data, func(b []byte) ([]byte, error) { return b, nil })
			}
		}
		known := errors.Is(err, io.EOF) || errors.Is(err, matroska.ErrFormat) || errors.Is(err, ErrCodec)
		require.True(t, known, "%v", err)
	})
}
