package test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file has the limits on what a node, a room or a project holds at once.

// limitShop gives the project a limit.
func (m *limitMesh) limitShop(limit string) {
	m.must(m.here, testAdminToken, "PATCH /v1/projects/shop", `{"limits":{`+limit+`}}`)
	time.Sleep(time.Second)
}

// awaitLoads waits until both nodes know how many participants the other has.
func (m *limitMesh) awaitLoads() {
	knows := func(n, of *testNode) bool {
		member, _ := n.gossip.Lookup(of.cfg.ID)
		return int(member.Load.Participants) == of.rooms.Attached()
	}
	require.Eventually(m.t, func() bool { return knows(m.here, m.there) && knows(m.there, m.here) },
		patience(m.t), 50*time.Millisecond)
}

// seats lets people of the project join one after the other, at the node and in the room that where gives. They have
// media connections, so that they stay.
func seats(where func(m *limitMesh, i int) (*testNode, string)) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		var people []*person
		return limitTrial{
			add: func(i int) error {
				n, room := where(m, i)
				name := mesh.Identity(fmt.Sprint("p", i))
				if answer := n.mayJoin(m.t, m.shop.tokenFor(m.t, room, name)); answer != "success" {
					_, err := dialWithCause(m.t, n.url+"/rtc?protocol=16&access_token="+m.shop.tokenFor(m.t, room, name), nil)
					require.ErrorContains(m.t, err, answer, "the join agrees with /rtc/validate")
					return err
				}
				people = append(people, m.shop.join(m.t, n, room, string(name), personOptions{silent: i > 0}))
				m.awaitLoads()
				return nil
			},
			end: func(i int) {
				people[i].Disconnect()
				time.Sleep(time.Second)
				m.awaitLoads()
			},
			works: func() { people[1].gets(m.t, people[0]) },
		}
	}
}

func inOneCall(m *limitMesh, _ int) (*testNode, string) { return m.here, "r" }
func onBothNodes(m *limitMesh, i int) (*testNode, string) {
	return []*testNode{m.here, m.there}[i%2], "r"
}

// inNewCalls has the first two people in one call, and each further one in another.
func inNewCalls(m *limitMesh, i int) (*testNode, string) { return m.here, fmt.Sprint("r", max(i, 1)) }

// tryStorm has n clients join at once, who all wait for their turn. The node takes 4, and passes 4 on.
func tryStorm(t *testing.T, nodes []*testNode, n int) error {
	clients := make([]*signalClient, n)
	err := atOnce(n, func(i int) (err error) {
		clients[i], err = dialSignal(t, nodes[0], signClaims(t, signalClaims(fmt.Sprint("room", n, "-", i), "p")))
		return err
	})
	require.Equal(t, []int{4, 4}, []int{nodes[0].rooms.Attached(), nodes[1].rooms.Attached()})
	for _, c := range clients {
		if c != nil {
			c.leave()
		}
	}
	(&limitMesh{t: t, here: nodes[0], there: nodes[1]}).awaitLoads()
	return err
}

// subscriptions has publishers join a viewer, who may receive two of them. The third waits until the first has left.
func subscriptions(m *limitMesh) limitTrial {
	viewer := join(m.t, m.there, "r", "viewer", personOptions{silent: true})
	var publishers []*person
	return limitTrial{
		add: func(i int) error {
			if i > 2 {
				viewer.gets(m.t, publishers[2])
				return nil
			}
			p := join(m.t, m.here, "r", fmt.Sprint("p", i), personOptions{manual: true})
			publishers = append(publishers, p)
			time.Sleep(3 * time.Second)
			if p.sentTo(viewer) > 0 {
				return nil
			}
			require.EqualValues(m.t, 2, m.there.metric(m.t, "meridian_node_subscriptions_postponed_total"))
			return fmt.Errorf("the tracks wait, and the node logs: %s", m.there.log)
		},
		end:   func(i int) { publishers[i].Disconnect() },
		works: func() { viewer.gets(m.t, publishers[:2]...) },
	}
}

// speakers has people speak at once. One more may join, and five are still heard at another node.
func speakers(m *limitMesh) limitTrial {
	listener := join(m.t, m.there, "r", "listener", personOptions{silent: true})
	var people []*person
	return limitTrial{
		add: func(i int) error {
			n, room := onBothNodes(m, i)
			people = append(people, join(m.t, n, room, fmt.Sprint("p", i), personOptions{}))
			people[i].level.Store(int32(20 + 4*i)) // each is quieter than the one before
			return nil
		},
		works: func() {
			time.Sleep(3 * time.Second)
			listener.gets(m.t, people[:5]...)
		},
	}
}

// roomsOfShop creates rooms with some metadata, at both nodes in turn.
func roomsOfShop(metadata, count int) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		jwt := m.shop.sign(m.t, token.Claims{Grant: token.Grant{RoomCreate: true, RoomList: true}})
		return limitTrial{
			add: func(i int) error {
				n, _ := onBothNodes(m, i)
				return m.call(n, jwt, createRoom, object{"name": fmt.Sprint("r", i), "metadata": filler(metadata)}, nil)
			},
			end: func(i int) {
				m.must(m.there, jwt, "POST /twirp/livekit.RoomService/DeleteRoom", object{"room": fmt.Sprint("r", i)})
				time.Sleep(time.Second)
			},
			works: m.shows(jwt, listRooms, object{"names": []string{"r0", fmt.Sprint("r", count-1)}},
				`"metadata":"`+filler(metadata)+`"`, 2),
		}
	}
}

func recordingsOfShop(m *limitMesh) limitTrial {
	m.shop.join(m.t, m.here, "r", "alice", personOptions{})
	var ids []string
	return limitTrial{
		add: func(i int) error {
			var started struct {
				ID string `json:"egress_id"`
			}
			n, room := onBothNodes(m, i)
			start := object{"room_name": room, "file_outputs": []object{{"filepath": fmt.Sprint(i, ".mp4")}}}
			err := m.call(n, m.backend(), egress+"StartRoomCompositeEgress", start, &started)
			ids = append(ids, started.ID)
			return err
		},
		end: func(i int) {
			m.must(m.there, m.backend(), egress+"StopEgress", object{"egress_id": ids[i]})
			time.Sleep(2 * time.Second)
		},
		works: m.shows(m.backend(), egress+"ListEgress", "{}", "EGRESS_ACTIVE", 2),
	}
}

// quotaOf is the entry of a project's limit, which it sets to two.
func quotaOf(key, says string, start func(*limitMesh) limitTrial) statedLimit {
	return statedLimit{
		page: "operations/projects.md", says: "`" + key + "` | " + says, max: 2, cause: "limit of " + key + ", 2",
		start: func(m *limitMesh) limitTrial {
			m.limitShop(`"` + key + `":2`)
			return start(m)
		},
	}
}

var _ = stateLimits(
	statedLimit{
		page: configPage, says: "Further ones are passed to other nodes", max: 2, cause: "503.*limits.participants",
		config: func(c *node.Config) { c.Limits.Participants = 1 }, start: seats(inNewCalls),
	},
	statedLimit{
		page: configPage, says: "with up to a quarter more", max: 4 + 4 + 1, cause: "503.*limits.participants",
		config: func(c *node.Config) { c.Limits.Participants = 4 }, start: seats(inOneCall),
	},
	func() statedLimit {
		limit := tried(configPage, "The participants that this node carries", 4+4, "limits.participants", tryStorm)
		limit.config = func(c *node.Config) { c.Limits.Participants, c.Limits.Joins = 4, 2 }
		limit.patience = 30 * time.Second
		return limit
	}(),
	statedLimit{
		page: clientsPage, says: "A node takes at most 10,000 clients", max: 2 + 2, cause: "503.*2 clients",
		config: func(c *node.Config) { c.Media.MaxClients = 2 }, start: seats(inOneCall),
	},
	statedLimit{
		page: configPage, says: "`limits.subscriptions`", max: 2, cause: `wait until others end \(limits.subscriptions`,
		config: func(c *node.Config) { c.Limits.Subscriptions = 4 }, start: subscriptions, patience: 3 * time.Second,
	},
	statedLimit{
		page: configPage, says: "`rooms.max_participants`", max: 3, cause: "the room is full",
		config: func(c *node.Config) { c.Rooms.MaxParticipants = 3 }, start: seats(onBothNodes),
	},
	statedLimit{page: clientsPage, says: "more than five microphones", max: 5, start: speakers},
	quotaOf("participants", "Everything that connects", seats(onBothNodes)),
	quotaOf("rooms", "Open rooms", roomsOfShop(1, 2)),
	quotaOf("recordings", "Starting and running", recordingsOfShop),
	statedLimit{
		page: "planning/reliability.md", says: "256 MiB | 32 MiB", max: 64, cause: "32 MiB of room metadata", large: true,
		start: roomsOfShop(511<<10, 64), // A room's other settings count too.
	},
)
