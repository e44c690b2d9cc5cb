package test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// soak is a mesh in which everything changes for hours of virtual time.
type soak struct {
	t        *testing.T
	h        *linktest.Hub
	rnd      *rand.Rand
	names    []mesh.NodeID
	nodes    map[mesh.NodeID]*testNode
	keeps    map[mesh.NodeID][]func()
	cams     map[mesh.SourceID]*linktest.Camera
	loss     *linktest.Gilbert
	hole     mesh.NodeID // a node that cannot be reached now
	watching []*viewing
	sent     uint64
	got      *meterCount
}

// viewing is one subscription.
type viewing struct {
	at  mesh.NodeID
	r   *cascade.RemoteSource
	sub *rtpstream.Subscription
}

type meterCount struct{ linktest.Counter }

// footprint is what must not grow.
type footprint struct {
	goroutines, lanes, cached, flows, ids, peers, remotes int
	heap                                                  uint64
}

func (f footprint) String() string {
	return fmt.Sprintf("%d goroutines, %d KiB heap, %d lanes, %d packets cached, %d flows, flow IDs up to %d, %d peers, %d remotes",
		f.goroutines, f.heap>>10, f.lanes, f.cached, f.flows, f.ids, f.peers, f.remotes)
}

func newSoak(t *testing.T) *soak {
	s := &soak{
		t: t, h: linktest.NewHub(20 * time.Millisecond), rnd: rand.New(rand.NewPCG(8, 8)), names: []mesh.NodeID{"a", "b", "c", "d"},
		nodes: make(map[mesh.NodeID]*testNode), keeps: make(map[mesh.NodeID][]func()),
		cams: make(map[mesh.SourceID]*linktest.Camera), got: new(meterCount),
	}
	jitter := rand.New(rand.NewPCG(9, 9))
	s.h.Jitter = func(*linktest.Conn) time.Duration { return time.Duration(jitter.IntN(5_000)) * time.Microsecond }
	s.h.SetDrop(func(from, to mesh.NodeID, _ *linktest.Conn, _ []byte) bool {
		return from == s.hole || to == s.hole || s.loss != nil && s.loss.Lost()
	})
	for _, id := range s.names {
		s.start(id)
		for i := range 2 {
			s.publish(id, i == 0)
		}
	}
	return s
}

func (s *soak) start(id mesh.NodeID) {
	st := startTestNode(s.t, s.h, id)
	s.nodes[id] = st
	s.keeps[id] = nil
	for _, other := range s.names {
		s.keeps[id] = append(s.keeps[id], st.Keep(other))
	}
	for src, cam := range s.cams {
		if origin(src) == id {
			st.offer(src, cam.Source)
		}
	}
}

// origin returns the node of a source: its ID ends with that of the node.
func origin(id mesh.SourceID) mesh.NodeID { return mesh.NodeID(id[len(id)-1:]) }

func (s *soak) publish(id mesh.NodeID, audio bool) {
	name := mesh.SourceID(fmt.Sprintf("TR_%v_%s", audio, id))
	encodings := 2
	if audio {
		encodings = 1
	}
	cam := linktest.NewCamera(string(name), audio, encodings)
	if audio {
		cam.Size = 120
	}
	s.cams[name] = cam
	s.nodes[id].offer(name, cam.Source)
}

func (s *soak) anyCam() *linktest.Camera {
	id := s.names[s.rnd.IntN(len(s.names))]
	return s.cams[mesh.SourceID(fmt.Sprintf("TR_%v_%s", s.rnd.IntN(2) == 0, id))]
}

// churn makes one change.
func (s *soak) churn() {
	id := s.names[s.rnd.IntN(len(s.names))]
	switch s.rnd.IntN(24) {
	case 0:
		s.nodes[id].net.BreakLanes()
	case 1:
		s.nodes[id].net.BreakControl()
	case 2: // a source ends and comes back
		cam := s.anyCam()
		cam.Close()
		s.publish(origin(mesh.SourceID(cam.Info.ID)), cam.Info.Audio)
	case 3: // a node restarts
		for i := 0; i < len(s.watching); i++ {
			if s.watching[i].at == id {
				s.leave(i)
				i--
			}
		}
		old := s.nodes[id]
		old.stop()
		s.start(id)
		old.Cascade, old.net, old.sources = nil, nil, nil // the test keeps it until its end
	case 4:
		s.weather(id, s.loss)
	case 5, 6, 7:
		s.weather("", s.loss)
	case 8:
		s.weather(s.hole, linktest.NewGilbert(s.rnd.Uint64(), s.rnd.Float64()*0.05, 1+s.rnd.Float64()*4))
	case 9:
		s.weather(s.hole, nil)
	case 10, 11, 12: // a subscriber leaves
		if len(s.watching) > 0 {
			s.leave(s.rnd.IntN(len(s.watching)))
		}
	case 13, 14: // or changes its demand
		if len(s.watching) > 0 {
			s.watching[s.rnd.IntN(len(s.watching))].sub.SetDemand(rtpstream.UpTo(
				rtpstream.EncodingSet(s.rnd.IntN(4)), rtpstream.Layers{Spatial: uint8(s.rnd.IntN(2)), Temporal: uint8(s.rnd.IntN(4))},
			))
		}
	case 15: // or pulls from another node
		if len(s.watching) > 0 {
			s.watching[s.rnd.IntN(len(s.watching))].r.PullFrom(id)
		}
	default:
		s.join(id)
	}
}

// weather sets which node cannot be reached, and the loss on other paths.
func (s *soak) weather(hole mesh.NodeID, loss *linktest.Gilbert) {
	s.h.Mu.Lock()
	defer s.h.Mu.Unlock()
	s.hole, s.loss = hole, loss
}

func (s *soak) join(id mesh.NodeID) {
	cam := s.anyCam()
	from := origin(mesh.SourceID(cam.Info.ID))
	if from == id || len(s.watching) >= 24 {
		return
	}
	r := s.nodes[id].Remote(linktest.Room, cam.MeshSource(), from)
	sub := r.Media().Subscribe(s.got)
	sub.SetDemand(linktest.AllLayers(0, 1))
	s.watching = append(s.watching, &viewing{id, r, sub})
}

func (s *soak) leave(i int) {
	w := s.watching[i]
	w.sub.Close()
	w.r.Close()
	s.watching = slices.Delete(s.watching, i, i+1)
}

// run makes a change every three seconds for a while. The rate of the media changes as well.
func (s *soak) run(length time.Duration) {
	end := time.Now().Add(length)
	for next := time.Now(); time.Now().Before(end); {
		gap := 250 * time.Millisecond
		if s.rnd.IntN(20) == 0 {
			gap = 10 * time.Millisecond // a busy time
		}
		s.churn()
		for next = next.Add(3 * time.Second); time.Now().Before(next); time.Sleep(gap) {
			for _, cam := range s.cams {
				for e := range uint8(cam.Info.Encodings) {
					cam.Write(e, func(p *rtpstream.Packet) { p.Keyframe = cam.Seq[e]%50 == 0 })
					s.sent++
				}
				if cam.Seq[0]%32 == 0 {
					cam.Stream(0).SetClock(rtpstream.SenderClock{NTP: s.sent})
				}
			}
		}
	}
}

// rest ends everything that can be ended, waits until it is over and returns what is left.
func (s *soak) rest() (f footprint) {
	s.t.Helper()
	for len(s.watching) > 0 {
		s.leave(0)
	}
	s.weather("", nil)
	time.Sleep(time.Minute) // until bans, reserved flow IDs and additional lanes have ended
	synctest.Wait()
	for _, st := range s.nodes {
		st.mu.Lock()
		st.events = nil
		st.mu.Unlock()
		st.net.Forget()
		now := st.Inspect().Footprint()
		f.peers, f.remotes, f.lanes = f.peers+now.Peers, f.remotes+now.Remotes, f.lanes+now.Lanes
		f.flows, f.cached, f.ids = f.flows+now.Flows, f.cached+now.Packets, max(f.ids, now.FlowIDs)
	}
	for _, cam := range s.cams {
		cam.Forget()
	}
	f.goroutines = runtime.NumGoroutine()
	runtime.GC() // pools are emptied by the second run
	f.heap = heapInUse()
	return f
}

// soakLength returns the length of the test in virtual time: MERIDIAN_SOAK_HOURS, else a few minutes.
func soakLength(t *testing.T) (length time.Duration, rounds int) {
	s := os.Getenv("MERIDIAN_SOAK_HOURS")
	if s == "" {
		return 4 * time.Minute, 4
	}
	hours, err := strconv.ParseFloat(s, 64)
	require.NoError(t, err)
	return time.Duration(hours * float64(time.Hour)), max(int(hours*4), 4)
}

// TestSoak runs for hours of virtual time. Links, nodes, sources and subscribers come and go, with losses and outages.
// Each time everything is at rest, memory and tables must be no larger than the first time.
func TestSoak(t *testing.T) {
	testneed.WithoutRace(t)
	length, rounds := soakLength(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSoak(t)
		var first footprint
		var heap [2]uint64 // highest at rest, in the first and second half of the rounds
		for i := range rounds {
			s.run(length / time.Duration(rounds))
			f := s.rest()
			t.Logf("%v: %v; %d packets written, %d arrived", length*time.Duration(i+1)/time.Duration(rounds), f, s.sent, s.got.N.Load())
			require.Zero(t, f.cached, "packets kept at rest")
			require.Zero(t, f.flows, "flows open at rest")
			require.Zero(t, f.remotes)
			require.LessOrEqual(t, f.ids, 64, "flow IDs are used again")
			require.LessOrEqual(t, f.peers, len(s.names)*(len(s.names)-1))
			heap[2*i/rounds] = max(heap[2*i/rounds], f.heap)
			if i == 0 {
				first = f
			}
			require.LessOrEqual(t, f.lanes, first.lanes)
			require.LessOrEqual(t, f.goroutines, first.goroutines+2)
		}
		require.LessOrEqual(t, heap[1], heap[0]+2<<20)
		require.Greater(t, s.got.N.Load(), s.sent/20, "media did flow")
		for _, id := range s.names {
			s.nodes[id].stop()
		}
	})
}
