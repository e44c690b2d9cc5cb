package test

import (
	"cmp"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// lockScopes says who shares a lock, by the type whose method holds it. The first entry that matches counts.
var lockScopes = []struct{ holder, scope string }{
	{"cascade.(*Cascade)", "NODE"},
	{"sender.(*Flusher)", "NODE"},
	{"meshnet.(*sessions)", "NODE"},
	{"meshnet.(*Network)", "NODE"},
	{"meshnet.(*batchWriter)", "processor"},
	{"udpbatch.(*Writer)", "processor"},
	{"meshnet.(*Direct)", "lane"},
	{"sender.(*Sender)", "link"},
	{"receiver.(*", "link"},
	{"cascade.(*inFlow).Write", "source"},
	{"rtpstream.(*Pool)", "collection"}, // a sync.Pool takes a lock once after each garbage collection
	{"rtpstream.(*", "source"},
	{"cascade.(*link).receiveDatagram", "link"},
	{"cascade.(*link).answered", "link"},
	{"cascade.(*laneSet)", "link"},
}

// BenchmarkLocks takes a mutex profile of nodes under load, and prints who held the locks for which packets waited. One node sends
// eight cameras to each of its peers over loopback, as fast as they arrive, each camera on a goroutine of its own. Each peer sends
// one camera back. The benchmark fails if a packet waited for a lock of the whole node, or for one that lockScopes does not know.
//
//	go test ./cascade/test -run '^$' -bench Locks -benchtime 20000x -cpu 8 -v
//
// With -mutexprofile, go tool pprof shows the whole stacks.
func BenchmarkLocks(b *testing.B) {
	for _, peers := range []int{1, 4} {
		b.Run(fmt.Sprintf("peers=%d", peers), func(b *testing.B) {
			trunks := newStar(b, peers, 8)
			defer runtime.SetMutexProfileFraction(runtime.SetMutexProfileFraction(1))
			earlier, before := packetWaits(), processor(b)
			b.ResetTimer()
			var cameras sync.WaitGroup
			for _, x := range trunks {
				cameras.Go(func() {
					for range b.N/len(trunks) + 1 {
						x.frame()
						x.settle(40)
					}
					x.settle(0)
				})
			}
			cameras.Wait()
			b.StopTimer()
			var sent, arrived float64
			for _, x := range trunks {
				sent, arrived = sent+float64(x.n), arrived+float64(x.got.N.Load())
			}
			b.ReportMetric(float64((processor(b).time-before.time).Microseconds())/sent, "cpu-µs/packet")
			b.ReportMetric(arrived/sent, "arrived/sent")
			reportWaits(b, earlier, sent)
		})
	}
}

// newStar starts a node and its peers, and returns a trunk for each camera that one of them pulls.
func newStar(b *testing.B, peers, cameras int) (all []*trunk) {
	m := newRealMesh(b)
	start := func(id mesh.NodeID) *realNode {
		n := m.start(b, id, nil, func(c *meshnet.Config) { c.HandshakeTimeout, c.IdleTimeout = testneed.Patience, testneed.Patience })
		n.Inspect().DisableRateControl() // the queues of a busy machine are not on the path
		return n
	}
	pull := func(from, to *realNode, origin mesh.NodeID) {
		x := &trunk{from: from, to: to, cam: linktest.NewCamera(fmt.Sprint("TR_", len(all)), false, 1)}
		x.cam.Size = 1150
		from.src.Store(x.cam.Source)
		r := to.Remote(linktest.Room, x.cam.MeshSource(), origin)
		b.Cleanup(r.Close)
		r.Media().Subscribe(&x.got).SetDemand(linktest.AllLayers(0))
		require.Eventually(b, func() bool { up, _ := to.Alive(origin); return up && x.cam.Subscribers() == 1 }, testneed.Patience, time.Millisecond)
		all = append(all, x)
	}
	hub := start("hub")
	for i := range peers {
		id := mesh.NodeID(fmt.Sprint("peer", i))
		peer := start(id)
		for range cameras {
			pull(hub, peer, "hub")
		}
		pull(peer, hub, id)
	}
	return all
}

// packetWaits returns from the mutex profile how often goroutines have waited for a lock that was held on the packet path, by the
// function that held it. The runtime's own locks are left out.
func packetWaits() map[string]int64 {
	var records []runtime.BlockProfileRecord
	n, complete := runtime.MutexProfile(nil)
	for ; !complete; n, complete = runtime.MutexProfile(records) {
		records = make([]runtime.BlockProfileRecord, n+64)
	}
	waits := map[string]int64{}
	for _, r := range records[:n] {
		var stack []string
		for frames, more := runtime.CallersFrames(r.Stack()), true; more; {
			var f runtime.Frame
			f, more = frames.Next()
			stack = append(stack, f.Function[strings.LastIndexByte(f.Function, '/')+1:])
		}
		holder := slices.IndexFunc(stack, func(f string) bool { return !strings.HasPrefix(f, "sync.") })
		onPath := slices.ContainsFunc(stack, func(f string) bool {
			return slices.Contains([]string{"rtpstream.(*Stream).Write", "meshnet.(*dispatcher).take", "meshnet.(*dispatcher).done", "receiver.(*writer).run", "sender.(*Flusher).round", "meshnet.(*Direct).Flush"}, f)
		})
		if onPath && holder > 0 && strings.Contains(stack[0], "Mutex") {
			waits[stack[holder]] += r.Count
		}
	}
	return waits
}

// reportWaits prints the waits since earlier, the most frequent first.
func reportWaits(b *testing.B, earlier map[string]int64, packets float64) {
	waits := packetWaits()
	maps.DeleteFunc(waits, func(holder string, n int64) bool { return n == earlier[holder] })
	table := fmt.Sprintf("%.0f packets\n%8s  %-10s %s\n", packets, "waits", "lock of a", "held by")
	for _, holder := range slices.SortedFunc(maps.Keys(waits), func(x, y string) int { return cmp.Compare(waits[y]-earlier[y], waits[x]-earlier[x]) }) {
		scope := "UNKNOWN"
		if i := slices.IndexFunc(lockScopes, func(l struct{ holder, scope string }) bool { return strings.HasPrefix(holder, l.holder) }); i >= 0 {
			scope = lockScopes[i].scope
		}
		if scope == "NODE" || scope == "UNKNOWN" {
			b.Fail()
		}
		table += fmt.Sprintf("%8d  %-10s %s\n", waits[holder]-earlier[holder], scope, holder)
	}
	if b.N > 1 || b.Failed() {
		b.Log(table)
	}
}
