package test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/account"
)

// This file has the limits on how often something may happen.

// atOnce calls f with each number below n, all at the same time.
func atOnce(n int, f func(i int) error) error {
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { errs[i] = f(i) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// burstRequest sends the request number i of a burst.
type burstRequest = func(n *testNode, i int) error

// burstOf sends requests at once to one node, which takes the time saved to allow a whole burst again. Its health check
// is never refused, and both nodes serve after a part of that time.
func burstOf(saved time.Duration, prepare func(m *limitMesh) burstRequest) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		send := prepare(m)
		time.Sleep(saved)
		return limitTrial{
			size: func(n int) error { return atOnce(n, func(i int) error { return send(m.here, i) }) },
			works: func() {
				status, _ := m.here.page(m.t, "/healthz")
				require.Equal(m.t, http.StatusOK, status)
				time.Sleep(saved / 10)
				require.NoError(m.t, errors.Join(send(m.here, 0), send(m.there, 1)))
				time.Sleep(saved)
			},
		}
	}
}

// requestsOfAUser is burstOf for one request of a user.
func requestsOfAUser(saved time.Duration, request string) func(*limitMesh) limitTrial {
	return burstOf(saved, func(m *limitMesh) burstRequest {
		alice := m.user("alice")
		return func(n *testNode, _ int) error { return m.call(n, alice, request, nil, nil) }
	})
}

// requestsOfAnAddress takes turns among the routes that limits.requests_per_address names.
func requestsOfAnAddress(m *limitMesh) burstRequest {
	jwt := m.shop.tokenFor(m.t, "stage", "alice")
	m.here.signalAs(m.t, jwt)
	requests := []string{"GET /v1/edges", "POST /v1/edge", "GET /settings/regions", "GET /v1/recordings"}
	return func(n *testNode, i int) error { return m.call(n, jwt, requests[i%len(requests)], nil, nil) }
}

// joinRate is the entry of a limit of one join a second. After a burst, four more wait.
func joinRate(key string, burst int, set func(*node.Config), who func(i int) (room, identity string)) statedLimit {
	limit := tried(configPage, "`limits."+key+"`", burst+4, `\(limits.`+key+`\)`,
		func(t *testing.T, nodes []*testNode, n int) error {
			time.Sleep(time.Minute)
			return atOnce(n, func(i int) error {
				jwt := signClaims(t, signalClaims(who(i)))
				_, err := dialWithCause(t, nodes[0].url+"/rtc?protocol=16&access_token="+jwt, nil)
				return err
			})
		})
	limit.config, limit.patience = set, time.Minute
	return limit
}

func inOneRoom(i int) (room, identity string)  { return "r", fmt.Sprint("p", i) }
func inOwnRooms(i int) (room, identity string) { return fmt.Sprint("r", i), "p" }

// paced is the entry of a rate that delays and refuses nothing. send sends some seconds' worth at once, and returns
// the time until all has its effect at the other node. Only what exceeds the burst may take any.
func paced(key string, burst int, set func(*node.Config), send func(*limitMesh, int) time.Duration) statedLimit {
	return statedLimit{
		page: configPage, says: "`limits." + key + "`", max: burst, config: set,
		start: func(m *limitMesh) limitTrial {
			return limitTrial{works: func() {}, size: func(n int) error {
				require.InDelta(m.t, n-burst, send(m, n).Seconds(), 0.4, "the delay of %d seconds' worth", n)
				return nil
			}}
		},
	}
}

// signals sends track settings of a size, and a change of name as the last message.
func signals(perSecond, size int) func(*limitMesh, int) time.Duration {
	return func(m *limitMesh, seconds int) time.Duration {
		room := fmt.Sprint("room", seconds)
		alice, watcher := joinSignal(m.t, m.here, room, "alice").appear(), joinSignal(m.t, m.there, room, "watcher")
		settings := padded(&livekit.SignalRequest{
			Message: &livekit.SignalRequest_TrackSetting{TrackSetting: &livekit.UpdateTrackSettings{Width: 320}},
		}, size)
		time.Sleep(time.Second)
		began := time.Now()
		for range seconds*perSecond - 1 {
			alice.send(settings)
		}
		require.NoError(m.t, alice.update(padded(&livekit.UpdateParticipantMetadata{Name: "last"}, size-10)))
		watcher.sees("alice", "the name", func(p *livekit.ParticipantInfo) bool { return p.Name == "last" })
		return time.Since(began)
	}
}

// reliableData sends 100 kB for each second.
func reliableData(m *limitMesh, seconds int) time.Duration {
	sender, readers := dataRoom(m.t, fmt.Sprint("room", seconds), m.here, m.there)
	began := time.Now()
	sender.sendNumbered(0, 10*seconds, 10_000)
	require.NoError(m.t, readers[0].readsUpTo(10*seconds))
	return time.Since(began)
}

// lossyData sends unreliable messages at n times the rate. Those that exceed it are dropped, and counted.
func lossyData(m *limitMesh) limitTrial {
	message, err := proto.Marshal(&livekit.DataPacket{
		Value: &livekit.DataPacket_User{User: &livekit.UserPacket{Payload: make([]byte, 990)}},
	})
	require.NoError(m.t, err)
	sender, readers := dataRoom(m.t, "room", m.here, m.there)
	return limitTrial{works: func() {}, size: func(n int) error {
		const dropped, perSecond = "meridian_node_data_refused_total", 100
		readers[0].note(func() { readers[0].got["_lossy"] = nil })
		before := m.here.metric(m.t, dropped)
		for range 4 * perSecond * n {
			require.NoError(m.t, sender.up["_lossy"].Send(message))
			time.Sleep(time.Second / time.Duration(perSecond*n))
		}
		time.Sleep(2 * time.Second)
		var got int
		readers[0].note(func() { got = len(readers[0].got["_lossy"]) })
		require.InDelta(m.t, min(4*n, 4+2)*perSecond, got, 5, "messages of four seconds, with two saved up")
		require.InDelta(m.t, 4*perSecond*n-got, m.here.metric(m.t, dropped)-before, 0)
		return nil
	}}
}

func invalidLinks(m *limitMesh) limitTrial {
	_, link, _ := m.meeting("hosts")
	check := func(code string) error {
		return m.call(m.here, "", "POST /v1/meeting/check", object{"link": code}, nil)
	}
	return limitTrial{
		add: func(i int) error {
			return unless("no_link", check(fmt.Sprintf("%s%03d", link.Code[:len(link.Code)-3], i)))
		},
		end:   func(int) { time.Sleep(3 * time.Second) },
		works: func() { require.NoError(m.t, check(link.Code)) },
	}
}

// unless returns an error that lacks a text.
func unless(text string, err error) error {
	if err != nil && strings.Contains(err.Error(), text) {
		return nil
	}
	return err
}

func wrongStreamKeys(m *limitMesh) limitTrial {
	var made struct {
		Key string `json:"stream_key"`
	}
	require.NoError(m.t, m.call(m.there, m.backend(), createIngress, ingressOf(0), &made))
	time.Sleep(time.Second)
	offer := func(key string) error {
		res, text := (&httpPeer{jwt: key}).request(m.t, http.MethodPost, m.here.http()+"/whip/v1", "application/sdp", "v=0")
		if slices.Contains([]int{http.StatusUnauthorized, http.StatusTooManyRequests}, res.StatusCode) {
			return fmt.Errorf("status %d: %s", res.StatusCode, text)
		}
		return nil // The key is right, though the offer is not.
	}
	require.NoError(m.t, offer(made.Key))
	return limitTrial{
		add:   func(i int) error { return unless("status 401", offer(fmt.Sprint("wrong", i))) },
		end:   func(int) { time.Sleep(3 * time.Second) },
		works: func() { require.NoError(m.t, offer(made.Key)) },
	}
}

var _ = stateLimits(
	joinRate("joins", 1, func(c *node.Config) { c.Limits.Joins = 1 }, inOwnRooms),
	joinRate("joins_per_participant", 10, nil, func(int) (string, string) { return "r", "p" }),
	joinRate("joins_per_room", 10, func(c *node.Config) { c.Limits.JoinsPerRoom = 1 }, inOneRoom),
	joinRate("joins_per_address", 10, func(c *node.Config) { c.Limits.JoinsPerAddress = 1 }, inOwnRooms),
	joinRate("joins_per_key", 10, func(c *node.Config) { c.Limits.JoinsPerKey = 1 }, inOwnRooms),
	paced("messages", 10, nil, signals(200, 40)),
	paced("message_kb", 10, nil, signals(10, 100_000)),
	paced("data_kb", 2, func(c *node.Config) { c.Limits.DataKB = 100 }, reliableData),
	statedLimit{
		page: configPage, says: "unreliable ones are dropped", max: 1, start: lossyData,
		config: func(c *node.Config) { c.Limits.DataKB = 100 },
	},
	statedLimit{
		page: configPage, says: "`limits.requests_per_address`", max: 20, cause: "limits.requests_per_address",
		config: func(c *node.Config) { c.Limits.RequestsPerAddress = 2 },
		start:  burstOf(10*time.Second, requestsOfAnAddress),
	},
	statedLimit{
		page: "operations/projects.md", says: "with a burst of twice that", max: 20, cause: "limit of requests, 10 a second",
		start: burstOf(5*time.Second, func(m *limitMesh) burstRequest {
			m.limitShop(`"requests":10`)
			return func(n *testNode, _ int) error { return m.call(n, m.backend(), createRoom, `{"name":"r"}`, nil) }
		}),
	},
	statedLimit{
		page: errorsPage, says: "more than 30 requests a second", max: 300, cause: "30 requests a second",
		start: requestsOfAUser(10*time.Second, "GET /v1/links"),
	},
	statedLimit{
		page: "apps/calls.md", says: "search 60 times a minute", max: 60, cause: "60 times a minute",
		start: requestsOfAUser(time.Minute, "GET /v1/users?name=bob"),
	},
	statedLimit{
		page: "apps/meetings.md", says: "after a burst of 500", max: 500, cause: "too many people use the link",
		start: burstOf(10*time.Second, func(m *limitMesh) burstRequest {
			_, link, _ := m.meeting("hosts")
			return func(n *testNode, _ int) error {
				return m.call(n, "", "POST /v1/meeting/check", object{"link": link.Code}, nil)
			}
		}),
	},
	statedLimit{
		page: "apps/meetings.md", says: "Joins by a link, besides hosts | 200 a minute", max: 200, cause: "use the link",
		large: true,
		start: burstOf(time.Minute, func(m *limitMesh) burstRequest {
			host, link, id := m.meeting("hosts")
			m.enterCall(host, id)
			bob := m.user("bob")
			return func(n *testNode, i int) error {
				visit := object{"link": link.Code, "device": fmt.Sprint("d", i)}
				return m.call(n, bob, "POST /v1/meeting/join", visit, nil)
			}
		}),
	},
	statedLimit{
		page: "apps/meetings.md", says: "Requests for invalid links | 20 a minute", max: 20,
		cause: "too many links that do not work", start: invalidLinks,
	},
	statedLimit{
		page: "apps/whip.md", says: "After 20 wrong keys in a minute", max: 20, cause: "429.*wrong stream keys",
		start: wrongStreamKeys,
	},
	statedLimit{
		page: "apps/accounts.md", says: "sign in 16 times in six minutes", max: 15, cause: "16 times",
		start: func(m *limitMesh) limitTrial {
			first := m.here.inviteMember(m.t, "shop", `{"name":"Alice"}`, "phone") // the first time
			var latest account.Tokens
			return limitTrial{
				add: func(i int) error {
					at := []*testNode{m.here, m.there}[i%2]
					return m.call(at, "", "POST /v1/sign-in/passkey?project=shop", first.proof(m.t, at, "shop"), &latest)
				},
				end:   func(int) { time.Sleep(6 * time.Minute) },
				works: func() { m.must(m.there, latest.Token, "GET /v1/account", nil) },
			}
		},
	},
)
