package media

import (
	"testing"

	"github.com/pion/rtp"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// farSink is a sink that names its memory.
type farSink struct{ packets int }

func (s *farSink) WritePacket(*rtpstream.Packet) { s.packets++ }

func (s *farSink) WorkingSet() rtpstream.SinkMemory { return rtpstream.SinkMemory{prefetch.Of(s)} }

func TestWorkingSetFollowsTheSinks(t *testing.T) {
	b, table, sink := newUplinkBench(t), new(prefetch.Table), new(farSink)
	b.in.ListWorkingSets(table)
	r := b.publish("v", mesh.Video)
	var seq uint16
	send := func(packets int) {
		for range packets {
			seq++
			b.in.Receive(b.seal(rtp.Header{SSRC: 20, SequenceNumber: seq, PayloadType: testVP8}, 0, "picture"), 0)
		}
	}
	send(1)
	require.Subset(t, table.Get(20), prefetch.List{prefetch.Of(b.in.latest), r.Media.Stream(0).AppendWorkingSet(nil)[0], b.in.rtpOpener.Load().Keys()})
	require.NotZero(t, b.in.rtpOpener.Load().Keys())

	sub := r.Media.Subscribe(sink)
	sub.SetDemand(rtpstream.Everything(1))
	send(workingSetPackets)
	require.Equal(t, workingSetPackets, sink.packets)
	require.Contains(t, table.Get(20), prefetch.Of(sink))

	sub.Close()
	send(workingSetPackets)
	require.NotContains(t, table.Get(20), prefetch.Of(sink))
	require.Zero(t, testing.AllocsPerRun(10, func() {
		for range workingSetPackets {
			b.in.listStream(b.in.latest)
		}
	}), "a list that has not changed")
}

func TestWorkingSetOfReports(t *testing.T) {
	b, table := newUplinkBench(t), new(prefetch.Table)
	b.in.ListWorkingSets(table)
	b.in.down.bandwidth.enableTWCC()
	sealer := srtp.NewSealer(testKey(srtp.AES128GCM, srtp.ForRTCP))
	emptyReport := []byte{0x80, 201, 0, 1, 0, 0, 0, 9}
	for index := range uint32(2) {
		b.in.Receive(sealer.AppendRTCP(nil, emptyReport, new(srtp.Scratch), index), 0)
	}
	require.Subset(t, table.Get(transport.ReportsKey), prefetch.List{prefetch.Of(b.in.down.bandwidth.estimator), prefetch.Of(b.in.rtcpOpener.Load())})
}
