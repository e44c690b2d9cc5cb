package transport

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/pion/stun/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
	"github.com/meridian-sfu/meridian/sfu/internal/gather"
)

// Sockets are read in the same way with and without quiet sockets: packets after a pause, and those that follow at
// once.
func TestMediaReader(t *testing.T) {
	for _, quietly := range []bool{false, true} {
		s := newTestSocket(t)
		s.awaits = func([12]byte) bool { return true }
		var socket io.Closer = s.group[0]
		if quietly {
			q, err := udpbatch.NewQuiet(s.group, socketBuffer)
			if errors.Is(err, errors.ErrUnsupported) {
				continue // another system than Linux
			}
			require.NoError(t, err)
			s.readers, socket = q.Readers, q
		}
		ended, start := make(chan struct{}), time.Now()
		r := reader{packetReader: s.readers[0], socket: s, flusher: &Flusher{
			Now: func() time.Duration { return time.Since(start) }, HasReady: func() bool { return false }, Flush: func() {},
		}}
		go func() {
			defer close(ended)
			r.run()
		}()
		x := loopback(t)
		require.NoError(t, x.SetReadDeadline(time.Now().Add(patience)))
		const burst = 5
		for range 3 {
			for range burst {
				_, err := x.WriteTo(stun.MustBuild(stun.TransactionID, stun.BindingRequest).Raw, s.group[0].LocalAddr())
				require.NoError(t, err)
			}
			for range burst {
				_, _, err := x.ReadFrom(make([]byte, 1500))
				require.NoError(t, err)
			}
			time.Sleep(5 * MaxGather)
		}
		require.NoError(t, socket.Close())
		select {
		case <-ended:
		case <-time.After(patience):
			t.Fatal("a closed socket is read")
		}
	}
}

// Packets are collected from the first one on that has a subscriber, and sent together.
func TestMediaReaderGathers(t *testing.T) {
	for _, patient := range []bool{false, true} {
		s, x := newTestSocket(t), loopback(t)
		send := func() {
			_, err := x.WriteTo([]byte{0}, s.group[0].LocalAddr())
			require.NoError(t, err)
		}
		looks, hurried := 0, 0
		p := &Flusher{Now: func() time.Duration { return time.Second }}
		p.HasReady = func() bool {
			if looks++; looks == 2 { // the first was a report, say
				send()
			}
			return looks > 1
		}
		p.Flush = func() {
			hurried++
			require.Zero(t, p.Gathering.Load())
		}
		r := reader{packetReader: s.readers[0], socket: s, flusher: p, pause: new(udpbatch.Pause), lookedAt: time.Second}
		if r.stamped = r.Stamp(); !r.stamped {
			t.Skip("the system does not say when packets came")
		}
		for range 2 {
			send()
			many, err := r.gather(patient)
			require.NoError(t, err)
			require.False(t, many)
		}
		require.Equal(t, 2, hurried)
		left, _, err := r.takeAll()
		require.NoError(t, err)
		require.Equal(t, !patient, left > 0)
	}
}

// The arrival time of a packet is when it reached the socket.
func TestMediaReaderReportsArrivalTimes(t *testing.T) {
	s, x, start := newTestSocket(t), loopback(t), time.Now()
	r := reader{packetReader: s.readers[0], socket: s, flusher: &Flusher{
		Now: func() time.Duration { return time.Since(start) }, HasReady: func() bool { return true },
	}}
	if r.stamped = r.Stamp(); !r.stamped {
		t.Skip("the system does not say when packets came")
	}
	// Linux turns its stamps on in the background (net_enable_timestamp in net/core/dev.c). Until then a packet gets the time when it is read.
	for range 100 {
		_, err := x.WriteTo([]byte{0}, s.group[0].LocalAddr())
		require.NoError(t, err)
		sent := time.Since(start)
		time.Sleep(20 * time.Millisecond)
		runs, came, err := r.takeAll()
		require.NoError(t, err)
		require.Equal(t, 1, runs)
		if (came - sent).Abs() < 10*time.Millisecond {
			return
		}
	}
	t.Fatal("no packet had the time of its arrival")
}

// A longer window never lets more packets gather than a small socket holds.
func TestDensePacketsKeepPausesShort(t *testing.T) {
	const ms = time.Millisecond
	extraFor := (&reader{room: 2 * 208 << 10 / bufferPerPacket}).extraFor
	require.Equal(t, 3*ms, extraFor(3*ms, MaxGather, 0, 0))
	require.Equal(t, 3*ms, extraFor(3*ms, MaxGather, 50, 5*ms))
	require.Equal(t, 2*ms, extraFor(3*ms, MaxGather, 120, 5*ms), "96 packets in 4 ms")
	require.Zero(t, extraFor(3*ms, MaxGather, 500, 5*ms))
	require.Zero(t, extraFor(0, MaxGather, 1, time.Hour), "an idle node")

	large := reader{room: 2 * socketBuffer / bufferPerPacket}
	require.Equal(t, 3*ms, large.extraFor(3*ms, MaxGather, 500, 5*ms), "a large buffer allows the whole window")
}

// The time of reading counts as load only where packets are forwarded.
func TestReportsDoNotWidenTheWindow(t *testing.T) {
	for _, forwards := range []bool{false, true} {
		s, x, now := newTestSocket(t), loopback(t), time.Second
		p := &Flusher{Window: gather.NewWindow(1), HasReady: func() bool { return forwards }}
		p.Now = func() time.Duration { now += 10 * time.Millisecond; return now }
		r := reader{packetReader: s.readers[0], socket: s, flusher: p}
		if !r.Stamp() {
			t.Skip("the system reads packet by packet")
		}
		for range 200 {
			_, err := x.WriteTo([]byte{0}, s.group[0].LocalAddr())
			require.NoError(t, err)
			require.NoError(t, r.Await())
			_, _, err = r.takeAll()
			require.NoError(t, err)
		}
		require.Equal(t, forwards, p.Window.Extra(now) > 0)
	}
}

// trickle is a socket in which each read finds one more packet, which has just arrived or is older.
type trickle struct {
	packetReader
	bytes, reads int
	age          time.Duration
}

func (s *trickle) Take() (int, error) { s.reads++; return 1, nil }
func (s *trickle) More() bool         { return false }

func (s *trickle) Run(int) udpbatch.Run {
	return udpbatch.Run{Data: make([]byte, s.bytes), Segment: s.bytes, Came: time.Now().Add(-s.age)}
}

// The rest of a frame that is arriving leaves in the same round, but no sender keeps the reader from flushing.
func TestReaderFollowsABurstForAWhile(t *testing.T) {
	for name, c := range map[string]struct {
		from     trickle
		forwards bool
		reads    int
	}{
		"video that is arriving": {trickle{bytes: 1200}, true, 1 + maxRereads},
		"video that has waited":  {trickle{bytes: 1200, age: time.Minute}, true, 1},
		"audio":                  {trickle{bytes: 160}, true, 1},
		"video without viewers":  {trickle{bytes: 1200}, false, 1},
	} {
		r := reader{packetReader: &c.from, socket: newTestSocket(t), stamped: true, flusher: &Flusher{
			Now: func() time.Duration { return time.Second }, HasReady: func() bool { return c.forwards },
		}}
		_, _, err := r.takeAll()
		require.NoError(t, err)
		require.Equal(t, c.reads, c.from.reads, name)
	}
}
