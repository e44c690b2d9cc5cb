package webhook

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/cluster/clustertest"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/webhookpb"
	"github.com/meridian-sfu/meridian/internal/testbubble"
)

// oldNode answers as node/webhook/serve.go of release d655461 does, and delivers nothing.
type oldNode struct {
	*clustertest.Node
	t *testing.T

	mu     sync.Mutex
	own    []*pb.Event
	copies []string
}

func (h *hooks) startOld() *oldNode {
	o := &oldNode{Node: h.net.AddPrevious("old"), t: h.t}
	o.Net.HandleService("webhook", func(_ mesh.NodeID, s io.ReadWriteCloser) {
		defer func() { _ = s.Close() }()
		defer time.AfterFunc(20*time.Second, func() { _ = s.Close() }).Stop()
		for x := new(pb.Exchange); meshnet.ReadMessage(s, maxMessageBytes, x) == nil && meshnet.WriteMessage(s, o.answer(x)) == nil; {
			x.Reset()
		}
	})
	o.Start()
	time.Sleep(time.Second)
	return o
}

func (o *oldNode) answer(x *pb.Exchange) *pb.Answer {
	o.mu.Lock()
	defer o.mu.Unlock()
	a := new(pb.Answer)
	if len(x.GetClaim()) > 0 {
		a.Events = slices.Clone(o.own)
	}
	for _, e := range x.GetKeep() {
		o.copies = append(o.copies, e.GetKey())
	}
	o.own = slices.DeleteFunc(o.own, func(e *pb.Event) bool { return slices.Contains(x.GetTook(), e.GetKey()) })
	o.copies = slices.DeleteFunc(append(o.copies, x.GetTook()...), func(key string) bool { return slices.Contains(x.GetDelivered(), key) })
	return a
}

func (o *oldNode) held() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.own) + len(slices.Compact(slices.Sorted(slices.Values(o.copies))))
}

// converse sends requests on one stream, and returns the first answer. next gets that answer, and may be nil.
func (o *oldNode) converse(node mesh.NodeID, x *pb.Exchange, next func(*pb.Answer) *pb.Exchange) *pb.Answer {
	s, err := o.Net.OpenService(o.t.Context(), node, "webhook")
	require.NoError(o.t, err)
	defer func() { _ = s.Close() }()
	ask := func(x *pb.Exchange) *pb.Answer {
		a := new(pb.Answer)
		require.NoError(o.t, meshnet.WriteMessage(s, x))
		require.NoError(o.t, meshnet.ReadMessage(s, maxMessageBytes, a))
		return a
	}
	a := ask(x)
	if next != nil {
		ask(next(a))
	}
	return a
}

func oldEvents(last uint64) (events []*pb.Event) {
	for i := uint64(1); i <= last; i++ {
		events = append(events, &pb.Event{
			Key: fmt.Sprint("old-", i), Id: fmt.Sprint("EV_red_", i), Url: hookURL, At: &pb.Room{Name: "red", Epoch: 1, Number: i},
			Created: time.Now().UnixNano(), Body: fmt.Appendf(nil, `{"room":"red","n":%d}`, i),
		})
	}
	return events
}

// An old node copies its events to the next node by name, which need not be a home of their room.
func TestEventsOfAnOldNodeAreTakenOver(t *testing.T) {
	for _, then := range []string{"drains", "fails", "fails and its partner succeeds it", "fails with the room"} {
		t.Run(then, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				h := newHooks(t)
				h.startAll("abcdefgh")
				partner, owner := h.bystanders()[0], h.bystanders()[1]
				o := h.startOld()
				o.mu.Lock()
				o.own = oldEvents(5)
				o.mu.Unlock()
				o.converse(partner.id, &pb.Exchange{Keep: oldEvents(4)}, nil)
				switch then {
				case "drains":
					owner.add("red", 2, 6)
					h.requireDelivered(6)
					require.Zero(t, o.held())
				case "fails":
					o.Kill()
					h.net.Unlist("old")
					time.Sleep(5 * time.Second)
					owner.add("red", 2, 5)
					h.requireDelivered(5)
				case "fails and its partner succeeds it":
					o.Kill()
					time.Sleep(2 * time.Second)
					partner.add("red", 2, 5)
					h.requireDelivered(5)
				default:
					o.Kill()
					h.requireDelivered(4)
				}
			})
		})
	}
}

func TestOldNodeKeepsCopies(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		h.startAll("a")
		a, o := h.nodes["a"], h.startOld()
		for i := 1; i <= 4; i++ {
			a.add("red", 1, i)
			time.Sleep(15 * time.Second) // The old node ends each stream after 20 seconds.
			require.True(t, a.Safe("red", fmt.Sprint("EV_red_", i)))
			require.Equal(t, i, o.held())
		}
		h.requireDelivered(4)
		require.Zero(t, o.held())
	})
}

func TestOldNodeTakesARoomOver(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		h.startAll("a")
		a, o := h.nodes["a"], h.startOld()
		a.add("red", 1, 1)
		a.add("red", 1, 2)
		time.Sleep(5 * time.Second)
		var keys []string
		claim := func(answer *pb.Answer) *pb.Exchange {
			for _, e := range answer.GetEvents() {
				keys = append(keys, e.GetKey())
			}
			return &pb.Exchange{Took: keys}
		}
		for len(o.converse("a", &pb.Exchange{Claim: []*pb.Room{{Name: "red", Epoch: 2}}}, claim).GetBusy()) > 0 {
			time.Sleep(claimTick)
		}
		require.Equal(t, []int{2, 0, 2}, []int{len(keys), a.Status()[0].Waiting, a.Status()[0].Copies})
		o.converse("a", &pb.Exchange{Delivered: keys}, nil)
		h.requireDelivered(0)
	})
}
