package wire

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

func TestMediaFrameRoundTrip(t *testing.T) {
	rtp := bytes.Repeat([]byte{0x80}, 100)
	for name, h := range map[string]Header{
		"audio":          {Flow: 1, LinkSeq: 7, Class: ClassAudio, AudioLevel: 35, Marker: true, Withheld: 255, Quiet: true},
		"keyframe":       {Flow: 63, LinkSeq: 1<<32 - 1, Class: ClassBase, Keyframe: true, Encoding: 3, AudioLevel: 255},
		"layers":         {Flow: 64, LinkSeq: 1 << 31, Class: ClassRest, Spatial: 7, Temporal: 7, AudioLevel: 255, Withheld: 254, Past: true},
		"retransmission": {Flow: MaxFlowIDs - 1, Class: ClassRest, Retransmission: true, AudioLevel: 255},
		"first half":     {Flow: 5, LinkSeq: 9, Class: ClassBase, Total: 1400, AudioLevel: 255},
		"second half":    {Flow: 5, LinkSeq: 10, Class: ClassBase, Total: 1400, Second: true, AudioLevel: 255},
	} {
		for _, last := range []bool{true, false} {
			b := AppendMedia(nil, &h, rtp, last)
			require.LessOrEqual(t, len(b), MaxHeaderBytes+len(rtp), name)
			if !last {
				b = AppendAnswer(b, time.Second)
			}
			f, rest, err := Next(b)
			require.NoError(t, err, name)
			require.Equal(t, last, len(rest) == 0, name)
			var got Header
			body, err := ParseMedia(f, &got)
			require.NoError(t, err, name)
			require.Equal(t, h, got, name)
			require.Equal(t, rtp, body, name)
		}
	}
}

func TestShortHeaderRoundTrip(t *testing.T) {
	rtp := bytes.Repeat([]byte{0x80}, 100)
	for name, h := range map[string]Header{
		"audio":          {Flow: 1, LinkSeq: 7, Class: ClassAudio, AudioLevel: 35},
		"quiet audio":    {Flow: 1, LinkSeq: 7, Class: ClassAudio, AudioLevel: 127, Quiet: true},
		"keyframe":       {Flow: 63, LinkSeq: 1<<24 - 1, Class: ClassBase, Keyframe: true, Encoding: 3, AudioLevel: rtpstream.NoAudioLevel},
		"layers":         {Flow: 64, LinkSeq: 1 << 23, Class: ClassRest, Temporal: 7, Marker: true, AudioLevel: rtpstream.NoAudioLevel},
		"retransmission": {Flow: MaxFlowIDs - 1, Class: ClassRest, Retransmission: true, AudioLevel: rtpstream.NoAudioLevel},
	} {
		require.True(t, h.FitsShort(), name)
		for _, last := range []bool{true, false} {
			b := AppendShort(nil, &h, rtp, last)
			require.Len(t, b, len(AppendMedia(nil, &h, rtp, last))-3, name)
			if !last {
				b = AppendAnswer(b, time.Second)
			}
			f, rest, err := Next(b)
			require.NoError(t, err, name)
			require.Equal(t, last, len(rest) == 0, name)
			var got Header
			body, err := ParseMedia(f, &got)
			require.NoError(t, err, name)
			want := h
			want.Short = true
			require.Equal(t, want, got, name)
			require.Equal(t, rtp, body, name)
		}
	}
	for name, h := range map[string]Header{
		"fragment":          {Class: ClassBase, Total: 1400, AudioLevel: rtpstream.NoAudioLevel},
		"spatial layer":     {Class: ClassBase, Spatial: 1, AudioLevel: rtpstream.NoAudioLevel},
		"high layer":        {Class: ClassBase, Temporal: 8, AudioLevel: rtpstream.NoAudioLevel},
		"loud video":        {Class: ClassBase, AudioLevel: 3},
		"audio with marker": {Class: ClassAudio, Marker: true},
		"audio of an SVC":   {Class: ClassAudio, Encoding: 1},
		"no level":          {Class: ClassAudio, AudioLevel: rtpstream.NoAudioLevel},
		"after a gap":       {Class: ClassBase, AudioLevel: rtpstream.NoAudioLevel, Withheld: 3},
		"of the past":       {Class: ClassBase, AudioLevel: rtpstream.NoAudioLevel, Past: true},
	} {
		require.False(t, h.FitsShort(), name)
	}
}

// The whole link sequence number is the one nearest to the highest so far, also where it wraps.
func TestShortSequenceNumber(t *testing.T) {
	for _, highest := range []uint64{1 << 32, 1<<32 + 5, 1<<32 + 1<<24 - 1, 1<<32 + 1<<24, 1<<33 - 1, 1<<33 + 77} {
		for _, ahead := range []int64{-1 << 22, -70_000, -1, 0, 1, 3, 70_000, 1 << 22} {
			seq := uint32(int64(highest) + ahead)
			h := Header{LinkSeq: seq & shortSeq, Short: true}
			h.Complete(highest)
			require.Equal(t, Header{LinkSeq: seq}, h, "%d after %d", ahead, highest)
		}
	}
}

func TestControlFramesRoundTrip(t *testing.T) {
	base := uint64(1<<32 - 3) // across the wrap
	seqs := []uint64{base, base + 1, base + 5, base + 32, base + 33, base + 100}
	b, taken := AppendNack(nil, seqs)
	require.Equal(t, len(seqs), taken)
	p := Probe{Sent: 123456 * time.Microsecond, Highest: 99, Loss: 777}
	b = AppendProbe(b, p)
	b = AppendAnswer(b, p.Sent)

	f, b, err := Next(b)
	require.NoError(t, err)
	var entries [MaxNackEntries]NackEntry
	n, err := ParseNack(f.Body, &entries)
	require.NoError(t, err)
	var got []uint32
	for _, e := range entries[:n] {
		got = append(got, e.Base)
		for i := range uint32(32) {
			if e.Bits&(1<<i) != 0 {
				got = append(got, e.Base+1+i)
			}
		}
	}
	var want []uint32
	for _, s := range seqs {
		want = append(want, uint32(s))
	}
	require.Equal(t, want, got)

	f, b, err = Next(b)
	require.NoError(t, err)
	gotProbe, err := ParseProbe(f.Body)
	require.NoError(t, err)
	require.Equal(t, p, gotProbe)

	f, b, err = Next(b)
	require.NoError(t, err)
	require.Empty(t, b)
	sent, err := ParseAnswer(f.Body)
	require.NoError(t, err)
	require.Equal(t, p.Sent, sent)
}

func TestNackFrameIsBounded(t *testing.T) {
	var seqs []uint64
	for i := range uint64(100) {
		seqs = append(seqs, 1000+i*40)
	}
	b, taken := AppendNack(nil, seqs)
	require.Equal(t, MaxNackEntries, taken)
	require.LessOrEqual(t, len(b), MaxControlFrame)
}

func TestMalformedFramesAreErrors(t *testing.T) {
	media := byte(FrameVersion<<6 | TypeMedia<<2)
	fragment := byte(FrameVersion<<6 | TypeFragment<<2)
	short := byte(FrameVersion<<6 | TypeVideo<<2)
	cut := byte(FrameVersion<<6 | TypeContextVideo<<2)
	rtp := make([]byte, 20)
	cases := map[string]struct {
		in   []byte
		want error
	}{
		"empty":              {nil, ErrShort},
		"version 0":          {[]byte{TypeMedia << 2}, ErrVersion},
		"version 2":          {[]byte{2<<6 | TypeMedia<<2}, ErrVersion},
		"reserved bit":       {[]byte{media | 1}, ErrVersion},
		"unknown type":       {[]byte{FrameVersion<<6 | 15<<2}, ErrType},
		"cut, no header":     {[]byte{cut, 1, 0, 0, 1, 0, 0, 0, 0, 1}, ErrShort},
		"cut, too long":      {append([]byte{cut, 1, 0, 0, 1, 0}, make([]byte, rtpstream.MaxPacketBytes-RTPHeaderBytes+contextHeaderBytes+1)...), ErrField},
		"half a length":      {[]byte{media | 2, 0}, ErrShort},
		"length too long":    {[]byte{media | 2, 0, 9, 1}, ErrLength},
		"no flow":            {[]byte{media}, ErrShort},
		"eight-byte flow":    {append([]byte{media, 0xc0}, rtp...), ErrField},
		"flow too large":     {append([]byte{media, 0x80, 1, 0, 0}, rtp...), ErrField},
		"half a flow":        {[]byte{media, 0x40}, ErrShort},
		"no header":          {[]byte{media, 1, 0, 0, 0, 1, 0}, ErrShort},
		"no RTP":             {[]byte{media, 1, 0, 0, 0, 1, 0, 0, 0}, ErrField},
		"class on the wire":  {append([]byte{media, 1, 0, 0, 0, 1, byte(ClassRetransmission) << 2, 0, 0}, rtp...), ErrField},
		"second of a whole":  {append([]byte{media, 1, 0, 0, 0, 1, 0x10, 0, 0}, rtp...), ErrField},
		"fragment, no total": {[]byte{fragment, 1, 0, 0, 0, 1, 0, 0, 0, 1}, ErrShort},
		"fragment too long":  {append([]byte{fragment, 1, 0, 0, 0, 1, 0, 0, 0, 0, 20}, rtp...), ErrField},
		"total too large":    {append([]byte{fragment, 1, 0, 0, 0, 1, 0, 0, 0, 0xff, 0xff}, rtp...), ErrField},
		"RTP too long":       {append([]byte{media, 1, 0, 0, 0, 1, 0, 0, 0}, make([]byte, rtpstream.MaxPacketBytes+1)...), ErrField},
		"short, no flow":     {[]byte{short}, ErrShort},
		"short, no header":   {[]byte{short, 1, 0, 0, 1}, ErrShort},
		"short, no RTP":      {[]byte{short, 1, 0, 0, 1, 0}, ErrField},
		"short, flow":        {append([]byte{short, 0x80, 1, 0, 0}, rtp...), ErrField},
		"short, too long":    {append([]byte{short, 1, 0, 0, 1, 0}, make([]byte, rtpstream.MaxPacketBytes+1)...), ErrField},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			f, _, err := Next(tc.in)
			if err == nil {
				var h Header
				if rtp, err = ParseMedia(f, &h); err == nil && f.Compressed() {
					_, err = ParseContext(rtp, &CompressedHeader{})
				}
			}
			require.ErrorIs(t, err, tc.want)
		})
	}
	var entries [MaxNackEntries]NackEntry
	for _, n := range []int{0, 7, 9, 8 * (MaxNackEntries + 1)} {
		_, err := ParseNack(make([]byte, n), &entries)
		require.Error(t, err)
	}
	for _, n := range []int{0, 8, 13, 15} {
		_, err := ParseProbe(make([]byte, n))
		require.Error(t, err)
	}
	_, err := ParseAnswer(bytes.Repeat([]byte{0xff}, 8))
	require.ErrorIs(t, err, ErrField)
}

// FuzzFrame parses a datagram. What can be parsed must stay the same when it is written again.
func FuzzFrame(f *testing.F) {
	f.Add(AppendMedia(nil, &Header{Flow: 5, LinkSeq: 9, Class: ClassBase, Encoding: 1}, make([]byte, 40), true))
	f.Add(AppendMedia(AppendMedia(nil, &Header{Flow: 70}, make([]byte, 40), false), &Header{Flow: 5, Total: 80, Second: true}, make([]byte, 40), true))
	f.Add(AppendAnswer(AppendProbe(nil, Probe{Sent: time.Second}), time.Second))
	f.Add([]byte{0x44, 0xff})
	f.Add(AppendShort(AppendShort(nil, &Header{Flow: 70, Class: ClassBase, Retransmission: true}, make([]byte, 40), false), &Header{Flow: 5, AudioLevel: 80}, make([]byte, 40), true))
	f.Add(append(AppendHead(AppendReport(nil, Report{Clock: 1 << 31, Seq: 7, Age: 9, Bytes: 1 << 20, Packets: 3}), TypePadding, 0, true), make([]byte, 70)...))
	rtp := contextPacket(0x8060, 5, 6, 7, make([]byte, 40)...)
	cutVideo, _ := AppendContext(nil, &Header{Flow: 70, Class: ClassBase}, NewContext(1, rtp), rtp, false)
	cutAudio, _ := AppendContext(cutVideo, &Header{Flow: 5, AudioLevel: 80, Retransmission: true}, NewContext(3, rtp), rtp, true)
	f.Add(cutAudio)
	f.Fuzz(func(t *testing.T, b []byte) {
		for len(b) > 0 {
			fr, rest, err := Next(b)
			if err != nil {
				return
			}
			switch fr.Type {
			case TypeContextVideo, TypeContextAudio:
				var h, h2 Header
				var cut, cut2 CompressedHeader
				body, err := ParseMedia(fr, &h)
				if err == nil {
					body, err = ParseContext(body, &cut)
				}
				if err != nil {
					return
				}
				require.True(t, h.FitsShort())
				c := Context{ID: cut.Context, Octets: 0x8060, SSRC: 9, Timestamp: 1<<32 - 5}
				var dst [rtpstream.MaxPacketBytes]byte
				again, ok := AppendContext(nil, &h, &c, dst[:c.Restore(dst[:], cut, h.Marker, body)], true)
				require.True(t, ok)
				f2, _, err := Next(again)
				require.NoError(t, err)
				require.Equal(t, fr.resent, f2.resent)
				body2, err := ParseMedia(f2, &h2)
				require.NoError(t, err)
				body2, err = ParseContext(body2, &cut2)
				require.NoError(t, err)
				require.Equal(t, h, h2)
				require.Equal(t, cut, cut2)
				require.Equal(t, body, body2)
			case TypeVideo, TypeAudio:
				var h Header
				rtp, err := ParseMedia(fr, &h)
				if err != nil {
					return
				}
				require.True(t, h.FitsShort())
				again, _, err := Next(AppendShort(nil, &h, rtp, true))
				require.NoError(t, err)
				require.Equal(t, fr.resent, again.resent)
				var h2 Header
				rtp2, err := ParseMedia(again, &h2)
				require.NoError(t, err)
				require.Equal(t, h, h2)
				require.Equal(t, rtp, rtp2)
			case TypeMedia, TypeFragment:
				var h Header
				rtp, err := ParseMedia(fr, &h)
				if err != nil {
					return
				}
				if h.Total == 0 && fr.Type == TypeFragment {
					t.Fatal("fragment of nothing")
				}
				again, _, err := Next(AppendMedia(nil, &h, rtp, true))
				require.NoError(t, err)
				var h2 Header
				rtp2, err := ParseMedia(again, &h2)
				require.NoError(t, err)
				require.Equal(t, h, h2)
				require.Equal(t, rtp, rtp2)
			case TypeSliding:
				if h, symbol, err := ParseParity(fr); err == nil {
					require.Equal(t, fr.Body, AppendParity(nil, h, symbol))
				}
			case TypeReport:
				if r, err := ParseReport(fr.Body); err == nil {
					require.Equal(t, fr.Body, AppendReport(nil, r)[HeadBytes:])
				}
			case TypeProbe:
				if p, err := ParseProbe(fr.Body); err == nil {
					require.Equal(t, fr.Body, AppendProbe(nil, p)[HeadBytes:])
				}
			}
			b = rest
		}
	})
}

// FuzzNack: a NACK that can be parsed requests a bounded number of packets.
func FuzzNack(f *testing.F) {
	b, _ := AppendNack(nil, []uint64{5, 6, 9, 100})
	f.Add(b[HeadBytes:])
	f.Add([]byte{1, 2, 3})
	f.Fuzz(func(t *testing.T, b []byte) {
		var entries [MaxNackEntries]NackEntry
		n, err := ParseNack(b, &entries)
		if err == nil && (n < 1 || n > MaxNackEntries || len(b) != 8*n) {
			t.Fatalf("%d entries of %d bytes", n, len(b))
		}
	})
}
