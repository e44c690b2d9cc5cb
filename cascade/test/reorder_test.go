package test

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// clockSink records RTP sequence numbers and their arrival.
type clockSink struct {
	mu   sync.Mutex
	came []arrival
}

type arrival struct {
	seq uint16
	at  time.Time
}

func (c *clockSink) WritePacket(p *rtpstream.Packet) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.came = append(c.came, arrival{p.SequenceNumber, time.Now()})
}

func (c *clockSink) packets() []arrival {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.came)
}

// overtaken counts the packets that arrived after one that was sent later.
func (c *clockSink) overtaken() (n int) {
	came := c.packets()
	for i := 1; i < len(came); i++ {
		if int16(came[i].seq-came[i-1].seq) < 0 {
			n++
		}
	}
	return n
}

func TestLanesThatOvertakeDoNotReorderStreams(t *testing.T) {
	for _, audio := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := linktest.NewHub(40 * time.Millisecond)
			rng := rand.New(rand.NewPCG(1, 2))
			spread := 9
			if audio {
				spread = 4
			}
			type wander struct {
				extra time.Duration
				until time.Time
			}
			lanes := make(map[*linktest.Conn]wander)
			h.Jitter = func(c *linktest.Conn) time.Duration { // the delay of each lane changes by itself
				w := lanes[c]
				if now := time.Now(); now.After(w.until) {
					w = wander{time.Duration(rng.IntN(spread*1000)) * time.Microsecond, now.Add(time.Duration(5+rng.IntN(20)) * time.Millisecond)}
					lanes[c] = w
				}
				return w.extra
			}
			a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
			cam, other := linktest.NewCamera("TR_1", audio, 1), linktest.NewCamera("TR_2", false, 1)
			a.offer("TR_1", cam.Source)
			a.offer("TR_2", other.Source)
			tv, tv2 := new(clockSink), new(clockSink)
			for _, x := range []struct {
				cam *linktest.Camera
				tv  *clockSink
			}{{cam, tv}, {other, tv2}} {
				r := b.Remote(linktest.Room, x.cam.MeshSource(), "a")
				defer r.Close()
				r.Media().Subscribe(x.tv).SetDemand(linktest.AllLayers(0))
			}
			time.Sleep(500 * time.Millisecond)
			for i := range 3000 {
				cam.Write(0)
				if i%3 == 0 {
					other.Write(0)
				}
				if i == 500 { // the window has been learned
					tv.mu.Lock()
					tv.came = nil
					tv.mu.Unlock()
				}
				time.Sleep(time.Millisecond)
			}
			time.Sleep(time.Second)
			s := b.status(t, "a")
			require.Zero(t, s.Lost)
			require.GreaterOrEqual(t, len(tv.packets()), 2490)
			require.LessOrEqual(t, tv.overtaken(), 25, "some 650 without; %+v", s)
		})
	}
}

func TestNothingWaitsWithoutAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(40 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		cam := linktest.NewCamera("TR_1", false, 1)
		a.offer("TR_1", cam.Source)
		r := b.Remote(linktest.Room, cam.MeshSource(), "a")
		defer r.Close()
		tv := new(clockSink)
		r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
		time.Sleep(500 * time.Millisecond)
		lost := uint16(0)
		h.SetDrop(func(from, _ mesh.NodeID, _ *linktest.Conn, b []byte) bool {
			f, _, err := wire.Next(b)
			if err != nil || f.Type != wire.TypeMedia && !f.Short() {
				return false
			}
			var m wire.Header
			rtp, err := wire.ParseMedia(f, &m)
			if err != nil || m.Retransmission || from != "a" {
				return false
			}
			seq := binary.BigEndian.Uint16(rtp[2:])
			if f.Compressed() {
				seq = binary.BigEndian.Uint16(rtp[3:])
			}
			if seq%100 == 50 {
				lost++
				return true
			}
			return false
		})
		sent := make([]time.Time, 0, 1000)
		for range 1000 {
			sent = append(sent, time.Now())
			cam.Write(0)
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Second)
		h.SetDrop(nil)
		require.EqualValues(t, 10, lost)
		came := tv.packets()
		require.Len(t, came, 1000)
		waited := 0
		for _, p := range came {
			seq, late := p.seq, p.at.Sub(sent[p.seq])-h.Delay
			if seq%100 == 50 { // lost
				continue
			}
			require.LessOrEqual(t, late, loss.MinHold+time.Millisecond/2, "packet %d", seq)
			if late > 0 {
				waited++
			}
		}
		require.LessOrEqual(t, waited, 10*4, "only right behind a gap, and only as long as it may close by itself")
	})
}
