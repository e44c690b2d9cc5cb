package test

import (
	"io"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

func mintFor(t *testing.T, room string, c token.Claims) string {
	t.Helper()
	c.Grant.RoomJoin, c.Grant.Room = true, room
	jwt, err := token.Mint(testKey, testSecret, c, time.Hour, time.Now())
	require.NoError(t, err)
	return jwt
}

// mayJoin sends the request by which refused clients get the reason.
func (n *testNode) mayJoin(t *testing.T, jwt string) string {
	t.Helper()
	res, err := http.Get(n.http() + "/rtc/validate?protocol=16&access_token=" + url.QueryEscape(jwt))
	require.NoError(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return string(text)
}

func (n *testNode) connect(t *testing.T, jwt string) error {
	t.Helper()
	room, err := connectSDK(t, n.url, jwt, lksdk.NewRoomCallback())
	if err == nil {
		t.Cleanup(room.Disconnect)
	}
	return err
}

// knows waits until a node has the room's ownership entry.
func (n *testNode) knows(t *testing.T, room mesh.RoomName) {
	t.Helper()
	require.Eventually(t, func() bool { _, ok := n.ownership.Lookup(room); return ok }, patience(t), 10*time.Millisecond)
}

// With one seat in the whole mesh the second guest is refused on any node. A recorder needs no seat.
func TestLimitAppliesToWholeMesh(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		api := lksdk.NewRoomServiceClient(nodes[0].http(), testKey, testSecret)
		_, err := api.CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "one", MaxParticipants: 1, Metadata: "hello", DepartureTimeout: 1})
		require.NoError(t, err)
		nodes[1].knows(t, "one")
		recorder := token.Claims{Identity: "recorder", Kind: "egress", Grant: token.Grant{Hidden: true, Recorder: true}}
		require.NoError(t, nodes[1].connect(t, mintFor(t, "one", recorder)))
		alice := join(t, nodes[0], "one", "alice", personOptions{silent: true})
		bob := mintFor(t, "one", token.Claims{Identity: "bob"})
		for _, n := range nodes {
			require.Eventually(t, func() bool { return n.mayJoin(t, bob) == "the room is full" }, patience(t), 10*time.Millisecond)
			require.Error(t, n.connect(t, bob))
			require.Eventually(t, func() bool {
				people, err := api.ListParticipants(t.Context(), &livekit.ListParticipantsRequest{Room: "one"})
				return err == nil && len(people.Participants) == 2
			}, patience(t), 10*time.Millisecond)
		}
		for _, n := range nodes {
			client := lksdk.NewRoomServiceClient(n.http(), testKey, testSecret)
			list, err := client.ListRooms(t.Context(), &livekit.ListRoomsRequest{})
			require.NoError(t, err)
			require.Len(t, list.Rooms, 1)
			r := list.Rooms[0]
			require.Equal(t, []any{"hello", uint32(1), uint32(1)}, []any{r.Metadata, r.MaxParticipants, r.NumParticipants}, "at %s", n.cfg.ID)
		}
		again := join(t, nodes[1], "one", "alice", personOptions{silent: true}) // the same identity keeps its seat
		select {
		case <-alice.left:
		case <-time.After(10 * time.Second):
			t.Fatal("alice is in twice")
		}
		again.Disconnect()
		require.Eventually(t, func() bool { return len(nodes[0].ownership.Entries()) == 0 }, patience(t), 20*time.Millisecond,
			"the recorder keeps the room open")
	})
}

// The settings in a token apply when its bearer opens the room. Unsupported ones are refused by name.
func TestTokenConfiguresNewRoom(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		with := func(who mesh.Identity, config string) string {
			return mintFor(t, "configured", token.Claims{Identity: who, RoomConfig: []byte(config)})
		}
		for config, want := range map[string]string{
			`{"egress":{"tracks":{"gcp":{"bucket":"b"}}}}`: "egress.tracks.gcp: ",
			`{"name":"preset"}`:                            "name: this server has no named configurations",
			`{"maxParticipants":"many"}`:                   "cannot be decoded",
		} {
			require.Contains(t, nodes[0].mayJoin(t, with("alice", config)), want)
			require.Error(t, nodes[0].connect(t, with("alice", config)))
		}
		config := `{"maxParticipants":1,"metadata":"hello","departureTimeout":5,"emptyTimeout":60,"name":"configured","minPlayoutDelay":100,"maxPlayoutDelay":200,"syncStreams":true}`
		require.NoError(t, nodes[0].connect(t, with("alice", config)))
		nodes[1].knows(t, "configured")
		require.Eventually(t, func() bool { return nodes[1].mayJoin(t, with("bob", `{"maxParticipants":9}`)) == "the room is full" },
			patience(t), 10*time.Millisecond, "the room is open already")
		list, err := lksdk.NewRoomServiceClient(nodes[1].http(), testKey, testSecret).ListRooms(t.Context(), &livekit.ListRoomsRequest{Names: []string{"configured"}})
		require.NoError(t, err)
		r := list.Rooms[0]
		require.Equal(t, []any{"hello", uint32(1), uint32(5), uint32(60)}, []any{r.Metadata, r.MaxParticipants, r.DepartureTimeout, r.EmptyTimeout})
		meta := nodes[1].directory.Figures(t.Context(), []mesh.RoomName{"configured"})[0].Room
		require.Equal(t, []any{100 * time.Millisecond, 200 * time.Millisecond, true}, []any{meta.MinPlayoutDelay, meta.MaxPlayoutDelay, meta.SyncStreams})
	})
}

// The settings of an empty room survive a restart, because they are in the ownership table on disk.
func TestRoomSettingsSurviveRestart(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east")
		create := &livekit.CreateRoomRequest{Name: "kept", MaxParticipants: 3, Metadata: "for three", EmptyTimeout: 600, DepartureTimeout: 60}
		before, err := lksdk.NewRoomServiceClient(nodes[0].http(), testKey, testSecret).CreateRoom(t.Context(), create)
		require.NoError(t, err)
		nodes[0].stop()
		again := runNode(t, nodes[0].cfg)
		client := lksdk.NewRoomServiceClient(again.http(), testKey, testSecret)
		require.Eventually(t, func() bool {
			list, err := client.ListRooms(t.Context(), &livekit.ListRoomsRequest{Names: []string{"kept"}})
			return err == nil && len(list.Rooms) == 1 && proto.Equal(before, list.Rooms[0])
		}, patience(t), 20*time.Millisecond)
	})
}
