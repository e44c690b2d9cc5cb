package media

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// The next source on an m-line continues the stream: no sequence number is sealed twice under its SSRC (RFC 3711 §9.1), and the player sees one
// sender.
func TestSenderFollowsAnother(t *testing.T) {
	binding := Binding{SSRC: 7, PayloadType: 96, RTXSSRC: 8, RTXPayloadType: 97}
	x := newBench(t, mesh.Video, 1, binding)
	x.write(0, true)
	x.write(0, false)
	x.drain(time.Millisecond)
	first := x.s
	require.Positive(t, first.retransmit(x.sent()[0].header.SequenceNumber, x.buf.out))
	first.Close()

	x.media = rtpstream.NewSource(rtpstream.SourceInfo{ID: "TR_B", MIMEType: "video/H264", ClockRate: 90000, Encodings: 1}, x.feedback)
	x.s = x.g.NewSender(SenderConfig{Source: mesh.Source{ID: "TR_B", Kind: mesh.Video, MIMEType: "video/H264"}, Media: x.media, Wanted: layers.Wanted{Quality: 2}})
	next := binding
	next.PayloadType = 98
	x.s.Bind(next)
	x.s.Follow(first)
	require.True(t, x.s.UseWriter(first.writer.Load()))
	x.s.Activate(time.Second)
	x.now = time.Second
	x.put(0, []byte{0x67, 1}) // a keyframe begins with its parameters (RFC 6184 §5.2)
	x.seq++
	x.put(0, []byte{0x65, 1})
	x.drain(time.Second)
	sent := x.sent()
	last := sent[len(sent)-1].header
	require.EqualValues(t, 7, last.SSRC)
	require.EqualValues(t, 98, last.PayloadType)
	var media []uint16
	for _, w := range sent {
		if w.header.SSRC == 7 {
			media = append(media, w.header.SequenceNumber)
		}
	}
	require.Len(t, media, 4)
	for i := range media[1:] {
		require.Equal(t, media[i]+1, media[i+1])
	}
	require.InDelta(t, 90000, last.Timestamp-sent[1].header.Timestamp, 3100, "time goes on")
	require.Greater(t, x.s.rtxIndex, uint64(0))
	require.Equal(t, first.rtxIndex, x.s.rtxIndex)
	require.Zero(t, first.retransmit(media[0], x.buf.out), "the first sender seals nothing any more")
}
