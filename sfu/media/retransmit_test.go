package media

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// Retransmissions leave at the pace of the client's path, so that the queue that dropped the packets can drain.
// Repeated NACKs cause a single retransmission until it can have arrived.
func TestRetransmissionsArePaced(t *testing.T) {
	x, client := sealedBench(t, mesh.Video, Binding{SSRC: 7, PayloadType: 96, RTXSSRC: 8, RTXPayloadType: 97})
	g := x.g
	x.write(0, true)
	const packets = 20
	for range packets {
		x.write(0, false, make([]byte, 1000)...)
	}
	x.drain(1 + packets)
	x.buf.out.flush()
	first, _ := client.packet()
	for range packets {
		client.packet()
	}
	const pace = 80_000
	now := time.Minute
	g.pacer.debt = 0
	g.pacer.advance(pace, false, now)
	all := make([]uint16, packets)
	for i := range all {
		all[i] = first.SequenceNumber + 1 + uint16(i)
	}
	ask := func(n uint16, now time.Duration) { g.queueNACK(7, []byte{byte(n >> 8), byte(n), 0, 0}, now) }
	for _, n := range all {
		ask(n, now)
	}
	g.answerNACKs(now, x.buf)
	x.buf.out.flush()
	sent := g.pacer.debt / 1000
	for range sent {
		client.packet()
	}
	client.none()
	require.Positive(t, sent)
	require.Less(t, sent, 6)
	require.True(t, g.hasDelayed(), "the others wait")

	now += 10 * time.Second
	g.pacer.advance(0, false, now)
	g.answerNACKs(now, x.buf)
	x.buf.out.flush()
	for range packets - sent {
		client.packet()
	}
	client.none()
	require.False(t, g.hasDelayed())

	x.s.mu.Lock()
	x.s.rtt = 100 * time.Millisecond
	x.s.mu.Unlock()
	ask(all[packets-1], now+50*time.Millisecond)
	g.answerNACKs(now+50*time.Millisecond, x.buf)
	x.buf.out.flush()
	client.none()
	ask(all[packets-1], now+150*time.Millisecond)
	g.answerNACKs(now+150*time.Millisecond, x.buf)
	x.buf.out.flush()
	client.packet()

	x.s.mu.Lock()
	x.s.rewriter.SetTarget(layers.NoEncoding)
	x.s.mu.Unlock()
	ask(all[0], now+time.Minute)
	g.answerNACKs(now+time.Minute, x.buf)
	x.buf.out.flush()
	client.none()
}

// A client that repeats a NACK before the retransmission can have arrived gets one packet, however long the NACKs wait
// here.
func TestRetransmitsAreNotRepeatedTooSoon(t *testing.T) {
	const ms = time.Millisecond
	var r recentRetransmits
	for _, x := range []struct {
		asked, now time.Duration
		early      bool
	}{
		{1000 * ms, 1400 * ms, false},
		{1100 * ms, 1500 * ms, true}, // before it was sent
		{1440 * ms, 1600 * ms, true}, // on its way
		{1460 * ms, 1600 * ms, false},
		{1500 * ms, 1700 * ms, true},
	} {
		require.Equal(t, x.early, r.tooSoon(nackedPacket{sequenceNumber: 7, askedAt: x.asked}, x.now, 50*ms), x.asked)
	}
	require.False(t, r.tooSoon(nackedPacket{sequenceNumber: 8, askedAt: 1500 * ms}, 1700*ms, 50*ms), "another one")
}

// feedRTCP has a sender's client send RTCP, and sends the retransmissions.
func feedRTCP(t *testing.T, s *Sender, packets ...rtcp.Packet) {
	t.Helper()
	in := s.down.NewUplink()
	raw, err := rtcp.Marshal(packets)
	require.NoError(t, err)
	require.True(t, in.takeCompound(raw, 1))
	buf := &scratch{out: newOutBatch(s.metrics, 0)}
	s.down.answerNACKs(1, buf)
	buf.out.flush()
}

func nackOf(sequenceNumbers ...uint16) rtcp.Packet {
	return &rtcp.TransportLayerNack{MediaSSRC: 7, Nacks: rtcp.NackPairsFromSequenceNumbers(sequenceNumbers)}
}

// Retransmissions on the RTX stream have indices of their own, also across a wrap.
func TestSealedRTX(t *testing.T) {
	x, client := sealedBench(t, mesh.Video, Binding{SSRC: 7, PayloadType: 96, RTXSSRC: 8, RTXPayloadType: 97})
	x.s.rtxIndex = 65530
	x.write(0, true, 5)
	x.write(0, false, bytes.Repeat([]byte{6}, 40)...)
	x.drain(1)
	x.buf.out.flush()
	client.packet()
	original, _ := client.packet()
	for i := range uint16(20) {
		feedRTCP(t, x.s, nackOf(original.SequenceNumber))
		p, _ := client.packet()
		require.EqualValues(t, 8, p.SSRC)
		require.EqualValues(t, 97, p.PayloadType)
		require.Equal(t, 65530+i, p.SequenceNumber)
		require.Equal(t, original.Timestamp, p.Timestamp)
		require.Equal(t, original.SequenceNumber, binary.BigEndian.Uint16(p.Payload), "RFC 4588 §4")
		require.Equal(t, original.Payload, p.Payload[2:])
	}
	feedRTCP(t, x.s, nackOf(original.SequenceNumber-1, original.SequenceNumber))
	client.packet()
	client.packet()
	client.none()
}

// Without RTX a retransmission reuses the nonce, so it must be identical bit for bit.
func TestSealedAgainWithoutRTX(t *testing.T) {
	x, client := sealedBench(t, mesh.Video, Binding{SSRC: 7, PayloadType: 96})
	send := func(sizes ...int) (list []rtp.Packet, raw [][]byte) {
		for _, size := range sizes {
			x.write(0, len(list) == 0 && x.seq == 0, make([]byte, size)...)
		}
		x.drain(1)
		x.buf.out.flush()
		for range sizes {
			p, sealed := client.packet()
			list, raw = append(list, p), append(raw, sealed)
		}
		return list, raw
	}
	first, _ := send(10, 10)
	feedRTCP(t, x.s, nackOf(first[1].SequenceNumber))
	client.none() // the sealLog starts with the first NACK
	sent, raw := send(500, 490, 480, 495)
	require.Equal(t, len(raw[0]), len(raw[1]), "padded")
	again := newReceiving(t, client.conn) // without the client's replay protection
	for i := range sent {
		feedRTCP(t, x.s, nackOf(sent[i].SequenceNumber))
		_, sealed := again.packet()
		require.Equal(t, raw[i], sealed)
	}
	b := *x.s.bound.Load()
	b.PayloadType++ // negotiated anew
	x.s.bound.Store(&b)
	feedRTCP(t, x.s, nackOf(sent[1].SequenceNumber))
	client.none()
	require.EqualValues(t, 2, valueOf(t, x.s.metrics.drops[dropNACKGone]))
}

// With AES-CM the node opens what clients publish and report, and rejects what is forged or replayed.
func TestOpeningAESCM(t *testing.T) {
	u := newUplinkBenchOf(t, srtp.AES128CM)
	u.publish("v", 0)
	good := u.seal(rtp.Header{SSRC: 20, SequenceNumber: 1, PayloadType: testVP8}, 0, "some media")
	for i := range good {
		bad := append([]byte(nil), good...)
		bad[i] ^= 1
		u.in.Receive(bad, 0)
	}
	require.Empty(t, u.got)
	u.in.Receive(good, 0)
	u.in.Receive(good, 0)
	require.Len(t, u.got, 1)
	require.Equal(t, "some media", string(u.got[0].payload))
	require.Equal(t, 1, u.drops(dropReplayed))

	b := newRTCPBenchOf(t, srtp.AES128CM)
	sealed := b.seal(&rtcp.PictureLossIndication{MediaSSRC: 7}, nackOf(1))
	for i := range sealed {
		bad := append([]byte(nil), sealed...)
		bad[i] ^= 1
		b.in.Receive(bad, 0)
	}
	require.Zero(t, b.in.reports.Load())
	require.True(t, b.in.Receive(append([]byte(nil), sealed...), 0))
	require.True(t, b.in.Receive(sealed, 0))
	require.EqualValues(t, 1, b.in.reports.Load())
	require.Equal(t, 1, b.drops(dropReplayed))
}
