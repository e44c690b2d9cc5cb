package test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/sfu/room"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// missing counts, until the test ends, how often a participant was missing from the room's records on a node.
func (n *testNode) missing(t *testing.T, name mesh.RoomName, who mesh.Identity) *atomic.Int64 {
	var missed atomic.Int64
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(time.Millisecond):
			}
			if r := n.rooms.Find(name); r != nil {
				r.View(func(state *room.Room) {
					if _, here := state.ByIdentity(who); !here {
						missed.Add(1)
					}
				})
			}
		}
	})
	t.Cleanup(func() { close(done); wg.Wait() })
	return &missed
}

func (n *testNode) askDrain(t *testing.T, method, path string) (s api.DrainStatus) {
	t.Helper()
	status, text := n.ask(t, testAdminToken, method, path, "")
	require.Equal(t, http.StatusOK, status)
	require.NoError(t, json.Unmarshal([]byte(text), &s))
	return s
}

func (n *testNode) drainStatus(t *testing.T) api.DrainStatus {
	t.Helper()
	return n.askDrain(t, http.MethodGet, "/v1/drain")
}

// A draining node moves its clients to other nodes, although they know only its own URL. The other participants never see them leave.
func TestDrainMovesClients(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "ap-south")
		alice := join(t, nodes[0], "standup", "alice", personOptions{})
		carol := join(t, nodes[0], "standup", "carol", personOptions{single: true})
		bob := join(t, nodes[1], "standup", "bob", personOptions{})
		bob.gets(t, alice, carol)
		alice.gets(t, bob, carol)
		missed := nodes[1].missing(t, "standup", "alice")

		s := nodes[0].askDrain(t, http.MethodPost, "/v1/drain?within=40s")
		require.True(t, s.Draining)
		require.Equal(t, 2, s.Refuges)
		require.NotEmpty(t, nodes[0].NotReady())
		require.Eventually(t, func() bool { return nodes[0].rooms.Attached() == 0 }, patience(t), 20*time.Millisecond, "%+v", nodes[0].drainStatus(t))
		s = nodes[0].askDrain(t, http.MethodGet, "/v1/drain")
		require.Equal(t, 2, s.Asked)
		require.Eventually(t, func() bool { return nodes[0].drainStatus(t).PassedOn == 2 }, patience(t), 10*time.Millisecond,
			"they came back to the only URL they know")
		bob.gets(t, alice, carol)
		alice.gets(t, bob, carol)
		carol.gets(t, alice, bob)
		require.Zero(t, missed.Load(), "the others saw alice leave")
		require.Eventually(t, func() bool {
			e, ok := nodes[1].ownership.Lookup("standup")
			return ok && e.Owner != nodes[0].cfg.ID
		}, patience(t), 20*time.Millisecond, "the room's owner goes with its people")

		dora := join(t, nodes[0], "standup", "dora", personOptions{silent: true}) // new clients are forwarded, too
		dora.gets(t, alice)
		require.Zero(t, nodes[0].rooms.Attached())

		require.False(t, nodes[0].askDrain(t, http.MethodDelete, "/v1/drain").Draining)
		require.Empty(t, nodes[0].NotReady())
		emil := join(t, nodes[0], "standup", "emil", personOptions{silent: true})
		emil.gets(t, bob)
		require.Equal(t, 1, nodes[0].rooms.Attached())
	})
}

// balancer forwards connections to the first node that is ready, like a load balancer or a DNS name with health checks.
func balancer(t *testing.T, nodes []*testNode) (url string) {
	return balancerOf(t, func() []*testNode { return nodes })
}

// balancerOf is balancer for nodes that change.
func balancerOf(t *testing.T, current func() []*testNode) (url string) {
	host := testbubble.NewHost(t)
	l, err := host.ListenTCP(0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			nodes := current()
			i := slices.IndexFunc(nodes, func(n *testNode) bool { return len(n.NotReady()) == 0 })
			if i < 0 {
				_ = c.Close()
				continue
			}
			to, err := host.DialContext(t.Context(), "tcp", nodes[i].cfg.HTTP.Listen.String())
			if err != nil {
				_ = c.Close()
				continue
			}
			go func() { _, _ = io.Copy(to, c); _ = to.Close() }()
			go func() { _, _ = io.Copy(c, to); _ = c.Close() }()
		}
	}()
	return "ws://" + l.Addr().String()
}

// A node that shuts down stops as soon as its clients are on other nodes, before its deadline, and their call continues.
func TestStoppedNodeDrainsFirst(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		entry := *nodes[0]
		entry.url = balancer(t, nodes)
		alice := join(t, &entry, "exit", "alice", personOptions{})
		bob := join(t, nodes[1], "exit", "bob", personOptions{})
		alice.gets(t, bob)
		bob.gets(t, alice)
		missed := nodes[1].missing(t, "exit", "alice")
		nodes[0].stop()
		require.Equal(t, 2, nodes[1].rooms.Attached(), "alice was on the other node before her first node stopped")
		bob.gets(t, alice)
		alice.gets(t, bob)
		require.Zero(t, missed.Load(), "bob saw alice leave")
	})
}

// If no other node can take its clients, a node stops immediately, so that it can restart sooner.
func TestLastNodeStopsAtOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east")
		join(t, nodes[0], "alone", "alice", personOptions{silent: true})
		nodes[0].askDrain(t, http.MethodPost, "/v1/drain?within=1h")
		done := make(chan struct{})
		go func() { nodes[0].stop(); close(done) }()
		select {
		case <-done:
		case <-time.After(20 * time.Second):
			t.Fatal("it waits for an hour")
		}
		req := signal.JoinRequest{Room: "alone", Identity: "bob", Claims: &token.Claims{}}
		_, err := nodes[0].Parts().Joiner.Join(context.Background(), req)
		require.ErrorContains(t, err, "draining")
	})
}

// A client that was forwarded to another node and never closes its connection does not delay the shutdown of a node.
func TestForwardedClientDoesNotDelayStop(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		nodes[0].askDrain(t, http.MethodPost, "/v1/drain?within=1h")
		jwt, err := token.Mint(testKey, testSecret, token.Claims{Identity: "alice", Grant: token.Grant{RoomJoin: true, Room: "open"}}, time.Hour, time.Now())
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		c, _, err := websocket.Dial(ctx, nodes[0].url+"/rtc?protocol=16&access_token="+jwt, nil)
		require.NoError(t, err)
		defer func() { _ = c.CloseNow() }()
		require.Eventually(t, func() bool { return nodes[1].rooms.Attached() == 1 }, patience(t), 10*time.Millisecond)
		require.Equal(t, 1, nodes[0].drainStatus(t).PassedOn)
		nodes[1].stop()
		require.Eventually(t, func() bool { return nodes[0].drainStatus(t).PassedOn == 0 }, patience(t), 10*time.Millisecond)
	})
}
