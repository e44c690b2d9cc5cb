package sender

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/carrier"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// capture is a direct lane that keeps its datagrams.
type capture struct {
	*linktest.Conn
	mu          sync.Mutex // writers and the flusher may run at once; the test reads afterwards
	batch, sent [][]byte
	flushes     int
	err         error
}

var _ carrier.Direct = (*capture)(nil)

func (c *capture) Gather(b []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.err != nil:
		return c.err
	case len(b) > c.Hub.MaxDatagram:
		return meshnet.ErrDatagramTooLarge
	}
	c.batch = append(c.batch, append([]byte(nil), b...))
	return nil
}

func (c *capture) Flush() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flushes++
	c.sent = append(c.sent, c.batch...)
	c.batch = nil
	return nil
}

func (c *capture) Handle(meshnet.Handler) [][]byte { return nil }

// newDirectSender returns a Sender with n direct lanes.
func newDirectSender(t testing.TB, n int) (*Sender, []*capture, *Flow, *linktest.Camera) {
	t.Helper()
	s := New(testConfig, new(stats.Counters), nil)
	var conns []*capture
	for i := range n {
		c := &capture{Conn: &linktest.Conn{Hub: linktest.NewHub(0)}}
		s.Attach(NewLane(i, c, ms), ms)
		conns = append(conns, c)
	}
	return s, conns, &Flow{ID: 1}, linktest.NewCamera("TR_1", false, 1)
}

// one writes a packet. marker is set for the last one of its frame.
func (s *Sender) one(f *Flow, cam *linktest.Camera, marker bool, now time.Duration) {
	p := cam.Packet(0)
	p.Stream, p.Marker = cam.Stream(0), marker
	if marker {
		p.Raw()[1] |= 0x80 // the marker
	}
	s.Write(f, p, now)
	p.Release()
}

// Frames of every size, with parity and control frames among them, can be parsed from the datagrams of a direct lane.
func TestDirectDatagramsParse(t *testing.T) {
	s, conns, f, cam := newDirectSender(t, 1)
	s.AdaptRepair(150*ms, 0.05, 4, wire.Features, ms)
	now, media, control := ms, 0, 0
	for size := 20; size < 1400; size++ {
		cam.Size = size%620 + 20
		now += ms
		s.one(f, cam, false, now)
		s.one(f, cam, false, now)
		require.True(t, s.Control(s.lanes[0], wire.AppendAnswer(nil, now), now))
		s.one(f, cam, true, now)
		s.Tick(now)
		for _, b := range conns[0].sent {
			require.LessOrEqual(t, len(b), 1243)
			for len(b) > 0 {
				fr, rest, err := wire.Next(b)
				require.NoError(t, err)
				switch fr.Type {
				case wire.TypeSliding:
					_, _, err = wire.ParseParity(fr)
				case wire.TypeAnswer:
					control++
					_, err = wire.ParseAnswer(fr.Body)
				default:
					var h wire.Header
					var rtp []byte
					rtp, err = wire.ParseMedia(fr, &h)
					requireSize(t, cam.Size, len(rtp), &h)
					if !h.Retransmission {
						media++
					}
				}
				require.NoError(t, err)
				b = rest
			}
		}
		conns[0].sent = nil
	}
	require.Equal(t, 1380, control)
	require.Equal(t, 3*1380, media)
	require.NotZero(t, s.stats.Coalesced.Load())
	s.Close()
}

func TestDirectLaneSendsCompleteFrames(t *testing.T) {
	s, conns, f, cam := newDirectSender(t, 2)
	cam.Size = 1100
	for range 5 {
		s.one(f, cam, false, time.Second)
	}
	sent := func() int { return len(conns[0].sent) + len(conns[1].sent) }
	require.Zero(t, sent(), "the frame goes on")
	s.one(f, cam, true, time.Second)
	require.Equal(t, 6, sent())
	require.Equal(t, 1, conns[0].flushes+conns[1].flushes, "on one lane, with one system call")
	audio := &Flow{ID: 2, Audio: true}
	s.one(audio, cam, false, time.Second+GatherTime)
	require.Equal(t, 7, sent(), "audio waits for nothing")
	s.one(f, cam, false, 2*time.Second)
	require.Equal(t, 7, sent())
	s.Flush()
	require.Equal(t, 8, sent())
	flushes := conns[0].flushes + conns[1].flushes
	s.Flush()
	require.Equal(t, flushes, conns[0].flushes+conns[1].flushes, "nothing is left")
	s.Close()
}

// If there are many frames and audio packets, they share a system call.
func TestDirectLaneSendsManyTogether(t *testing.T) {
	s, conns, f, cam := newDirectSender(t, 1)
	now := time.Second
	for range frequentFrames {
		s.one(f, cam, true, now)
		now += frequentTime / frequentFrames
	}
	require.Equal(t, frequentFrames, conns[0].flushes)
	now = time.Second + frequentTime
	for range 10 {
		s.one(f, cam, true, now)
	}
	require.Equal(t, frequentFrames, conns[0].flushes)
	s.Flush()
	require.Equal(t, frequentFrames+1, conns[0].flushes)
	for range maxGathered + 1 {
		s.one(f, cam, true, now)
	}
	require.Equal(t, frequentFrames+2, conns[0].flushes, "not more than this")
	for range 3 {
		now += frequentTime
		s.one(f, cam, true, now)
	}
	require.Equal(t, frequentFrames+5, conns[0].flushes, "each by itself again")
	s.Close()
}

func TestBrokenDirectLaneIsNotUsed(t *testing.T) {
	s, conns, f, cam := newDirectSender(t, 2)
	s.one(f, cam, true, time.Second)
	first := 0
	if len(conns[1].sent) > 0 {
		first = 1
	}
	for i := range 4 {
		s.one(f, cam, true, time.Second+time.Duration(i+1)*ms)
	}
	require.Len(t, conns[first].sent, 5, "one lane carries all while it is well")
	s.Retransmit([]wire.NackEntry{{Base: 2}}, 1100*ms, 20*ms)
	require.Len(t, conns[1-first].sent, 1, "repair takes another")
	conns[first].err = errors.New("over")
	s.one(f, cam, true, 2*time.Second)
	l := s.lanes[first]
	require.True(t, l.Broken.Load())
	require.False(t, l.usable(2*time.Second))
	s.one(f, cam, true, 3*time.Second)
	require.Len(t, conns[1-first].sent, 2)
	s.Detach(l)
	s.one(f, cam, true, 4*time.Second)
	require.Len(t, conns[1-first].sent, 3)
	s.Close()
}

func TestDirectLaneShrinks(t *testing.T) {
	s, conns, f, cam := newDirectSender(t, 1)
	cam.Size = 1200
	s.one(f, cam, true, time.Second)
	require.Len(t, conns[0].sent, 1)
	conns[0].Hub.MaxDatagram = 1180
	s.one(f, cam, true, 2*time.Second)
	require.EqualValues(t, 1, s.stats.Drops[stats.DropTooLarge].Load())
	s.one(f, cam, true, 3*time.Second)
	require.Len(t, conns[0].sent, 3, "in two halves from now on")
	s.Close()
}

// Packets of an incomplete frame are sent together with the next packet after GatherTime, or shortly later if none
// follows. The flusher sleeps while packets follow.
func TestFlusherSendsWhatIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		clock := func() time.Duration { return time.Since(start) + time.Second }
		s, conns, f, cam := newDirectSender(t, 1)
		s.Flusher = NewFlusher()
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		wg.Go(func() { s.Flusher.Run(ctx) })
		write := func(marker bool) { s.one(f, cam, marker, clock()) }
		left := func() int { synctest.Wait(); return len(conns[0].batch) + boolInt(s.lanes[0].gathered.tail.pkt != nil) }
		for range 100 {
			write(false)
			time.Sleep(100 * time.Microsecond)
		}
		require.LessOrEqual(t, conns[0].flushes, 25, "together")
		time.Sleep(MaxGatherTime)
		require.Zero(t, left())
		time.Sleep(37 * time.Microsecond) // not at the exact time of a round
		for range 100 {
			for i := range 10 {
				write(i == 9)
			}
			time.Sleep(2 * frequentTime)
			require.Zero(t, left(), "complete")
		}
		flushes := conns[0].flushes
		for range 100 {
			write(false)
			time.Sleep(time.Second)
			require.Zero(t, left(), "not complete, and nobody comes")
		}
		require.Equal(t, flushes+100, conns[0].flushes)
		s.Close()
	})
}

// Packets that wait on one link are sent when another link writes. Packets from another node are sent after the whole
// batch in which they arrived.
func TestFlusherServesAllLinks(t *testing.T) {
	f := NewFlusher()
	local, _, localFlow, cam := newDirectSender(t, 1)
	other, conns, otherFlow, _ := newDirectSender(t, 1)
	local.Flusher, other.Flusher = f, f
	other.one(otherFlow, cam, false, time.Second)
	local.one(localFlow, cam, false, time.Second+GatherTime/2)
	require.Empty(t, conns[0].sent)
	local.one(localFlow, cam, false, time.Second+GatherTime)
	require.Len(t, conns[0].sent, 1)

	other.one(otherFlow, cam, false, 2*time.Second)
	f.Relay(2 * time.Second)
	require.Len(t, conns[0].sent, 1, "written here")
	otherFlow.Relayed.Store(true)
	other.one(otherFlow, cam, false, 2*time.Second)
	f.Relay(2 * time.Second)
	require.Len(t, conns[0].sent, 3)
	local.Close()
	other.Close()
}

func boolInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// An idle link holds no packets. A check of the cache costs no more than the packets it releases.
func TestSendCacheAges(t *testing.T) {
	c, cam := newCache(), linktest.NewCamera("TR_1", false, 1)
	put := func(seq uint64, now time.Duration) {
		p := cam.Packet(0)
		c.put(item{pkt: p, seq: seq}, nil, now)
		p.Release()
	}
	kept := func() (n int) {
		for i := range c.slots {
			n += boolInt(c.slots[i].pkt != nil)
		}
		return n
	}
	for seq := uint64(1); seq <= 6000; seq++ {
		put(seq, time.Duration(seq)*ms/4)
	}
	require.Equal(t, HeldPackets, kept())
	c.age(1500 * ms)
	require.Equal(t, 4000+1, kept(), "a second's worth")
	put(6001, 1501*ms)
	c.age(1500*ms + cacheAge)
	require.Equal(t, 2, kept())
	c.age(time.Minute)
	require.Zero(t, kept())
	c.clear()
}
