package media

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	pion "github.com/pion/srtp/v3"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// rtcpBench is a client that receives a video and encrypts its RTCP like stock clients.
type rtcpBench struct {
	*bench
	client *receiving
	in     *Uplink
	srtp   *pion.Context
}

func newRTCPBench(t testing.TB) *rtcpBench { return newRTCPBenchOf(t, srtp.AES128GCM) }

func newRTCPBenchOf(t testing.TB, p srtp.Profile) *rtcpBench {
	t.Helper()
	x, client := sealedBench(t, mesh.Video, Binding{SSRC: 7, PayloadType: 96, RTXSSRC: 8, RTXPayloadType: 97, TWCCID: 5})
	x.s.writer.Load().bandwidth = &x.g.bandwidth
	b := &rtcpBench{bench: x, client: client, in: x.g.NewUplink()}
	b.in.SetKeys(testKey(p, srtp.ForRTP), testKey(p, srtp.ForRTCP))
	b.srtp = pionSRTP(t, p)
	return b
}

func (b *rtcpBench) seal(packets ...rtcp.Packet) []byte {
	b.t.Helper()
	raw, err := rtcp.Marshal(packets)
	require.NoError(b.t, err)
	sealed, err := b.srtp.EncryptRTCP(nil, raw, nil)
	require.NoError(b.t, err)
	return sealed
}

func (b *rtcpBench) say(now time.Duration, packets ...rtcp.Packet) {
	b.t.Helper()
	require.True(b.t, b.in.Receive(b.seal(packets...), now))
}

func (b *rtcpBench) drops(reason string) int { return int(valueOf(b.t, b.s.metrics.drops[reason])) }

// Each kind of RTCP reaches its destination, in single and in compound packets.
func TestRTCPIsDispatched(t *testing.T) {
	b := newRTCPBench(t)
	b.write(0, true)
	for range 40 {
		b.write(0, false)
	}
	b.drain(1)
	b.buf.out.flush()
	first, _ := b.client.packet()
	for range 40 {
		b.client.packet()
	}

	b.s.tick(time.Second, b.buf)
	middle := uint32(0x12345678)
	b.s.report.ntpMiddle, b.s.report.last = middle, time.Second
	b.say(3*time.Second, &rtcp.ReceiverReport{SSRC: 1, Reports: []rtcp.ReceptionReport{
		{SSRC: 8, FractionLost: 255}, {SSRC: 7, FractionLost: 128, LastSenderReport: middle, Delay: 65536},
	}}, nackOf(first.SequenceNumber+1, first.SequenceNumber+3, first.SequenceNumber+17, first.SequenceNumber+30))
	stats, rtt := b.s.Stats()
	require.Equal(t, time.Second, rtt)
	require.InDelta(t, .5, stats.FractionLost, .001)
	b.g.answerNACKs(0, b.buf)
	b.buf.out.flush()
	for _, want := range []uint16{1, 3, 17, 30} {
		p, _ := b.client.packet()
		require.EqualValues(t, 8, p.SSRC)
		require.Equal(t, first.SequenceNumber+want, binary.BigEndian.Uint16(p.Payload))
	}
	b.g.answerNACKs(0, b.buf)
	b.buf.out.flush()
	b.client.none()

	// A client that sends as well reports in its sender reports.
	b.say(3*time.Second, &rtcp.SenderReport{SSRC: 1, Reports: []rtcp.ReceptionReport{{SSRC: 7, FractionLost: 64}}})
	stats, _ = b.s.Stats()
	require.InDelta(t, .25, stats.FractionLost, .001)

	for _, lost := range []rtcp.Packet{
		&rtcp.PictureLossIndication{MediaSSRC: 7}, &rtcp.FullIntraRequest{FIR: []rtcp.FIREntry{{SSRC: 6}, {SSRC: 7}}},
	} {
		asked := b.feedback.keyframes
		b.say(4*time.Second, lost)
		require.Equal(t, asked+1, b.feedback.keyframes, "what is kept is too old")
	}

	r := twcc.NewRecorder(1)
	r.Record(99, 1, 1000) // whatever it names
	b.say(5*time.Second, r.BuildFeedbackPacket()...)
	require.True(t, b.g.bandwidth.reports)
	b.g.bandwidth.twcc.Store(false)
	b.say(5*time.Second, &rtcp.ReceiverEstimatedMaximumBitrate{Bitrate: 300_000, SSRCs: []uint32{7}})
	estimate, _ := b.g.bandwidth.estimate(5 * time.Second)
	require.LessOrEqual(t, int(estimate), 300_000, "of a client without numbers it counts")

	for _, s := range []uint32{7, 8, 9} { // of nobody, or of no use
		b.say(0, nackOf(1), &rtcp.Goodbye{Sources: []uint32{s}}, rtcp.NewCNAMESourceDescription(s, "x"), &rtcp.RapidResynchronizationRequest{MediaSSRC: s})
	}
	require.Zero(t, b.drops(dropMalformed))
}

// Sender reports of the client's own streams set their clock.
func TestRTCPSetsTheClock(t *testing.T) {
	u := newUplinkBench(t)
	r := u.publish("v", mesh.Video)
	b := newRTCPBench(t)
	u.in.rtcpOpener.Store(b.in.rtcpOpener.Load())
	require.True(t, u.in.Receive(u.seal(rtp.Header{SSRC: 20, SequenceNumber: 1, PayloadType: testVP8}, 0, "x"), 0))
	require.True(t, u.in.Receive(b.seal(&rtcp.SenderReport{SSRC: 20, NTPTime: 1 << 40, RTPTime: 5}, nackOf(1), &rtcp.PictureLossIndication{}), 0))
	require.Equal(t, rtpstream.SenderClock{NTP: 1 << 40, RTPTimestamp: 5}, *r.Media.Stream(0).Clock())
}

// RTCP that is forged or replayed has no effect.
func TestRTCPMustBeAuthentic(t *testing.T) {
	b := newRTCPBench(t)
	good := b.seal(&rtcp.PictureLossIndication{MediaSSRC: 7})
	copied := func() []byte { return append([]byte(nil), good...) }
	for i := range good {
		bad := copied()
		bad[i] ^= 1
		b.in.Receive(bad, 0)
	}
	require.Zero(t, b.in.reports.Load())
	require.Equal(t, len(good), b.drops(dropForged), "in the index as well as elsewhere")
	require.True(t, b.in.Receive(copied(), 0))
	require.True(t, b.in.Receive(copied(), 0))
	require.Equal(t, 1, b.drops(dropReplayed))
	require.EqualValues(t, 1, b.in.reports.Load())

	plain := copied()
	plain[len(plain)-4] = 0 // says that it is not sealed
	for i, bad := range [][]byte{plain, good[:10], good[:27], {0x80, 205}} {
		require.True(t, b.in.Receive(append([]byte(nil), bad...), 0))
		require.Equal(t, i+1, b.drops(dropMalformed))
	}
	for i := range uint32(maxRTCPSenders + 100) {
		b.say(time.Duration(i), &rtcp.ReceiverReport{SSRC: 1000 + i})
	}
	require.True(t, b.in.Receive(b.seal(&rtcp.ReceiverReport{SSRC: 1000 + maxRTCPSenders + 99}), 0))
}

// Excessive NACKs do not make the queue grow.
func TestFloodOfNACKs(t *testing.T) {
	b := newRTCPBench(t)
	all := make([]uint16, 4000)
	for i := range all {
		all[i] = uint16(i)
	}
	for range 10 {
		b.say(0, nackOf(all...))
	}
	require.Len(t, b.g.nacks.list, maxNACKed)
	require.Equal(t, 10*len(all)-maxNACKed, b.drops(dropNACKBudget))
	b.g.answerNACKs(0, b.buf)
	require.Equal(t, maxNACKed, b.drops(dropNACKGone))
	require.Zero(t, cap(b.g.nacks.list))
}

func TestFeedbackAllocatesNothing(t *testing.T) {
	b := newRTCPBench(t)
	const n = 400
	var sealed [n][]byte
	r := twcc.NewRecorder(1)
	for i := range sealed {
		b.write(0, i == 0)
		b.drain(time.Duration(i) * time.Millisecond)
		r.Record(7, uint16(i+1), int64(i*1000))
		sealed[i] = b.seal(append(r.BuildFeedbackPacket(), nackOf(1, 2))...)
	}
	b.buf.out.flush()
	at := 0
	next := func() {
		b.in.Receive(sealed[at], time.Duration(at)*time.Millisecond)
		b.g.answerNACKs(0, b.buf)
		at++
	}
	for range n / 2 {
		next()
	}
	require.Zero(t, testing.AllocsPerRun(n/2-1, next))
	require.EqualValues(t, n, b.in.reports.Load())
}

// Searches for senders are rate-limited, however many sources the client receives.
func TestSearchesForSendersAreRateLimited(t *testing.T) {
	b := newRTCPBench(t)
	others := make([]*Sender, 499)
	for i := range others {
		others[i] = &Sender{}
	}
	others = append(others, b.s)
	b.g.senders.Store(&others)
	fir := &rtcp.FullIntraRequest{FIR: make([]rtcp.FIREntry, 150)}
	for range 1000 {
		b.say(time.Second, fir)
	}
	const most = int(maxSearchBurst / (500 * searchCost))
	require.Equal(t, 150*1000-most, b.drops(dropReport))
	require.Nil(t, b.g.senderOf(7, time.Second))
	require.Equal(t, b.s, b.g.senderOf(7, 2*time.Second))
}

// FuzzRTCP sends arbitrary RTCP, encrypted and not.
func FuzzRTCP(f *testing.F) {
	for _, p := range []rtcp.Packet{
		nackOf(1, 2, 40), &rtcp.PictureLossIndication{MediaSSRC: 7}, &rtcp.FullIntraRequest{FIR: []rtcp.FIREntry{{SSRC: 7}}},
		&rtcp.ReceiverReport{Reports: []rtcp.ReceptionReport{{SSRC: 7}}}, &rtcp.SenderReport{Reports: []rtcp.ReceptionReport{{SSRC: 7}}},
		&rtcp.ReceiverEstimatedMaximumBitrate{Bitrate: 1, SSRCs: []uint32{7}},
	} {
		raw, err := p.Marshal()
		require.NoError(f, err)
		f.Add(raw, true)
		f.Add(append(raw, raw...), true)
	}
	f.Add([]byte{0xa1, 205, 0, 3, 0, 0, 0, 1, 0, 0, 0, 7, 0, 0, 0, 4}, true) // padding in place of what was lost
	f.Add([]byte{0x81, 201, 0, 1, 0, 0, 0, 1}, true)                         // a report that is not there
	f.Add([]byte{0x8f, 205, 0, 3, 1, 2, 3, 4, 5, 6, 7, 8}, false)
	f.Fuzz(func(t *testing.T, raw []byte, seal bool) {
		b := newRTCPBench(t)
		b.write(0, true)
		b.drain(1)
		if seal {
			if sealed, err := b.srtp.EncryptRTCP(nil, raw, nil); err == nil {
				raw = sealed
			}
		}
		b.in.Receive(raw, 2)
		b.in.Receive(raw, 3)
		require.LessOrEqual(t, len(b.g.nacks.list), maxNACKed)
		b.g.answerNACKs(0, b.buf)
		b.buf.out.flush()
		require.LessOrEqual(t, b.in.reports.Load(), uint64(1))
	})
}
