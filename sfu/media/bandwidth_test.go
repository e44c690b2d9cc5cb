package media

import (
	"testing"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
)

func numberOf(t *testing.T, p *rtp.Packet) uint16 {
	t.Helper()
	var x rtp.TransportCCExtension
	require.NoError(t, x.Unmarshal(p.GetExtension(5)))
	return x.TransportSequence
}

// numberedBench is a sealedBench with transport-wide sequence numbers.
func numberedBench(t *testing.T, b Binding) (*bench, *receiving) {
	t.Helper()
	b.TWCCID = 5
	x, client := sealedBench(t, mesh.Video, b)
	x.s.writer.Load().bandwidth = &x.g.bandwidth
	require.True(t, x.g.bandwidth.usesTWCC(), "since it was activated")
	return x, client
}

// Media, retransmissions and padding share one sequence of transport-wide numbers, in the order in which they leave.
func TestTransportWideNumbers(t *testing.T) {
	x, client := numberedBench(t, Binding{SSRC: 7, PayloadType: 96, RTXSSRC: 8, RTXPayloadType: 97})
	x.write(0, true)
	for range 9 {
		x.write(0, false, make([]byte, 200)...)
	}
	x.drain(1)
	x.buf.out.flush()
	first, _ := client.packet()
	for i := range uint16(9) {
		p, _ := client.packet()
		require.Equal(t, numberOf(t, &first)+1+i, numberOf(t, &p))
	}
	x.s.retransmit(first.SequenceNumber+1, x.buf.out)
	x.g.bandwidth.padding.Store(maxProbePadding)
	require.True(t, x.s.pad(x.buf.out))
	x.write(0, false, make([]byte, 210)...) // of similar size: padded to leave in the same message
	x.drain(1)
	require.True(t, x.s.pad(x.buf.out))
	x.g.bandwidth.padding.Store(1)
	require.True(t, x.s.pad(x.buf.out))
	x.buf.out.flush()
	for i, want := range []struct{ ssrc, payload int }{{8, 2 + 5 + 200}, {8, 0}, {7, 5 + 210}, {8, 0}, {8, 0}} {
		p, _ := client.packet()
		require.EqualValues(t, want.ssrc, p.SSRC)
		require.Len(t, p.Payload, want.payload, "%d", i)
		require.Equal(t, numberOf(t, &first)+10+uint16(i), numberOf(t, &p))
	}
	client.none()
}

// Without RTX a retransmission must be identical to the original, including its transport-wide number.
func TestTransportWideNumbersOfRetransmissions(t *testing.T) {
	x, client := numberedBench(t, Binding{SSRC: 7, PayloadType: 96})
	x.write(0, true)
	x.drain(1)
	x.buf.out.flush()
	first, _ := client.packet()
	x.s.retransmit(first.SequenceNumber, x.buf.out) // starts the sealLog
	x.write(0, false)
	x.drain(1)
	x.buf.out.flush()
	_, sealed := client.packet()
	x.s.retransmit(first.SequenceNumber+1, x.buf.out)
	x.buf.out.flush()
	require.NoError(t, client.conn.SetReadDeadline(time.Now().Add(patience)))
	n, err := client.conn.Read(client.raw)
	require.NoError(t, err)
	require.Equal(t, sealed, client.raw[:n])
	by, soon := x.g.paddingSender()
	require.Nil(t, by, "a picture that does not end")
	require.True(t, soon)
}

// Bandwidth feedback is told from all other RTCP, and counts whatever SSRC it names.
func TestReports(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96, TWCCID: 5})
	way := &x.g.bandwidth
	x.write(0, true)
	x.drain(1)
	x.buf.out.flush()
	r := twcc.NewRecorder(1)
	r.Record(99, 1, 1000)
	for _, p := range r.BuildFeedbackPacket() {
		raw, err := p.Marshal()
		require.NoError(t, err)
		require.True(t, way.takeFeedback(raw))
	}
	require.True(t, way.reports)
	pli, err := (&rtcp.PictureLossIndication{MediaSSRC: 7}).Marshal()
	require.NoError(t, err)
	application := []byte{0x8f, 206, 0, 3, 0, 0, 0, 1, 0, 0, 0, 0, 'a', 'b', 'c', 'd'}
	for _, raw := range [][]byte{pli, application} {
		require.False(t, way.takeFeedback(raw))
	}
	require.True(t, way.takeFeedback([]byte{0x8f, 205, 0, 3, 1, 2, 3, 4, 5, 6, 7, 8}), "malformed, and nobody's else")

	old := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	_, bound := old.g.bandwidth.estimate(0)
	require.False(t, bound, "nothing is known")
	remb, err := (&rtcp.ReceiverEstimatedMaximumBitrate{Bitrate: 300_000, SSRCs: []uint32{7}}).Marshal()
	require.NoError(t, err)
	require.True(t, old.g.bandwidth.takeFeedback(remb))
	estimate, bound := old.g.bandwidth.estimate(0)
	require.True(t, bound)
	require.InEpsilon(t, 300_000, float64(estimate), .2)
	old.g.bandwidth.enableTWCC()
	before, _ := old.g.bandwidth.estimate(0)
	require.Greater(t, before, estimate, "it was of streams without numbers")
	require.True(t, old.g.bandwidth.takeFeedback(remb))
	after, _ := old.g.bandwidth.estimate(0)
	require.Equal(t, before, after)
}

// A client that resumes from another node reports that node's packets along with the first ones of this node. The numbers continue behind them.
func TestNumbersOfAFormerNodeAreSkipped(t *testing.T) {
	now := time.Second
	w := new(bandwidth)
	w.init(newMetrics(prometheus.NewRegistry()), clockFunc(func() time.Duration { return now }), func() {})
	w.enableTWCC()
	report := func(numbers ...uint16) {
		r := twcc.NewRecorder(1)
		for _, n := range numbers {
			r.Record(7, n, now.Microseconds())
		}
		for _, p := range r.BuildFeedbackPacket() {
			raw, err := p.Marshal()
			require.NoError(t, err)
			w.takeFeedback(raw)
		}
	}
	sendNumbered(w)
	report(94, 95, 1)
	require.EqualValues(t, 96, w.nextNumber)
	require.False(t, w.reports)
	sendNumbered(w)
	report(96)
	require.EqualValues(t, 97, w.nextNumber)
	require.True(t, w.reports)
	now += firstReportTimeout
	report(500)
	require.EqualValues(t, 97, w.nextNumber, "only at the start")
}

// Feedback of a client that sends far too much is ignored.
func TestFeedbackIsRateLimited(t *testing.T) {
	now := time.Second
	w := new(bandwidth)
	w.init(newMetrics(prometheus.NewRegistry()), clockFunc(func() time.Duration { return now }), func() {})
	w.enableTWCC()
	sendNumbered(w)
	lost := []byte{0x8f, 205, 0, 5, 0, 0, 0, 1, 0, 0, 0, 2, 0, 1, 0, 1, 0, 0, 0, 0, 0, 1, 0, 0}
	for range 10_000 {
		require.True(t, w.takeFeedback(lost))
	}
	require.EqualValues(t, 9500, valueOf(t, w.metrics.drops[dropReport]))
	now += 50 * time.Millisecond
	require.True(t, w.takeFeedback(lost))
	require.EqualValues(t, 9500, valueOf(t, w.metrics.drops[dropReport]), "once it calms down, it is listened to")
}

// A client that negotiated feedback but sends none has no limit after a while.
func TestClientThatNeverReports(t *testing.T) {
	w := new(bandwidth)
	w.init(newMetrics(prometheus.NewRegistry()), clockFunc(func() time.Duration { return time.Second }), func() {})
	w.enableTWCC()
	_, bound := w.estimate(time.Hour)
	require.True(t, bound, "nothing was sent yet")
	sendNumbered(w)
	_, bound = w.estimate(2 * time.Second)
	require.True(t, bound)
	w.noteDivision(bwe.DefaultConfig().Start, bwe.Divided{Used: 1, Wish: 10}, 2*time.Second)
	require.True(t, w.tick(time.Second+firstReportTimeout), "there is something to do")
	_, bound = w.estimate(time.Second + firstReportTimeout)
	require.False(t, bound)
	require.False(t, w.tick(time.Second+firstReportTimeout))
	require.Zero(t, w.pace.Load())
}

// With a single peer connection a stream starts before the client expects it. Packets that the client drops until then
// do not count as lost.
func TestUnconfirmedStreamsAreNotNumbered(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96, TWCCID: 5})
	number := func(now time.Duration) bool {
		x.write(0, true)
		x.drain(now)
		return x.sent()[len(x.sent())-1].header.GetExtension(5) != nil
	}
	begin := func(now time.Duration) {
		x.s.active.Store(false)
		x.s.SendsBeforeAnswer = true
		x.s.Activate(now)
	}
	require.True(t, number(1))
	begin(time.Second)
	require.False(t, number(time.Second))
	x.s.noteReport(rtcp.ReceptionReport{SSRC: 9}, time.Second)
	require.False(t, number(time.Second), "it is of another stream")
	x.s.noteReport(rtcp.ReceptionReport{SSRC: 7}, time.Second)
	require.True(t, number(time.Second))
	begin(2 * time.Second)
	x.s.tick(3*time.Second, x.buf)
	require.False(t, number(3*time.Second))
	x.s.tick(2*time.Second+unconfirmedTimeout, x.buf)
	require.True(t, number(5*time.Second), "it may never speak")
}

// sendNumbered has the estimator know of one packet.
func sendNumbered(w *bandwidth) {
	w.assignNumbers(make([]byte, 1000), []staged{{end: 1000, twccOffset: 20}})
}

// A client that requests a keyframe as soon as it knows a stream has dropped the packets before.
func TestReplayIsRepeatedForUnconfirmedStream(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96, TWCCID: 5})
	x.now = time.Second
	x.write(0, true)
	x.s.active.Store(false)
	x.s.SendsBeforeAnswer = true
	x.s.Activate(time.Second)
	replays := func(now time.Duration) int {
		x.g.senderOf(7, now)
		x.s.recoverPicture(now)
		x.s.tick(now, x.buf)
		return int(valueOf(t, x.s.metrics.replays))
	}
	x.s.tick(time.Second, x.buf)
	require.Equal(t, 1, int(valueOf(t, x.s.metrics.replays)))
	require.Equal(t, 2, replays(time.Second+20*time.Millisecond))
	require.Equal(t, 2, replays(time.Second+40*time.Millisecond), "the client sent this request before the picture arrived")
}

// clockFunc is a clock for tests.
type clockFunc func() time.Duration

func (f clockFunc) Now() time.Duration { return f() }
