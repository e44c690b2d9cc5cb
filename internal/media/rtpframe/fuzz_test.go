package rtpframe

import (
	"bytes"
	"encoding/hex"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/videoheader"
)

// FuzzKeyframeHeaders reaches the parsers that only the first keyframe passes through.
func FuzzKeyframeHeaders(f *testing.F) {
	for _, start := range []string{ // of keyframes of AV1, H.264, H.265 and VP9
		"0a0a000000032e3e4daf900432ff18100080400001000000dd4ac2ea27bffcae",
		"000000186764000aacb20e4f3c980880000003008000001e078913240000000668ebc0a4b22c000001d165888419ff65",
		"0000001840010c01ffff01600000030090000003000003001e9280900000002a42010101600000030090000003000003001ea0348107726592ae4caf0168080000" +
			"03000800000300f040000000064401c173d189000002b02801af04",
		"8249834200063003960438241c18420005a06fb17bdd7bbd",
	} {
		frame, err := hex.DecodeString(start)
		require.NoError(f, err)
		f.Add(frame)
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		videoheader.VP9(frame)
		for _, mime := range []string{H264, H265} {
			var h Header
			ok := depacketizer{mime: mime}.describe(&h, frame, picture{last: held{Packet: &rtpstream.Packet{Stream: new(rtpstream.Stream)}}})
			require.True(t, h.CodecPrivate != nil || !ok)
		}
		if obu, ok := finishOBU(append([]byte{obuSequenceHeader << 3}, frame[min(len(frame), 2):]...), 0); ok {
			videoheader.AV1(sequenceHeader(obu))
			twice := slices.Concat(obu, obu)
			require.Equal(t, [][]byte{obu, obu}, Units(AV1, twice))
			require.Equal(t, twice, bytes.Join(Units(VP9, twice), nil))
		}
	})
}
