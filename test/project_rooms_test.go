package test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func (a application) identitiesIn(t *testing.T, n *testNode, room string) (who []string) {
	t.Helper()
	list, err := a.roomService(n).ListParticipants(t.Context(), &livekit.ListParticipantsRequest{Room: room})
	require.NoError(t, err)
	for _, p := range list.GetParticipants() {
		who = append(who, p.GetIdentity())
	}
	return who
}

// The names are the longest that there are, since nodes tell each other both together.
func TestTwoProjectsHaveARoomOfOneName(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		var mu sync.Mutex
		var shop application
		heard := map[string][]string{}
		hooks := testbubble.Serve(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			e, err := verifiedEvent(r, map[string]string{"/default": testSecret, "/shop": shop.secret}[r.URL.Path])
			if assert.NoError(t, err) && e.GetEvent() == "participant_joined" {
				heard[r.URL.Path] = append(heard[r.URL.Path], e.GetRoom().GetName()[:1]+" "+e.GetParticipant().GetIdentity())
			}
		}))
		nodes := startProjectMesh(t, func(c *node.Config) { c.Webhooks = []node.Webhook{{URL: hooks.URL + "/default"}} }, "us-east", "eu-west")
		us, eu, room, other := nodes[0], nodes[1], strings.Repeat("r", mesh.MaxNameLength), strings.Repeat("o", mesh.MaxNameLength)
		mu.Lock()
		shop = us.newApplication(t, mesh.Project(strings.Repeat("s", mesh.MaxProjectLength)), fmt.Sprintf(`"settings":{"webhooks":[{"url":%q}]}`, hooks.URL+"/shop"))
		mu.Unlock()

		alice, bob := defaultApplication.join(t, us, room, "alice", personOptions{}), defaultApplication.join(t, eu, room, "bob", personOptions{silent: true})
		namesake, carol := shop.join(t, eu, room, "alice", personOptions{}), shop.join(t, us, room, "carol", personOptions{silent: true})
		bob.gets(t, alice)
		carol.gets(t, namesake)
		require.Equal(t, room, carol.Name())
		require.ElementsMatch(t, []string{"alice", "bob"}, defaultApplication.identitiesIn(t, eu, room))
		require.ElementsMatch(t, []string{"alice", "carol"}, shop.identitiesIn(t, eu, room))
		time.Sleep(2 * time.Second)
		mu.Lock()
		require.ElementsMatch(t, []string{"r alice", "r bob"}, heard["/default"])
		require.ElementsMatch(t, []string{"r alice", "r carol"}, heard["/shop"])
		mu.Unlock()

		dave := shop.join(t, us, other, "dave", personOptions{silent: true})
		_, err := shop.roomService(us).ForwardParticipant(t.Context(), &livekit.ForwardParticipantRequest{Room: room, Identity: "alice", DestinationRoom: other})
		require.NoError(t, err)
		dave.gets(t, namesake)

		_, err = shop.roomService(us).RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: room, Identity: "alice", RevokeTokenTs: time.Now().Unix() + 60})
		require.NoError(t, err)
		require.Contains(t, eu.mayJoin(t, shop.tokenFor(t, room, "alice")), "revoked")
		require.Equal(t, "success", eu.mayJoin(t, defaultApplication.tokenFor(t, room, "alice")))
		_, err = shop.roomService(eu).DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: room})
		require.NoError(t, err)
		time.Sleep(2 * time.Second)
		require.ElementsMatch(t, []string{"alice", "bob"}, defaultApplication.identitiesIn(t, us, room))
		bob.gets(t, alice)
	})
}

func TestKeyIsWithdrawnInTheMiddleOfACall(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		first := us.newApplication(t, "shop")
		second := applicationOf(t, "shop", us.asOperator(t, http.MethodPost, "/v1/projects/shop/keys", "{}"))
		alice, bob := first.join(t, us, "standup", "alice", personOptions{}), first.join(t, eu, "standup", "bob", personOptions{silent: true})
		carol := eu.signalAs(t, first.tokenFor(t, "standup", "carol"))

		us.asOperator(t, http.MethodDelete, "/v1/projects/shop/keys/"+first.key, "")
		require.Contains(t, eu.mayJoin(t, carol.next), "invalid API key")
		carol.awaitToken(t)
		next, err := token.Verify(token.Keys{second.key: second.secret}, carol.next, time.Now())
		require.NoError(t, err, "the token for her next connection is of her project's other key")
		require.Equal(t, mesh.Project("shop").Room("standup"), next.Room())

		us.asOperator(t, http.MethodDelete, "/v1/projects/shop/keys/"+second.key, "")
		time.Sleep(15 * time.Second)
		bob.gets(t, alice)
		require.NotContains(t, eu.log.String(), "token not refreshed")
	})
}

func TestSuspendedProjectIsPutOutOfItsRooms(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		shop := us.newApplication(t, "shop")
		alice, bob := defaultApplication.join(t, us, "standup", "alice", personOptions{}), defaultApplication.join(t, eu, "standup", "bob", personOptions{silent: true})
		carol := eu.signalAs(t, shop.tokenFor(t, "standup", "carol"))

		us.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"state":"suspended"}`)
		require.Equal(t, livekit.DisconnectReason_ROOM_DELETED, carol.awaitLeave(t))
		eu.keepsOut(t, carol.next, "project shop is suspended")
		eu.answers(t, http.StatusForbidden, shop.sign(t, token.Claims{Identity: "carol"}), "GET /v1/calls", "")
		_, err := shop.roomService(eu).ListRooms(t.Context(), &livekit.ListRoomsRequest{})
		require.ErrorContains(t, err, "permission_denied: project shop is suspended")
		bob.gets(t, alice)

		us.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"state":"active"}`)
		_, err = shop.roomService(eu).CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "empty", EmptyTimeout: 3600})
		require.NoError(t, err)
		carol = eu.signalAs(t, carol.next)

		us.asOperator(t, http.MethodDelete, "/v1/projects/shop", "")
		require.Equal(t, livekit.DisconnectReason_ROOM_DELETED, carol.awaitLeave(t))
		require.Eventually(t, func() bool {
			return !strings.Contains(eu.asOperator(t, http.MethodGet, "/v1/projects", ""), "shop")
		}, 5*time.Minute, time.Second)
		require.Len(t, us.ownership.Entries(), 1, "only the room of the default project is left")
		bob.gets(t, alice)
	})
}

func TestProjectKeepsItsRoomsInItsRegions(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west")
		us := nodes[0]
		shop := us.newApplication(t, "shop")
		regionOf := func(a application, room string, who mesh.Identity) string {
			return us.signalAs(t, a.tokenFor(t, room, who)).joined.GetServerInfo().GetRegion()
		}
		require.Equal(t, "us-east", regionOf(shop, "earlier", "alice"))
		us.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"settings":{"regions":["eu-west"]}}`)

		require.Equal(t, "us-east", regionOf(shop, "earlier", "bob"), "an open room stays where it is")
		require.Equal(t, "eu-west", regionOf(shop, "joined", "alice"))
		require.Equal(t, "us-east", regionOf(defaultApplication, "joined", "alice"))
		_, err := shop.roomService(us).CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "created"})
		require.NoError(t, err)
		_, err = shop.roomService(us).MoveParticipant(t.Context(), &livekit.MoveParticipantRequest{Room: "earlier", Identity: "bob", DestinationRoom: "moved"})
		require.NoError(t, err)
		for _, room := range []string{"joined", "created", "moved"} {
			us.knows(t, shop.id.Room(room))
			pin, _ := us.directory.Pin(shop.id.Room(room))
			require.Equal(t, mesh.Pin("eu-west"), pin, room)
		}
		_, edges := us.ask(t, shop.tokenFor(t, "new", "alice"), http.MethodPost, "/v1/edge", "")
		require.Contains(t, edges, "eu-west")
		require.NotContains(t, edges, "us-east")
		_, err = shop.roomService(us).CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "wider", Tags: pinTags("us-east")})
		require.ErrorContains(t, err, "its project keeps rooms in eu-west")
	})
}

func TestOnlyTheOperatorGetsTheMetricsOfProjects(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startProjectMesh(t, func(c *node.Config) { c.HTTP.OpenStatus = false }, "us-east")[0]
		shop := n.newApplication(t, "shop", `"limits":{"rooms":3}`)
		shop.join(t, n, "standup", "alice", personOptions{silent: true})
		n.answers(t, http.StatusOK, shop.sign(t, token.Claims{Identity: "alice"}), "GET /v1/calls", "")
		time.Sleep(5 * time.Second)
		require.Contains(t, n.asOperator(t, http.MethodGet, "/metrics", ""), `project="shop"`)
		_, public := n.ask(t, shop.adminToken, http.MethodGet, "/metrics", "")
		require.Contains(t, public, "meridian_")
		require.NotContains(t, public, "shop")
	})
}
