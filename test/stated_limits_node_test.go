package test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// joinRate is the entry of a limit of one join a second. Ten seconds' worth may come at once, and four more wait.
func joinRate(key string, set func(*node.Config), who func(i int) (room, identity string)) statedLimit {
	limit := tried("reference/configuration.md", "`limits."+key+"`", 10+4, "limits."+key,
		func(t *testing.T, nodes []*testNode, n int) error {
			time.Sleep(time.Minute)
			errs := make([]error, n)
			var all sync.WaitGroup
			for i := range n {
				jwt := signClaims(t, signalClaims(who(i)))
				all.Go(func() { _, errs[i] = dialWithCause(t, nodes[0].url+"/rtc?protocol=16&access_token="+jwt, nil) })
			}
			all.Wait()
			return errors.Join(errs...)
		})
	limit.config, limit.patience = set, time.Minute
	return limit
}

func inOneRoom(i int) (room, identity string)  { return "r", fmt.Sprint("p", i) }
func inOwnRooms(i int) (room, identity string) { return fmt.Sprint("r", i), "p" }

// pageOf asks for a page of a list that has more entries than a page may have.
func pageOf(request, entry string, fill func(m *limitMesh, i int)) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		for i := range 201 {
			fill(m, i)
		}
		time.Sleep(time.Minute) // until all is written
		return limitTrial{
			size:  func(n int) error { return m.call(m.here, testAdminToken, fmt.Sprint(request, n), nil, nil) },
			works: m.shows(testAdminToken, request+"200", nil, entry, 200),
		}
	}
}

func streamsOfARecording(m *limitMesh) limitTrial {
	const egress = "POST /twirp/livekit.Egress/"
	m.here.signalAs(m.t, m.shop.tokenFor(m.t, "stage", "alice"))
	var started struct {
		ID string `json:"egress_id"`
	}
	start := object{"room_name": "stage", "stream_outputs": []object{{"protocol": "RTMP"}}}
	require.NoError(m.t, m.call(m.here, m.backend(), egress+"StartRoomCompositeEgress", start, &started))
	change := func(field string, i int) error { // There is no composer, so nothing is dialled.
		update := object{"egress_id": started.ID, field: []string{fmt.Sprint("rtmp://203.0.113.9/live/key", i)}}
		return m.call(m.here, m.backend(), egress+"UpdateStream", update, nil)
	}
	return limitTrial{
		add: func(i int) error { return change("add_output_urls", i) },
		end: func(i int) {
			for range 150 { // more than the recording lists
				require.NoError(m.t, errors.Join(change("remove_output_urls", i), change("add_output_urls", i)))
			}
			require.NoError(m.t, change("remove_output_urls", i))
		},
		works: m.shows(m.backend(), egress+"ListEgress", "{}", `"url":"rtmp://`, 16),
	}
}

// sharedText takes the start of a shared configuration for the name of an API key.
func sharedText(cfg node.Config, doc sharedconfig.Document) node.Config {
	cfg.Keys = token.Keys{testKey: testSecret, strings.TrimSpace(string(doc.Text)): sharedSecret}
	with := func(next sharedconfig.Document) (node.Config, error) { return sharedText(cfg, next), nil }
	cfg.Shared = &node.SharedConfig{Key: sharedSecret, Document: doc, With: with}
	return cfg
}

var firstShared = sync.OnceValues(func() (sharedconfig.Document, error) {
	return sharedconfig.Seal(sharedSecret, 1, []byte("first"))
})

var _ = stateLimits(
	joinRate("joins_per_participant", nil, func(int) (string, string) { return "r", "p" }),
	joinRate("joins_per_room", func(c *node.Config) { c.Limits.JoinsPerRoom = 1 }, inOneRoom),
	joinRate("joins_per_address", func(c *node.Config) { c.Limits.JoinsPerAddress = 1 }, inOwnRooms),
	joinRate("joins_per_key", func(c *node.Config) { c.Limits.JoinsPerKey = 1 }, inOwnRooms),
	statedLimit{page: "apps/recording.md", says: "16 outputs", max: 16, cause: "16", start: streamsOfARecording},
	statedLimit{
		page: "operations/sessions.md", says: "up to 200", max: 200, cause: "limit.*200",
		start: pageOf("GET /v1/sessions?limit=", `"identity":"p"`, func(m *limitMesh, i int) {
			joinSignal(m.t, m.here, fmt.Sprint("r", i), "p").leave()
		}),
	},
	statedLimit{
		page: "operations/configure.md", says: "44 KiB", max: 44 << 10, cause: "44 KiB|45056",
		config: func(c *node.Config) {
			doc, _ := firstShared()
			whole := *c
			whole.Mesh.Bootstrap = true // A reload checks the configuration, which gets its seeds only after this.
			whole = sharedText(whole, doc)
			c.Keys, c.Shared = whole.Keys, whole.Shared
		},
		start: func(m *limitMesh) limitTrial {
			time.Sleep(10 * time.Second) // until both nodes have compared their copy with Raft's
			return limitTrial{
				size: func(n int) error {
					doc, err := sharedconfig.Seal(sharedSecret, 2, fmt.Appendf(nil, "%-*s", n, "second"))
					if err != nil {
						return err
					}
					return m.call(m.here, testAdminToken, "POST /v1/config", string(doc.Sealed), nil)
				},
				works: func() {
					jwt, err := token.Mint("second", sharedSecret, signalClaims("r", "p"), time.Hour, time.Now())
					require.NoError(m.t, err)
					require.Equal(m.t, "success", m.there.mayJoin(m.t, jwt))
				},
			}
		},
	},
)

// An update that is refused for its size takes no permission either.
func TestRefusedUpdateChangesNothing(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startRightsMesh(t, "us-east")[0]
		jwt := mintFor(t, "r", token.Claims{Identity: "alice", Attributes: map[string]string{"a": filler(8 << 10)}})
		n.signalAs(t, jwt)
		n.knows(t, "r")
		_, err := n.roomClient().UpdateParticipant(t.Context(), &livekit.UpdateParticipantRequest{
			Room: "r", Identity: "alice", Permission: &livekit.ParticipantPermission{CanSubscribe: true},
			Attributes: map[string]string{"b": filler(60 << 10)},
		})
		require.ErrorContains(t, err, "attributes")
		require.True(t, n.signalAs(t, jwt).joined.GetParticipant().GetPermission().GetCanPublish())
	})
}
