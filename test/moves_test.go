package test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// startMisleadingMesh runs a mesh which has learned that the node nearest to its clients on the map is the slow one.
func startMisleadingMesh(t *testing.T, change func(*node.Config)) (slow, fast *testNode) {
	slow, fast, _ = startMisleadingMeshAnd(t, change)
	return slow, fast
}

func startMisleadingMeshAnd(t *testing.T, change func(*node.Config), more ...mesh.Region) (slow, fast *testNode, others []*testNode) {
	nodes := startMeshWith(t, func(c *node.Config) {
		clientsInLondon(c)
		change(c)
	}, append([]mesh.Region{"eu-west", "eu-central"}, more...)...)
	slow, fast = nodes[0], nodes[1]
	slow.setClientPath(t, nodes, 150*time.Millisecond, 0)
	fast.setClientPath(t, nodes, 30*time.Millisecond, 0)
	teach(t, slow, fast)
	require.Equal(t, fast.cfg.ID, slow.explainEdges(t, "client_ip="+slow.clientNetwork().String()).Edges[0].Node)
	return slow, fast, nodes[2:]
}

// teach makes three short calls at each node.
func teach(t *testing.T, nodes ...*testNode) {
	for _, n := range nodes {
		for range 3 {
			p := join(t, n, "teach", "teacher", personOptions{silent: true})
			time.Sleep(time.Second)
			p.Disconnect()
		}
	}
	time.Sleep(5 * time.Second)
}

func (n *testNode) metric(t *testing.T, name string) float64 {
	t.Helper()
	_, metrics := n.page(t, "/metrics")
	return sumMetric(t, metrics, name)
}

// farCall is a call of alice, who resumes as a browser does and is at the slow node, with bob at the fast one.
type farCall struct {
	*mover
	slow, fast *testNode
	others     []*testNode
	door       *testNode // node with the only URL that alice knows
	bob        *person
	published  *livekit.TrackPublishedResponse
	speak      func()
}

// startFarCall returns when alice has been asked to move.
func startFarCall(t *testing.T, more ...mesh.Region) *farCall {
	c := new(farCall)
	c.slow, c.fast, c.others = startMisleadingMeshAnd(t, func(*node.Config) {}, more...)
	c.door = c.slow
	c.bob = join(t, c.fast, "r", "bob", personOptions{})
	time.Sleep(time.Second)
	c.mover, c.published, c.speak = newMover(t, c.slow, mintFor(t, "r", token.Claims{Identity: "alice"}))
	c.talk(t, "before the move")
	c.awaitRequestToResume(t)
	require.EqualValues(t, 1, c.slow.metric(t, "meridian_edge_moves_total"))
	return c
}

func (c *farCall) awaitRequestToResume(t *testing.T) {
	t.Helper()
	defer c.keepAlive(t)()
	leave := c.until(t, func(r *livekit.SignalResponse) bool { return r.GetLeave() != nil }).GetLeave()
	require.Equal(t, livekit.LeaveRequest_RESUME, leave.GetAction())
}

// keepAlive pings the node until the returned function is called.
func (m *mover) keepAlive(t *testing.T) (stop func()) {
	ws, done := m.ws, make(chan struct{})
	ping, err := proto.Marshal(&livekit.SignalRequest{Message: &livekit.SignalRequest_Ping{Ping: 1}})
	require.NoError(t, err)
	go func() {
		for ws.Write(t.Context(), websocket.MessageBinary, ping) == nil {
			select {
			case <-done:
				return
			case <-time.After(time.Second):
			}
		}
	}()
	return func() { close(done) }
}

// reconnect resumes the signalling at the only URL that alice knows, and returns the node that answers.
func (c *farCall) reconnect(t *testing.T) string {
	t.Helper()
	_ = c.ws.CloseNow()
	c.dial(t, c.door, c.next, &livekit.JoinRequest{Reconnect: true, ParticipantSid: c.joined.GetParticipant().GetSid()})
	answer := c.until(t, func(r *livekit.SignalResponse) bool { return r.GetReconnect() != nil }).GetReconnect()
	return strings.TrimPrefix(answer.GetServerInfo().GetNodeId(), "ND_")
}

func (c *farCall) resumeAt(t *testing.T, want *testNode) {
	t.Helper()
	require.EqualValues(t, want.cfg.ID, c.reconnect(t))
	c.say(t, &livekit.SignalRequest{Message: &livekit.SignalRequest_SyncState{SyncState: &livekit.SyncState{
		Answer: &livekit.SessionDescription{Type: "answer", Sdp: c.pc.RemoteDescription().SDP}, PublishTracks: []*livekit.TrackPublishedResponse{c.published},
	}}})
	c.negotiate(t, true)
}

func (c *farCall) talk(t *testing.T, when string) {
	t.Helper()
	defer c.keepAlive(t)()
	heard, said := c.heard.Load(), c.bob.counter("alice", "audio").Load()
	for range 150 {
		c.speak()
		time.Sleep(20 * time.Millisecond)
	}
	require.Greater(t, c.heard.Load()-heard, int64(100), "alice hears bob %s", when)
	require.Greater(t, c.bob.counter("alice", "audio").Load()-said, int64(100), "bob hears alice %s", when)
}

// stays reads the client's signalling for a minute, and fails if it is asked to leave.
func (m *mover) stays(t *testing.T) {
	t.Helper()
	defer m.keepAlive(t)()
	for range 2 {
		end := time.Now().Add(30 * time.Second)
		require.Nil(t, m.until(t, func(r *livekit.SignalResponse) bool { return r.GetLeave() != nil || time.Now().After(end) }).GetLeave())
	}
}

func TestCallMovesToTheNearerEdgeAndNeverBack(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		c := startFarCall(t)
		missed := c.fast.missing(t, "r", "alice")
		samples := c.fast.learned(t, c.fast.clientNetwork(), "eu-central").Calls
		c.resumeAt(t, c.fast)
		c.talk(t, "during the move")
		require.EqualValues(t, 1, c.fast.metric(t, `meridian_sfm_handovers_total{result="ok"}`))
		require.Zero(t, c.slow.rooms.Attached())
		c.talk(t, "after the move")
		require.InDelta(t, samples+1, c.fast.learned(t, c.fast.clientNetwork(), "eu-central").Calls, 0.1, "the new path is sampled")

		c.resumeAt(t, c.fast)
		c.talk(t, "after another resume at the former node")
		require.Zero(t, c.slow.rooms.Attached())

		nodes := []*testNode{c.slow, c.fast}
		c.slow.setClientPath(t, nodes, 30*time.Millisecond, 0)
		c.fast.setClientPath(t, nodes, 250*time.Millisecond, 0)
		c.bob.Disconnect()
		stop := c.keepAlive(t)
		teach(t, c.fast, c.fast, c.slow)
		stop()
		require.Equal(t, c.slow.cfg.ID, c.fast.explainEdges(t, "room=r&client_ip="+c.fast.clientNetwork().String()).Edges[0].Node)
		c.stays(t)
		require.Zero(t, c.fast.metric(t, "meridian_edge_moves_total"))
		require.Zero(t, missed.Load(), "the others saw alice leave")
	})
}

// The client's URL is that of a node which does not have its session, and which passes it on when the nearer edge refuses.
func TestFailedMoveByWayOfAThirdNode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		c := startFarCall(t, "us-east")
		c.door = c.others[0]
		c.door.askDrain(t, http.MethodPost, "/v1/drain?within=1h")
		c.fast.askDrain(t, http.MethodPost, "/v1/drain?within=1h")
		c.resumeAt(t, c.slow)
		c.fast.askDrain(t, http.MethodDelete, "/v1/drain")
		c.stays(t)
		c.talk(t, "after the failed move")
	})
}

func TestFailedMoveLeavesTheCallWhereItWas(t *testing.T) {
	testneed.SlowWithRace(t)
	for name, fail := range map[string]func(*testing.T, *farCall){
		"the edge refuses":    func(t *testing.T, c *farCall) { c.fast.askDrain(t, http.MethodPost, "/v1/drain?within=1h") },
		"the edge is cut off": func(t *testing.T, c *farCall) { c.slow.cut(t, c.fast) },
		"the client gives up": func(t *testing.T, c *farCall) { require.EqualValues(t, c.fast.cfg.ID, c.reconnect(t)) },
		"its media does not reach the edge": func(t *testing.T, c *farCall) {
			testbubble.Switch(t).Block(c.host.Addr(), c.fast.cfg.Host.Addr())
			c.resumeAt(t, c.fast)
			c.awaitRequestToResume(t)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				c := startFarCall(t)
				fail(t, c)
				c.resumeAt(t, c.slow)
				c.slow.mend(t, c.fast)
				c.fast.askDrain(t, http.MethodDelete, "/v1/drain")
				c.stays(t)
				c.talk(t, "after the failed move")
				require.EqualValues(t, 1, c.slow.metric(t, "meridian_edge_moves_total"))
				require.True(t, claimsOf(t, c.next).Stays)
				require.Empty(t, claimsOf(t, c.next).Edge)
			})
		})
	}
}

func TestResumeIsServedWhenTheNearerEdgeHasFailed(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		c := startFarCall(t)
		join(t, c.slow, "r", "carol", personOptions{silent: true}) // She keeps the room's records at that node.
		c.resumeAt(t, c.fast)
		c.talk(t, "after the move")
		c.slow.cut(t, c.fast)
		require.EqualValues(t, c.slow.cfg.ID, c.reconnect(t))
	})
}

func TestCallMovesWithinItsRoomsRegions(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		slow, fast := startMisleadingMesh(t, func(*node.Config) {})
		c := &farCall{slow: slow, fast: fast, door: slow}
		c.mover, c.published, c.speak = newMover(t, slow, pinnedToken(t, "r", "alice", europe))
		c.awaitRequestToResume(t)
		c.resumeAt(t, fast)
		require.Eventually(t, func() bool { return slow.rooms.Attached() == 0 }, 5*time.Second, 100*time.Millisecond, "somebody alone in a room moves, too")
	})
}

func TestCallsThatStay(t *testing.T) {
	testneed.SlowWithRace(t)
	alice := token.Claims{Identity: "alice"}
	for name, c := range map[string]struct {
		off   bool
		enter func(t *testing.T, n *testNode) (at *testNode, jwt string)
	}{
		"switched off": {true, func(t *testing.T, n *testNode) (*testNode, string) { return n, mintFor(t, "r", alice) }},
		"an agent": {false, func(t *testing.T, n *testNode) (*testNode, string) {
			return n, mintFor(t, "r", token.Claims{Identity: "alice", Kind: "agent"})
		}},
		"a room that is pinned": {false, func(t *testing.T, n *testNode) (*testNode, string) {
			return n, pinnedToken(t, "pinned", "alice", string(n.cfg.Region))
		}},
		"region in the request for a token": {false, func(t *testing.T, n *testNode) (*testNode, string) {
			res, err := http.Post(n.http()+"/v1/edge?region=eu-west", "application/json", strings.NewReader(`{"room_name":"r"}`))
			require.NoError(t, err)
			defer res.Body.Close()
			var answer api.TokenResponse
			require.NoError(t, json.NewDecoder(res.Body).Decode(&answer))
			return n, answer.ParticipantToken
		}},
		"parameter in the URL": {false, func(t *testing.T, n *testNode) (*testNode, string) {
			return n.behindProxy(t, func(r *http.Request) { r.URL.RawQuery += "&meridian_stay=1" }), mintFor(t, "r", alice)
		}},
		"Firefox": {false, func(t *testing.T, n *testNode) (*testNode, string) {
			return n.behindProxy(t, func(r *http.Request) { r.Header.Set("User-Agent", "Firefox/140.0") }), mintFor(t, "r", alice)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				slow, _ := startMisleadingMesh(t, func(cfg *node.Config) { cfg.Geo.NoMoves = c.off })
				join(t, slow, "other", "go", personOptions{silent: true}) // The Go SDK would connect anew.
				at, jwt := c.enter(t, slow)
				m, _, _ := newMover(t, at, jwt)
				m.stays(t)
				require.Zero(t, slow.metric(t, "meridian_edge_moves_total"))
			})
		})
	}
}
