package receiver

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// slowFlow takes some time for each packet, and counts those that come in order.
type slowFlow struct {
	stream  rtpstream.Stream
	cost    time.Duration
	inOrder atomic.Int64
}

func (f *slowFlow) IsAudio() bool                  { return false }
func (f *slowFlow) Stream(uint8) *rtpstream.Stream { return &f.stream }

func (f *slowFlow) Write(_ *rtpstream.Stream, p *rtpstream.Packet, _ bool, _ time.Duration) {
	time.Sleep(f.cost)
	if uint16(f.inOrder.Load()) == p.SequenceNumber {
		f.inOrder.Add(1)
	}
}

// busyLink is the receiving half of a link with four flows, on a node with four processors.
type busyLink struct {
	*Receiver
	flows [4]slowFlow
	start time.Time
	sent  int // packets of each flow
}

func newBusyLink(t *testing.T, cost time.Duration) *busyLink {
	before := runtime.GOMAXPROCS(4)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
	l := &busyLink{Receiver: New(500*ms, new(rtpstream.Pool), new(stats.Counters)), start: time.Now()}
	for i := range l.flows {
		l.flows[i].cost = cost
		l.SetFlow(uint32(i+1), &l.flows[i])
	}
	t.Cleanup(l.Close)
	return l
}

// read delivers so many packets of each flow as one read.
func (l *busyLink) read(packets int) {
	began := time.Since(l.start)
	l.LockDelivery()
	for range packets {
		for i := range l.flows {
			p := l.pool.Get()
			copy(p.Buffer(), []byte{0x80, 96, byte(l.sent >> 8), byte(l.sent)})
			if err := p.Parse(20); err != nil {
				panic(err)
			}
			l.deliver(&wire.Inbound{Packet: p, At: began, Header: wire.Header{Flow: uint32(i + 1), LinkSeq: uint32(l.sent*len(l.flows) + i + 1)}})
		}
		l.sent++
	}
	l.UnlockDelivery()
	l.EndOfRead(began, time.Since(l.start))
}

// carry reads a packet of each flow in every interval, for a second.
func (l *busyLink) carry(interval time.Duration) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for range time.Second / interval {
		<-tick.C
		l.read(1)
	}
}

func (l *busyLink) requireAll(t *testing.T) {
	t.Helper()
	for i := range l.flows {
		require.EqualValues(t, l.sent, l.flows[i].inOrder.Load(), "flow %d", i+1)
	}
}

// One link carries more than one processor could, goes back to its reader when the load falls, and keeps every flow in order.
func TestBusyLinkUsesAllProcessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBusyLink(t, ms)
		var batches atomic.Int64
		l.AfterWrites = func() { batches.Add(1) }
		l.carry(10 * ms)
		require.Empty(t, l.writers.all, "0.4 of a processor")
		l.carry(5 * ms)
		require.Len(t, l.writers.all, 4, "0.8 of a processor")
		time.Sleep(2 * ms)
		began := time.Now()
		batches.Store(0)
		l.carry(1250 * time.Microsecond)
		time.Sleep(2 * ms)
		require.Equal(t, time.Second+2*ms, time.Since(began), "3.2 processors")
		require.EqualValues(t, 5*800, batches.Load(), "the reader and each writer pass on what they have gathered")
		l.requireAll(t)
		l.carry(10 * ms)
		require.Len(t, l.writers.all, 4, "0.4 of a processor changes nothing in this direction either")
		l.carry(40 * ms)
		require.Empty(t, l.writers.all, "0.1 of a processor")
		l.requireAll(t)
	})
}

// Writers that cannot keep up make the reader wait. No packet is lost, not even when the link closes.
func TestWritersHaveBoundedQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBusyLink(t, ms)
		l.carry(5 * ms)
		l.read(10 * writerQueue)
		for i := range l.flows {
			require.LessOrEqual(t, l.sent-int(l.flows[i].inOrder.Load()), 2*writerQueue)
		}
		l.Close()
		l.requireAll(t)
	})
}
