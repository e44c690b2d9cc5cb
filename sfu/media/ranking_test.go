package media

import (
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestPacketsThatWaitForARankAreBounded(t *testing.T) {
	b := newUplinkBench(t)
	rids := []string{"big", "small", "absent"}
	r := b.in.NewMeasuringReceiver(mesh.Source{ID: "s", MID: "s", Kind: mesh.Video, MIMEType: "video/H264", ClockRate: 90000}, rids, rids)
	r.Media.Subscribe(b).SetDemand(rtpstream.Everything(0b111))
	send := func(ssrc uint32, seq uint16, payload, rid string) {
		b.in.Receive(b.seal(rtp.Header{SSRC: ssrc, SequenceNumber: seq, PayloadType: testVP8}, 0, payload, "s", rid), time.Second)
	}
	for seq := range uint16(maxUnranked / 2) {
		require.Empty(t, b.got)
		send(30, seq, "A larger picture", "big")
		send(31, seq, "A picture", "small")
	}
	require.Len(t, b.got, maxUnranked)
	require.Equal(t, []mesh.Encoding{{RID: "small"}, {RID: "big"}, {RID: "absent"}}, r.Measured())
	require.Equal(t, [rtpstream.MaxEncodings]uint32{31, 30}, r.SSRCs())

	send(32, 0, "A late one", "absent")
	send(30, maxUnranked/2, "A larger picture", "big")
	require.EqualValues(t, maxUnranked/2+1, r.Media.Stream(1).Stats().Packets, "encodings that have their ranks do not wait")
	require.Len(t, r.ranking.waiting, 1)
	r.Close()
	require.Empty(t, r.ranking.waiting)
}

func TestPaddingAloneRanksNothing(t *testing.T) {
	b := newUplinkBench(t)
	rids := []string{"a", "b"}
	r := b.in.NewMeasuringReceiver(mesh.Source{ID: "s", MID: "s", Kind: mesh.Video, MIMEType: "video/H264", ClockRate: 90000}, rids, rids)
	r.Media.Subscribe(b).SetDemand(rtpstream.Everything(0b11))
	b.in.Receive(b.seal(rtp.Header{SSRC: 30, PayloadType: testVP8, Padding: true}, 0, "\x00\x00\x03", "s", "a"), time.Second)
	require.Nil(t, r.Measured(), "each such packet would allocate, and wake the endpoint")
	require.Empty(t, r.ranking.waiting)
}
