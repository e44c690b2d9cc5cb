package test

import (
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// outcome says when a packet of a video stream left a link.
type outcome struct {
	extSeq, picture uint64
	at              time.Duration
}

type outcomes struct {
	mu    sync.Mutex
	start time.Time
	all   []outcome
}

func (a *outcomes) WritePacket(p *rtpstream.Packet) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.all = append(a.all, outcome{p.ExtSeq, p.ExtTimestamp, time.Since(a.start)})
}

// variation returns what the jitter buffer of a browser adapts to: how much the time between whole pictures varies
// (libwebrtc, modules/video_coding/timing/inter_frame_delay_variation_calculator.cc). Pictures with a packet that the
// browser requested, because a later one arrived first, do not count. hold is how long packets of a picture would wait
// for a missing one.
func variation(trace []outcome, hold time.Duration) (rms time.Duration, counted int) {
	type picture struct {
		id    uint64
		whole time.Duration
		asked bool
	}
	trace = slices.Clone(trace)
	slices.SortFunc(trace, func(a, b outcome) int { return int(int64(a.extSeq) - int64(b.extSeq)) })
	released := slices.Clone(trace)
	for i := range released {
		for j := i - 1; j >= 0 && trace[j].picture == trace[i].picture; j-- {
			if late := trace[j].at - trace[i].at; late > 0 {
				released[i].at = max(released[i].at, trace[i].at+min(late, hold))
			}
		}
	}
	var pictures []picture
	next := time.Duration(math.MaxInt64) // earliest arrival of all later packets
	for i := len(released) - 1; i >= 0; i-- {
		r := released[i]
		if n := len(pictures); n == 0 || pictures[n-1].id != r.picture {
			pictures = append(pictures, picture{id: r.picture})
		}
		p := &pictures[len(pictures)-1]
		p.whole, p.asked = max(p.whole, r.at), p.asked || r.at > next
		next = min(next, r.at)
	}
	slices.Reverse(pictures)
	sum, last := 0.0, -1
	for i, p := range pictures {
		if p.asked {
			continue
		}
		if last >= 0 {
			d := (p.whole - pictures[last].whole).Seconds() - float64(p.id-pictures[last].id)/90000
			sum += d * d
			counted++
		}
		last = i
	}
	return time.Duration(math.Sqrt(sum/float64(counted)) * float64(time.Second)), counted
}

// Packets that are recovered by parity or a copy arrive after others of their picture, and delay none of them
// (reorder.go). A browser takes a whole picture that is late for jitter, and then delays all pictures that follow.
func TestRepairIsNoJitter(t *testing.T) {
	testneed.WithoutRace(t)
	for name, rate := range map[string]int{"small": 600_000, "large": 2_500_000} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := linktest.NewHub(75 * ms)
				there, back := linktest.NewGilbert(1, 0.05, 4), linktest.NewGilbert(2, 0.05, 4)
				h.SetDrop(func(from, _ mesh.NodeID, _ *linktest.Conn, _ []byte) bool {
					if from == "a" {
						return there.Lost()
					}
					return back.Lost()
				})
				a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
				call(t, a, b, "TR_1", rate)
				trace := &outcomes{start: time.Now()}
				r := b.Remote(linktest.Room, video("TR_1"), "a")
				defer r.Close()
				time.Sleep(10 * time.Second)
				r.Media().Subscribe(trace).SetDemand(linktest.AllLayers(0))
				time.Sleep(120 * time.Second)
				trace.mu.Lock()
				defer trace.mu.Unlock()
				newest, soon, asked := outcome{}, 0, 0
				for _, x := range trace.all {
					switch {
					case x.extSeq > newest.extSeq:
						newest = x
					case x.at-time.Duration(float64(x.picture)/90000*1e9)-(newest.at-time.Duration(float64(newest.picture)/90000*1e9)) < 100*ms:
						soon++
					default:
						asked++
					}
				}
				now, n := variation(trace.all, 0)
				held, m := variation(trace.all, 60*ms)
				t.Logf("%d packets, %d late by less than 100 ms, %d by more; variation %v of %d pictures, or %v of %d if they were held", len(trace.all), soon, asked, now, n, held, m)
				require.Less(t, now, held)
			})
		})
	}
}
