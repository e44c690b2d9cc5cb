package test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// limitWatcher counts packets by encoding, and notes when it learned that other encodings are available.
type limitWatcher struct {
	mu    sync.Mutex
	first [rtpstream.MaxEncodings]time.Time // first packet since the count began
	told  atomic.Int64
}

func (w *limitWatcher) AvailableChanged() { w.told.Store(time.Now().UnixNano()) }

func (w *limitWatcher) WritePacket(p *rtpstream.Packet) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e := p.Stream.Encoding; w.first[e].IsZero() {
		w.first[e] = time.Now()
	}
}

func (w *limitWatcher) begin() (when time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.first[:])
	w.told.Store(0)
	return time.Now()
}

// A limit on the first hop reaches subscribers behind the second one without a further round trip, together with the
// lower encoding: they need not ask for it first.
func TestLimitThroughARelay(t *testing.T) {
	const hop = 20 * ms
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(hop)
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		cam := linktest.NewCamera("TR_1", false, 3)
		a.offer("TR_1", cam.Source)
		rb := b.Remote(linktest.Room, cam.MeshSource(), "a")
		defer rb.Close()
		b.relayBy(func(cascade.RelayRequest) (*rtpstream.Source, bool) { return rb.Media(), true })
		rc := c.Remote(linktest.Room, cam.MeshSource(), "a")
		defer rc.Close()
		rc.PullFrom("b")
		w := new(limitWatcher)
		rc.Media().Subscribe(w).SetDemand(linktest.AllLayers(2))
		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() { // 160, 480 and 960 kbit/s
			defer close(stopped)
			for {
				select {
				case <-stop:
					return
				case <-time.After(10 * ms):
				}
				for e, size := range []int{200, 600, 1200} {
					cam.Size = size
					cam.Write(uint8(e), linktest.Keyframe)
				}
			}
		}()
		time.Sleep(5 * time.Second)
		require.Equal(t, linktest.AllLayers(2), cam.Demand())
		require.Equal(t, rtpstream.AllEncodings, rc.Media().Available())

		l := a.link(t, "b")
		began := w.begin()
		l.LimitRate(900e3)
		time.Sleep(2*hop + 30*ms)
		require.EqualValues(t, 0b011, rc.Media().Available(), "the far side knows")
		require.LessOrEqual(t, time.Duration(w.told.Load()-began.UnixNano()), 2*hop+5*ms)
		require.Positive(t, rc.Media().Stream(1).Stats().Packets, "and has what stands in")
		require.Equal(t, 1, a.status(t, "b").Withheld)
		require.Zero(t, b.status(t, "c").Withheld, "it is the first hop that withholds")
		time.Sleep(time.Second)
		require.Equal(t, linktest.AllLayers(1).Encodings, cam.Demand().Encodings, "nothing is produced for nobody")
		require.EqualValues(t, 0b011, rc.Media().Available())
		require.LessOrEqual(t, time.Duration(w.told.Load()-began.UnixNano()), 2*hop+5*ms, "told once, and not taken back")
		require.InDelta(t, 1, c.Reception("b").Frozen.Seconds(), 0.2, "the time for which video is withheld")

		began = w.begin()
		rc.PullFrom("a") // which has no limit
		time.Sleep(time.Second)
		require.Equal(t, rtpstream.AllEncodings, rc.Media().Available())
		w.mu.Lock()
		require.Less(t, w.first[2].Sub(began), 200*ms)
		require.False(t, w.first[2].IsZero())
		w.mu.Unlock()
		cam.SetAvailable(rtpstream.AllEncodings &^ 0b100)
		time.Sleep(time.Second)
		require.False(t, rc.Media().Available().Has(2))
		require.Zero(t, c.Reception("a").Frozen, "an encoding that the publisher lacks is no fault of the link")
		close(stop)
		<-stopped
	})
}
