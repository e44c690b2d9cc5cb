package ffmpeg

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/track"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestMissingProgram(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	require.ErrorIs(t, Available(), ErrMissing)
}

// Sound is placed by counting, so the decoder must put out exactly what Samples says, for any bytes.
func TestSamplesAgreesWithTheDecoder(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	d, err := NewAudioDecoder(t.Context(), track.Opus, false)
	require.NoError(t, err)
	defer d.Close()
	random := rand.NewChaCha8([32]byte{})
	var packets [][]byte
	samples := 0
	for i := range 600 {
		packet := make([]byte, 1+i%90)
		random.Read(packet)
		if i%2 == 0 && len(packet) > 2 {
			packet[1], packet[2] = packet[1]&0xc3, packet[2]&0x1f // few and short frames
		}
		if n := Samples(track.Opus, packet); n > 0 {
			packets, samples = append(packets, packet), samples+n
		}
	}
	require.InDelta(t, 330, len(packets), 120)
	go func() {
		defer d.CloseInput()
		for _, packet := range packets {
			d.Write(packet)
		}
		d.Flush()
	}()
	require.NoError(t, d.Read(make([]byte, samples*SampleBytes)))
	require.ErrorIs(t, d.Read(make([]byte, 1)), io.EOF)
}

func FuzzSamples(f *testing.F) {
	for _, packet := range []string{"", "\xf8", "\xfa\xff", "\xfb\xc2\xff\xff", "\x03\x00"} {
		f.Add([]byte(packet))
	}
	f.Add(bytes.Repeat([]byte{0xff}, 2000))
	f.Fuzz(func(t *testing.T, packet []byte) { require.LessOrEqual(t, Samples(track.Opus, packet), 5760) })
}
