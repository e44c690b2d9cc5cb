package media

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/stretchr/testify/require"
)

// lossyClient receives video with RTX, and reports what it likes.
type lossyClient struct {
	*bench
	client   *receiving
	in       *Uplink
	at       time.Duration
	arrivals *twcc.Recorder
}

func newLossyClient(t *testing.T) *lossyClient {
	x, client := numberedBench(t, Binding{SSRC: 7, PayloadType: 96, RTXSSRC: 8, RTXPayloadType: 97})
	c := &lossyClient{x, client, x.g.NewUplink(), time.Minute, twcc.NewRecorder(1)}
	x.g.bandwidth.clock = clockFunc(func() time.Duration { return c.at })
	x.write(0, true)
	c.report(t, 0, c.receive(1)...)
	return c
}

// receive has the node send what is queued, and returns so many packets.
func (c *lossyClient) receive(n int) (packets []rtp.Packet) {
	c.drain(c.at)
	c.buf.out.flush()
	for range n {
		p, _ := c.client.packet()
		packets = append(packets, *p.Clone())
	}
	return packets
}

func (c *lossyClient) picture(packets int) []rtp.Packet {
	for range packets {
		c.write(0, false, make([]byte, 200)...)
	}
	return c.receive(packets)
}

func (c *lossyClient) say(t *testing.T, packets ...rtcp.Packet) {
	raw, err := rtcp.Marshal(packets)
	require.NoError(t, err)
	require.True(t, c.in.takeCompound(raw, c.at))
}

// report tells the node that packets have arrived after a time in a queue.
func (c *lossyClient) report(t *testing.T, queue time.Duration, packets ...rtp.Packet) {
	for i := range packets {
		c.arrivals.Record(7, numberOf(t, &packets[i]), (c.at + queue).Microseconds())
	}
	c.at += 40*time.Millisecond + queue
	c.say(t, c.arrivals.BuildFeedbackPacket()...)
}

// expect checks which packets are sent again after a while.
func (c *lossyClient) expect(t *testing.T, after time.Duration, want ...rtp.Packet) []rtp.Packet {
	t.Helper()
	c.at += after
	c.g.answerNACKs(c.at, c.buf)
	got := c.receive(len(want))
	for i, p := range got {
		require.EqualValues(t, 8, p.SSRC)
		require.Equal(t, want[i].SequenceNumber, binary.BigEndian.Uint16(p.Payload))
	}
	c.client.none()
	return got
}

func TestLossesOnAFreePathAreRepairedTwiceAndUnasked(t *testing.T) {
	c := newLossyClient(t)
	p := c.picture(12)
	c.report(t, 0, append(p[:1:1], p[2:]...)...)
	c.expect(t, 0) // the client has never sent a NACK

	c.say(t, nackOf(p[1].SequenceNumber))
	c.report(t, 0, c.expect(t, 0, p[1])...)
	require.True(t, c.g.hasDelayed())
	c.report(t, 0, c.expect(t, 0, p[1])...)
	require.False(t, c.g.hasDelayed())

	p = c.picture(12)
	c.say(t, nackOf(p[1].SequenceNumber))
	c.expect(t, 0, p[1])
	c.expect(t, copyDelay-1)
	c.expect(t, 1, p[1])
	c.at -= copyDelay // so that the report shows no queue
	c.report(t, 0, append(p[:1:1], p[3:]...)...)
	c.expect(t, time.Second, p[2]) // the other one was asked for
	c.expect(t, copyDelay, p[2])
	c.expect(t, time.Second)
}

func TestLossesOnAFullPathAreRepairedOnceOnRequest(t *testing.T) {
	c := newLossyClient(t)
	c.g.bandwidth.expectLosses()
	for i := range 8 {
		c.report(t, time.Duration(i)*20*time.Millisecond, c.picture(12)...)
	}
	p := c.picture(12)
	c.report(t, 160*time.Millisecond, append(p[:1:1], p[3:]...)...)
	c.say(t, nackOf(p[1].SequenceNumber))
	c.expect(t, 0, p[1])
	c.expect(t, copyDelay)
}
