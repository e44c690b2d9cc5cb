package test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble/pionnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const noSuchRoom = "requested room does not exist"

// offer sends an offer to a path of a node, and returns the status and the body of the response.
func (p *httpPeer) offer(t *testing.T, n *testNode, path string) (int, string) {
	t.Helper()
	offer, err := p.CreateOffer(nil)
	require.NoError(t, err)
	if p.rewrite != nil {
		offer.SDP = p.rewrite.Replace(offer.SDP)
	}
	res, body := p.request(t, http.MethodPost, n.http()+path, "application/sdp", offer.SDP)
	return res.StatusCode, body
}

func TestRoomsAreNotCreatedAutomatically(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) { c.Rooms.NoAutoCreate = true }, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		api := lksdk.NewRoomServiceClient(us.http(), testKey, testSecret)
		guest := func(room string) string { return mintFor(t, room, token.Claims{Identity: "guest"}) }

		step(t, "no way in opens a room", func(t *testing.T) {
			for _, room := range []string{"unmade", "call-unmade"} {
				require.Contains(t, eu.mayJoin(t, guest(room)), noSuchRoom)
				require.Error(t, eu.connect(t, guest(room)))
				named := token.Claims{Identity: "guest", Attributes: map[string]string{"meridian.user": "guest"}}
				require.Contains(t, eu.mayJoin(t, mintFor(t, room, named)), noSuchRoom)
			}
			encoder, viewer := newHTTPPeer(t, "unmade", "encoder"), newHTTPPeer(t, "unmade", "viewer")
			encoder.send(t, webrtc.MimeTypeVP8, vp8Frame, time.Second)
			_, err := viewer.AddTransceiverFromKind(webrtc.RTPCodecTypeVideo, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
			require.NoError(t, err)
			for path, p := range map[string]*httpPeer{"/whip/v1": encoder, "/whep/v1": viewer} {
				status, body := p.offer(t, eu, path)
				require.Equal(t, http.StatusNotFound, status, path)
				require.Contains(t, body, noSuchRoom)
			}
			_, err = lksdk.NewAgentDispatchServiceClient(us.http(), testKey, testSecret).
				CreateDispatch(t.Context(), &livekit.CreateAgentDispatchRequest{Room: "unmade", AgentName: "notes"})
			require.ErrorContains(t, err, "not_found")
			list, err := api.ListRooms(t.Context(), &livekit.ListRoomsRequest{})
			require.NoError(t, err)
			require.Empty(t, list.Rooms)
		})
		step(t, "a room is open on every node from its creation to its end", func(t *testing.T) {
			_, err := api.CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "made"})
			require.NoError(t, err)
			require.Equal(t, "success", eu.mayJoin(t, guest("made")))
			require.NoError(t, eu.connect(t, guest("made")))
			encoder := newHTTPPeer(t, "made", "encoder")
			encoder.send(t, webrtc.MimeTypeVP8, vp8Frame, time.Second)
			encoder.open(t, eu, "/whip/v1")
			_, err = api.DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: "made"})
			require.NoError(t, err)
			require.Contains(t, us.mayJoin(t, guest("made")), noSuchRoom)
			require.Eventually(t, func() bool { return strings.Contains(eu.mayJoin(t, guest("made")), noSuchRoom) }, time.Second, time.Millisecond)
			require.ErrorContains(t, eu.connect(t, guest("made")), "not found")
		})
		step(t, "the grant roomCreate opens one", func(t *testing.T) {
			require.NoError(t, us.connect(t, mintFor(t, "hosted", token.Claims{Identity: "host", Grant: token.Grant{RoomCreate: true}})))
			require.NoError(t, eu.connect(t, guest("hosted")))
		})
		step(t, "a call opens its own", func(t *testing.T) {
			require.Eventually(t, func() bool { return eu.asUser(t, "bob", "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)
			inbox, _, err := websocket.Dial(t.Context(), eu.url+"/v1/inbox?device=phone&access_token="+userToken(t, "bob"), nil)
			require.NoError(t, err)
			defer func() { _ = inbox.CloseNow() }()
			c := us.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
			alice := joinWith(t, us, c.Token, "alice", personOptions{})
			accepted := eu.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/accept", `{"device":"phone"}`)
			joinWith(t, eu, accepted.Token, "bob", personOptions{silent: true}).gets(t, alice)
		})
	})
}

// A join may be at any point of its way when its room is deleted.
func TestJoinDoesNotReopenItsRoom(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) { c.Rooms.NoAutoCreate = true }, "us-east", "eu-west")
		api := lksdk.NewRoomServiceClient(nodes[0].http(), testKey, testSecret)
		var reopened []string
		for i, n := range nodes {
			for lead := -4 * pionnet.Link.Delay; lead <= 8*pionnet.Link.Delay; lead += pionnet.Link.Delay / 2 {
				room := fmt.Sprint("node ", i, ", ", lead)
				_, err := api.CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: room})
				require.NoError(t, err)
				n.knows(t, mesh.RoomName(room))
				var deletion sync.WaitGroup
				deletion.Go(func() {
					time.Sleep(lead)
					_, err := api.DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: room})
					assert.NoError(t, err)
				})
				time.Sleep(-lead)
				ws, _, err := websocket.Dial(t.Context(), n.url+"/rtc?protocol=15&access_token="+mintFor(t, room, token.Claims{Identity: "guest"}), nil)
				deletion.Wait()
				time.Sleep(2 * time.Second)
				if _, open := n.ownership.Lookup(mesh.RoomName(room)); open || n.rooms.Find(mesh.RoomName(room)) != nil {
					reopened = append(reopened, room)
				}
				if err == nil {
					_ = ws.CloseNow()
				}
			}
		}
		require.Empty(t, reopened)
	})
}

// The node's defaults apply to a room however it is opened, and to encoders as to SDKs.
func TestDefaultsOfRooms(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) {
			c.Rooms.MaxParticipants, c.Rooms.EmptyTimeout, c.Rooms.DepartureTimeout = 1, 7*time.Second, 3*time.Second
			c.Rooms.MinPlayoutDelay, c.Rooms.MaxPlayoutDelay, c.Rooms.SyncStreams = 100*time.Millisecond, 2*time.Second, true
		}, "us-east")
		n := nodes[0]
		api := lksdk.NewRoomServiceClient(n.http(), testKey, testSecret)
		began := time.Now()
		_, err := api.CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "empty"})
		require.NoError(t, err)
		first, second := newHTTPPeer(t, "stage", "first"), newHTTPPeer(t, "stage", "second")
		first.send(t, webrtc.MimeTypeVP8, vp8Frame, time.Second)
		second.send(t, webrtc.MimeTypeVP8, vp8Frame, time.Second)
		first.open(t, n, "/whip/v1")
		status, body := second.offer(t, n, "/whip/v1")
		require.Equal(t, http.StatusForbidden, status)
		require.Contains(t, body, "the room is full")
		require.Len(t, n.directory.Rooms(), 2)
		for _, r := range n.directory.Rooms() {
			require.Equal(t, []any{uint32(1), 100 * time.Millisecond, 2 * time.Second, true},
				[]any{r.Room.MaxParticipants, r.Room.MinPlayoutDelay, r.Room.MaxPlayoutDelay, r.Room.SyncStreams}, r.Room.Name)
		}
		closed := func(room string) func() bool {
			return func() bool {
				list, err := api.ListRooms(t.Context(), &livekit.ListRoomsRequest{Names: []string{room}})
				return err == nil && len(list.Rooms) == 0
			}
		}
		require.Eventually(t, closed("empty"), patience(t), 100*time.Millisecond)
		require.InDelta(t, 7.5, time.Since(began).Seconds(), 1)
		first.request(t, http.MethodDelete, n.http()+first.session, "", "")
		began = time.Now()
		require.Eventually(t, closed("stage"), patience(t), 100*time.Millisecond)
		require.InDelta(t, 3.5, time.Since(began).Seconds(), 1)
	})
}

func TestEnabledCodecs(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMeshWith(t, func(c *node.Config) { c.Media.Codecs = []string{"video/h264"} }, "us-east")[0]

		step(t, "an SDK is told which codec to send", func(t *testing.T) {
			c := joinForData(t, n, "announced", "alice")
			for _, a := range []*livekit.AddTrackRequest{
				{Cid: "cam", Type: livekit.TrackType_VIDEO, SimulcastCodecs: []*livekit.SimulcastCodec{{Codec: "vp9", Cid: "cam"}, {Codec: "vp8"}}},
				{Cid: "mic", Type: livekit.TrackType_AUDIO},
			} {
				c.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_AddTrack{AddTrack: a}})
			}
			c.eventually("the list of codecs", func() bool { return len(c.codecs) == 1 && c.codecs[0].Mime == webrtc.MimeTypeH264 })
			require.Equal(t, webrtc.MimeTypeH264, answered(c, "camera", (*livekit.SignalResponse).GetTrackPublished).Track.MimeType)
			require.Contains(t, answered(c, "microphone", (*livekit.SignalResponse).GetRequestResponse).Message, "rooms.enabled_codecs")
		})
		step(t, "an encoder gets the enabled codec of its offer, or a refusal", func(t *testing.T) {
			both := newHTTPPeer(t, "stage", "both")
			both.send(t, webrtc.MimeTypeVP8, vp8Frame, time.Second)
			status, answer := both.offer(t, n, "/whip/v1")
			require.Equal(t, http.StatusCreated, status, answer)
			require.Contains(t, answer, "H264/90000")
			require.NotContains(t, answer, "VP8")

			sound := newHTTPPeer(t, "stage", "sound")
			sound.send(t, webrtc.MimeTypeOpus, opusFrame, time.Second)
			status, answer = sound.offer(t, n, "/whip/v1")
			require.Equal(t, http.StatusUnprocessableEntity, status)
			require.Contains(t, answer, "rooms.enabled_codecs")
		})
		step(t, "the enabled codec is forwarded", func(t *testing.T) {
			alice := newHTTPPeer(t, "show", "alice")
			alice.send(t, webrtc.MimeTypeH264, h264Frame, 40*time.Millisecond)
			alice.open(t, n, "/whip/v1")
			getsCodec(t, join(t, n, "show", "bob", personOptions{silent: true}), webrtc.MimeTypeH264)
		})
	})
}
