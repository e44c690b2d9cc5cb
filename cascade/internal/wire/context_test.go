package wire

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// contextPacket returns an RTP packet of a stream.
func contextPacket(octets, seq uint16, timestamp, ssrc uint32, payload ...byte) []byte {
	b := binary.BigEndian.AppendUint16(nil, octets)
	b = binary.BigEndian.AppendUint16(b, seq)
	b = binary.BigEndian.AppendUint32(b, timestamp)
	return append(binary.BigEndian.AppendUint32(b, ssrc), payload...)
}

func TestContextRoundTrip(t *testing.T) {
	video := Header{Flow: 70, LinkSeq: 9, Class: ClassRest, AudioLevel: rtpstream.NoAudioLevel}
	last := video
	last.Marker = true
	audio := Header{Flow: 3, LinkSeq: 1<<24 - 1, Class: ClassAudio, AudioLevel: 20, Retransmission: true}
	first := contextPacket(0x9060, 65535, 1<<32-5, 77, 1, 2, 3)
	c := NewContext(7, first)
	require.EqualValues(t, 7%Contexts, c.ID)
	for name, tc := range map[string]struct {
		h   Header
		rtp []byte
		ok  bool
	}{
		"the same":             {video, first, true},
		"end of a picture":     {last, contextPacket(0x90e0, 0, 1<<32-5, 77, 1), true},
		"audio":                {audio, contextPacket(0x9060, 9, 900, 77, 1, 2), true},
		"no payload":           {video, contextPacket(0x9060, 9, 900, 77), true},
		"late":                 {video, contextPacket(0x9060, 9, 1<<32-5-contextBack, 77, 1), true},
		"too late":             {video, contextPacket(0x9060, 9, 1<<32-6-contextBack, 77, 1), false},
		"far":                  {video, contextPacket(0x9060, 9, contextRange-contextBack-6, 77, 1), true},
		"too far":              {video, contextPacket(0x9060, 9, contextRange-contextBack-5, 77, 1), false},
		"another source":       {video, contextPacket(0x9060, 9, 900, 78, 1), false},
		"another payload type": {video, contextPacket(0x9061, 9, 900, 77, 1), false},
		"no extension":         {video, contextPacket(0x8060, 9, 900, 77, 1), false},
		"a marker by itself":   {video, contextPacket(0x90e0, 9, 900, 77, 1), false},
		"no marker":            {last, contextPacket(0x9060, 9, 900, 77, 1), false},
		"no header":            {video, first[:11], false},
	} {
		for _, end := range []bool{true, false} {
			b, ok := AppendContext(nil, &tc.h, c, tc.rtp, end)
			require.Equal(t, tc.ok, ok, name)
			if !ok {
				require.Empty(t, b, name)
				continue
			}
			require.Len(t, b, len(AppendShort(nil, &tc.h, tc.rtp, end))-RTPHeaderBytes+contextHeaderBytes, name)
			f, rest, err := Next(b)
			require.NoError(t, err, name)
			require.Empty(t, rest)
			var h Header
			var cut CompressedHeader
			rtp, err := ParseMedia(f, &h)
			require.NoError(t, err, name)
			rtp, err = ParseContext(rtp, &cut)
			require.NoError(t, err, name)
			require.Equal(t, c.ID, cut.Context)
			want := tc.h
			want.Short, want.LinkSeq = true, want.LinkSeq&shortSeq
			require.Equal(t, want, h, name)
			dst := make([]byte, rtpstream.MaxPacketBytes)
			require.Equal(t, tc.rtp, dst[:c.Restore(dst, cut, h.Marker, rtp)], name)
		}
	}
}
