package media

import (
	"strings"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Sender reports leave with the media, each with an SRTCP index of its own.
func TestSealedReports(t *testing.T) {
	x, client := sealedBench(t, mesh.Video, Binding{SSRC: 7, PayloadType: 96})
	x.media.Stream(0).SetClock(rtpstream.SenderClock{NTP: 5 << 32, RTPTimestamp: 3000})
	for i := range uint32(3) {
		x.write(0, i == 0)
		now := time.Duration(i+1) * 2 * time.Second
		x.drain(now)
		x.s.tick(now, x.buf)
		x.buf.out.flush()
		var media, reports int
		var told []rtcp.Packet
		for range 2 { // the report may leave first
			require.NoError(t, client.conn.SetReadDeadline(time.Now().Add(patience)))
			n, _, err := client.conn.ReadFromUDPAddrPort(client.raw)
			require.NoError(t, err)
			if !isReport(client.raw) {
				media++
				continue
			}
			reports++
			plain, err := client.srtp.DecryptRTCP(nil, client.raw[:n], nil)
			require.NoError(t, err)
			told, err = rtcp.Unmarshal(plain)
			require.NoError(t, err)
		}
		require.Equal(t, 1, media)
		require.Equal(t, 1, reports)
		require.Len(t, told, 2)
		sr := told[0].(*rtcp.SenderReport)
		require.EqualValues(t, 7, sr.SSRC)
		require.EqualValues(t, i+1, sr.PacketCount)
		require.Equal(t, "PA_x", told[1].(*rtcp.SourceDescription).Chunks[0].Items[0].Text)
	}
	x.s.tick(7*time.Second, x.buf)
	x.buf.out.flush()
	client.none() // nothing was sent since

	x.write(0, false)
	x.drain(8 * time.Second)
	x.buf.out.flush()
	client.packet()
	x.s.writer.Load().Destination.Store(nil)
	x.s.tick(9*time.Second, x.buf)
	x.buf.out.flush()
	require.EqualValues(t, 1, valueOf(t, x.s.metrics.drops[dropWrite]))
}

// Reports of many sources share a few packets of limited size, separate for each client.
func TestReportsLeaveTogether(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	b, socket := newOutBatch(x.s.metrics, 0), newTestSocket(t)
	const sources, rounds = 30, 2
	for round := range uint32(rounds) {
		var clients []*receiving
		for range 2 {
			conn := loopback(t)
			clients = append(clients, newReceiving(t, conn))
			b.open(newTestSRTPWriter(t, socket, conn))
			for i := range uint32(sources) {
				b.addReport(&rtcp.SenderReport{SSRC: 100 + i, PacketCount: round}, "PA_0123456789")
			}
		}
		b.flush()
		for _, client := range clients {
			var told []uint32
			packets := 0
			for ; len(told) < sources; packets++ {
				require.NoError(t, client.conn.SetReadDeadline(time.Now().Add(patience)))
				n, _, err := client.conn.ReadFromUDPAddrPort(client.raw)
				require.NoError(t, err)
				require.Less(t, n, 1200)
				plain, err := client.srtp.DecryptRTCP(nil, client.raw[:n], nil)
				require.NoError(t, err)
				parts, err := rtcp.Unmarshal(plain)
				require.NoError(t, err)
				for _, p := range parts {
					if sr, ok := p.(*rtcp.SenderReport); ok {
						require.Equal(t, round, sr.PacketCount)
						told = append(told, sr.SSRC)
					}
				}
			}
			client.none()
			require.Len(t, told, sources)
			require.LessOrEqual(t, packets, 3)
		}
	}
}

// Pion parses the written report, for CNAMEs of all lengths.
func TestReportIsWellFormed(t *testing.T) {
	for n := range 300 {
		sr := rtcp.SenderReport{SSRC: 1, NTPTime: 2, RTPTime: 3, PacketCount: 4, OctetCount: 5}
		cname := strings.Repeat("x", n)
		got := appendReport(nil, &sr, cname)
		want, err := rtcp.Marshal([]rtcp.Packet{&sr, rtcp.NewCNAMESourceDescription(1, cname[:min(n, 255)])})
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.LessOrEqual(t, len(got), maxReportBytes)
	}
}

func TestReportAllocatesNothing(t *testing.T) {
	x, _ := sealedBench(t, mesh.Video, Binding{SSRC: 7, PayloadType: 96})
	x.media.Stream(0).SetClock(rtpstream.SenderClock{NTP: 5 << 32, RTPTimestamp: 3000})
	x.write(0, true)
	x.drain(1)
	x.buf.out.flush()
	b, now := x.s.bound.Load(), time.Duration(0)
	require.Zero(t, testing.AllocsPerRun(100, func() {
		now += 2 * time.Second
		x.s.report.fresh = true
		x.s.sendReport(b, now, x.buf.out)
		x.buf.out.flush()
	}))
	require.EqualValues(t, 101, x.s.writer.Load().rtcpIndex.Load())
}
