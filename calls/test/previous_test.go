package test

import (
	"context"
	"encoding/json"
	"hash/fnv"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/calls/user"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/previous"
	"github.com/meridian-sfu/meridian/internal/testbubble"
)

// oldNotice and oldRequest have the JSON of release d655461. TestUpgradeUnderRunningCalls in package test runs that release itself.
type oldNotice struct {
	Sessions []oldSession   `json:"sessions,omitempty"`
	Users    []*user.User   `json:"users,omitempty"`
	Calls    []*call.Record `json:"calls,omitempty"`
	Stored   []string       `json:"stored,omitempty"`
}

type oldSession struct {
	User    string   `json:"user"`
	Devices []string `json:"devices,omitempty"`
}

type oldRequest struct {
	Command *struct{ Call, Verb, User, Device string }
}

type oldAnswer struct {
	Decision struct {
		Record *call.Record `json:"record"`
	} `json:"decision"`
}

// oldNode is node "old" of that release. It keeps what all nodes tell it, and decides who accepts its own calls.
type oldNode struct {
	*previous.Peers
	kill func()

	mu    sync.Mutex
	heard oldNotice
	calls map[string]*call.Record
}

func (m *cluster) startOld() *oldNode {
	process, o := m.add("old", m.mesh.AddPrevious("old")), &oldNode{calls: map[string]*call.Record{}}
	o.Peers = previous.NewPeers("calls", process.Net, func() (ids []mesh.NodeID) {
		for _, info := range m.mesh.Members() {
			ids = append(ids, info.ID)
		}
		return ids
	}, o, slog.New(slog.DiscardHandler))
	process.Start()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { o.Run(ctx) })
	o.kill = func() {
		process.Kill()
		cancel()
		running.Wait()
	}
	m.t.Cleanup(o.kill)
	eventually(m.t, "all nodes speak with the old one", func() bool { return len(o.Up()) == len(m.mesh.Members())-1 })
	time.Sleep(time.Second)
	return o
}

func (*oldNode) Greet(mesh.NodeID) {}
func (*oldNode) Lost(mesh.NodeID)  {}

func (o *oldNode) Notice(_ mesh.NodeID, body []byte) {
	var n oldNotice
	if err := json.Unmarshal(body, &n); err != nil {
		panic(err)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.heard.Sessions, o.heard.Users, o.heard.Stored = append(o.heard.Sessions, n.Sessions...), append(o.heard.Users, n.Users...), append(o.heard.Stored, n.Stored...)
	for _, r := range n.Calls {
		if old := o.calls[r.ID]; old == nil || r.Replaces(old) {
			o.calls[r.ID] = r
		}
	}
}

func (o *oldNode) Answer(_ context.Context, _ mesh.NodeID, body []byte) any {
	var r oldRequest
	var a oldAnswer
	if json.Unmarshal(body, &r) != nil || r.Command == nil {
		return struct{}{}
	}
	if a.Decision.Record = o.call(r.Command.Call); r.Command.Verb == "accept" {
		next := &call.Record{Call: a.Decision.Record.Clone(), Node: "old"}
		_ = next.Accept(r.Command.User, r.Command.Device, false, time.Now())
		a.Decision.Record = o.publish(next)
	}
	return a
}

func (o *oldNode) call(id string) *call.Record {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.calls[id]
}

func (o *oldNode) hasHeard(f func(*oldNotice) bool) func() bool {
	return func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		return f(&o.heard)
	}
}

func (o *oldNode) publish(r *call.Record) *call.Record {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.calls[r.ID] = r
	o.Broadcast(oldNotice{Calls: []*call.Record{r}})
	return r
}

func (o *oldNode) ring(from, to string) string {
	c, _ := call.Start(call.Terms{ID: uuid.Must(uuid.NewV7()).String(), Caller: call.Invitee{User: from}, To: []call.Invitee{{User: to}}, RingFor: time.Minute}, time.Now())
	return o.publish(&call.Record{Call: c, Node: "old"}).ID
}

func (o *oldNode) successor(id string) (node mesh.NodeID) {
	var greatest uint64
	for _, candidate := range append(o.Up(), "old") {
		h := fnv.New64a()
		h.Write([]byte(string(candidate) + id))
		if sum := h.Sum64(); sum >= greatest {
			node, greatest = candidate, sum
		}
	}
	return node
}

func TestUsersRingEachOtherAcrossReleases(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		phone := m.c.as("bob").connect("phone")
		old := m.startOld()
		eventually(t, "the old node is told who is connected", old.hasHeard(func(n *oldNotice) bool {
			return slices.ContainsFunc(n.Sessions, func(x oldSession) bool { return x.User == "bob" && slices.Equal(x.Devices, []string{"phone"}) })
		}))

		id := old.ring("olga", "bob")
		require.Equal(t, id, phone.next("ring").Call.ID)
		require.Equal(t, call.Active, m.b.as("bob").act(id, "accept").State)
		phone.next("answered")
		require.Equal(t, call.Outcome("busy"), m.a.as("alice").call("bob").Outcome)

		old.Broadcast(oldNotice{Sessions: []oldSession{{"otto", []string{"phone"}}}}) // The database lacks him.
		old.Sync(t.Context(), 100)
		c := m.b.as("alice").call("otto")
		require.Equal(t, call.Ringing, old.call(c.ID).State, "the old node has the call when it is confirmed")
		var a oldAnswer
		require.NoError(t, old.Ask(t.Context(), "b", map[string]any{"command": map[string]string{"call": c.ID, "verb": "decline", "user": "otto"}}, &a))
		require.Equal(t, call.Outcome("declined"), a.Decision.Record.Outcome)
		eventually(t, "the old node is told that the call is stored", old.hasHeard(func(n *oldNotice) bool { return slices.Contains(n.Stored, c.ID) }))

		m.a.as("carol").ok("PUT", "/v1/users/me", `{"blocked":["olga"]}`)
		require.Condition(t, old.hasHeard(func(n *oldNotice) bool {
			return slices.ContainsFunc(n.Users, func(u *user.User) bool { return u.Blocks("olga") })
		}), "a block holds there when it is confirmed")
	})
}

func TestBothReleasesChooseTheSameSuccessor(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		old := m.startOld()
		var ids []string
		for _, name := range "0123456789" {
			m.b.as("to"+string(name)).ok("PUT", "/v1/users/me", "")
			ids = append(ids, m.b.as("from"+string(name)).call("to"+string(name)).ID)
		}
		m.b.kill()
		time.Sleep(10 * time.Second)
		for _, id := range ids {
			want := old.successor(id)
			if want == "old" { // The one of this test takes nothing over.
				want = "b"
			}
			require.EqualValues(t, want, old.call(id).Node)
		}
	})
}

func TestCallOfAnOldNodeOutlastsIt(t *testing.T) {
	for name, then := range map[string]func(*cluster){
		"it leaves":      func(m *cluster) { m.mesh.Unlist("old") },
		"it is upgraded": func(m *cluster) { m.start("old", m.t.TempDir()) },
		"it returns":     func(m *cluster) { time.Sleep(5 * time.Second); m.startOld() },
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				m := newMeshOf(t, 8)
				old := m.startOld()
				phone := m.c.as("bob").connect("phone")
				id := old.ring("olga", "bob")
				phone.next("ring")
				old.kill()
				then(m)
				require.Equal(t, call.Active, m.b.as("bob").act(id, "accept").State)
				phone.next("answered")
				m.a.as("olga").act(id, "leave")
				phone.next("ended")
				time.Sleep(3 * time.Minute)
				require.Empty(t, m.keeping("calls"))
				require.Equal(t, call.Completed, m.b.as("olga").history()[0].Outcome)
			})
		})
	}
}
