package test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/report"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// usesNow asks a node what a project has in the whole mesh.
func (a application) usesNow(t *testing.T, n *testNode) api.ProjectNow {
	t.Helper()
	var answer struct{ Now api.ProjectNow }
	require.NoError(t, json.Unmarshal([]byte(n.asOperator(t, http.MethodGet, "/v1/projects/"+a.id.String(), "")), &answer))
	return answer.Now
}

// newEncoder returns a client of WHIP with a camera.
func (a application) newEncoder(t *testing.T, room string, who mesh.Identity) *httpPeer {
	t.Helper()
	p := newHTTPPeer(t, room, string(who))
	p.jwt = a.tokenFor(t, room, who)
	p.send(t, webrtc.MimeTypeVP8, vp8Frame, time.Second)
	return p
}

// bareClient has signalling, and no media.
type bareClient struct {
	*websocket.Conn
	welcome *livekit.JoinResponse
}

func (n *testNode) joinBare(t *testing.T, jwt string) bareClient {
	t.Helper()
	ws, _, err := websocket.Dial(t.Context(), n.url+"/rtc?protocol=16&access_token="+jwt, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = ws.CloseNow() })
	c := bareClient{Conn: ws}
	c.welcome = c.next(t).GetJoin()
	return c
}

func (c bareClient) next(t *testing.T) *livekit.SignalResponse {
	t.Helper()
	_, raw, err := c.Read(t.Context())
	require.NoError(t, err)
	m := new(livekit.SignalResponse)
	require.NoError(t, proto.Unmarshal(raw, m))
	return m
}

func (c bareClient) say(t *testing.T, m *livekit.SignalRequest) {
	t.Helper()
	raw, err := proto.Marshal(m)
	require.NoError(t, err)
	require.NoError(t, c.Write(t.Context(), websocket.MessageBinary, raw))
}

func (c bareClient) leave(t *testing.T) {
	t.Helper()
	c.say(t, &livekit.SignalRequest{Message: &livekit.SignalRequest_Leave{Leave: &livekit.LeaveRequest{}}})
	_ = c.Close(websocket.StatusNormalClosure, "")
}

func TestProjectLimitOfParticipants(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west", "ap-south")
		us, eu, ap := nodes[0], nodes[1], nodes[2]
		shop, other := us.newApplication(t, "shop", `"limits":{"participants":2}`), us.newApplication(t, "other")
		const refusal = "project shop has reached its limit of participants, 2 at once (limits.participants)"

		step(t, "of many joins at once, two get in", func(t *testing.T) {
			var joins sync.WaitGroup
			var refused atomic.Int32
			admitted := make(chan *websocket.Conn, 12)
			for i := range cap(admitted) {
				url := nodes[i%3].url + "/rtc?protocol=15&access_token=" + shop.tokenFor(t, fmt.Sprint("room ", i%4), mesh.Identity(fmt.Sprint(i)))
				joins.Go(func() {
					if ws, res, err := websocket.Dial(t.Context(), url, nil); err == nil {
						admitted <- ws
					} else if res != nil && res.StatusCode == http.StatusTooManyRequests {
						refused.Add(1)
					}
				})
			}
			joins.Wait()
			require.EqualValues(t, 10, refused.Load())
			for range 2 {
				bareClient{Conn: <-admitted}.leave(t)
			}
			time.Sleep(time.Second)
		})
		us.joinBare(t, shop.tokenFor(t, "standup", "alice"))
		bob := eu.joinBare(t, shop.tokenFor(t, "retro", "bob"))
		step(t, "every way in is closed, but not for another project", func(t *testing.T) {
			require.Contains(t, ap.mayJoin(t, shop.tokenFor(t, "standup", "carol")), refusal)
			require.Error(t, ap.connect(t, shop.tokenFor(t, "standup", "carol")))
			status, body := shop.newEncoder(t, "standup", "encoder").offer(t, ap, "/whip/v1")
			require.Equal(t, http.StatusTooManyRequests, status)
			require.Contains(t, body, refusal)
			for _, name := range []mesh.Identity{"alice", "bob", "carol"} {
				ap.joinBare(t, other.tokenFor(t, "standup", name))
			}
			require.Equal(t, 2, shop.usesNow(t, ap).Participants)
			now := other.usesNow(t, us)
			require.Equal(t, api.ProjectNow{Participants: 3, Rooms: 1, Mbit: now.Mbit}, now)
		})
		var alice, carol bareClient
		step(t, "a place is free when somebody has left", func(t *testing.T) {
			bob.leave(t)
			time.Sleep(time.Second)
			carol = ap.joinBare(t, shop.tokenFor(t, "standup", "carol"))
		})
		step(t, "a lowered limit lets people join again and move", func(t *testing.T) {
			us.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"limits":{"participants":1}}`)
			alice = eu.joinBare(t, shop.tokenFor(t, "standup", "alice"))
			time.Sleep(time.Second)
			_, err := shop.roomService(us).MoveParticipant(t.Context(), &livekit.MoveParticipantRequest{Room: "standup", Identity: "carol", DestinationRoom: "breakout"})
			require.NoError(t, err)
			var moved *livekit.RoomMovedResponse
			for moved == nil {
				moved = carol.next(t).GetRoomMoved()
			}
			require.Equal(t, "breakout", eu.joinBare(t, moved.Token).welcome.GetRoom().GetName())
			require.Equal(t, 2, shop.usesNow(t, us).Participants)
		})
		step(t, "and resume on another node", func(t *testing.T) {
			resume := "&sdk=android&reconnect=1&sid=" + alice.welcome.GetParticipant().GetSid()
			ws, _, err := websocket.Dial(t.Context(), ap.url+"/rtc?protocol=16&access_token="+shop.tokenFor(t, "standup", "alice")+resume, nil)
			require.NoError(t, err)
			defer ws.CloseNow()
			require.NotNil(t, bareClient{Conn: ws}.next(t).GetReconnect())
		})
	})
}

func TestProjectLimitsOfRoomsAndRecordings(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		shop, other := us.newApplication(t, "shop", `"limits":{"rooms":2,"recordings":1}`), us.newApplication(t, "other")
		const refusal = "project shop has reached its limit of rooms, 2 open at once (limits.rooms)"
		create := func(a application, n *testNode, room string) error {
			_, err := a.roomService(n).CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: room})
			return err
		}
		require.NoError(t, create(shop, us, "created"))
		shop.join(t, eu, "joined", "alice", personOptions{})

		step(t, "no way opens a third room", func(t *testing.T) {
			err := create(shop, eu, "third")
			require.ErrorContains(t, err, "resource_exhausted")
			require.ErrorContains(t, err, refusal)
			require.Contains(t, us.mayJoin(t, shop.tokenFor(t, "third", "bob")), refusal)
			require.Error(t, us.connect(t, shop.tokenFor(t, "third", "bob")))
			_, err = lksdk.NewAgentDispatchServiceClient(us.http(), shop.key, shop.secret).
				CreateDispatch(t.Context(), &livekit.CreateAgentDispatchRequest{Room: "third", AgentName: "notes"})
			require.ErrorContains(t, err, refusal)
			_, err = shop.roomService(us).MoveParticipant(t.Context(), &livekit.MoveParticipantRequest{Room: "joined", Identity: "alice", DestinationRoom: "third"})
			require.ErrorContains(t, err, refusal)
			_, err = shop.roomService(us).ForwardParticipant(t.Context(), &livekit.ForwardParticipantRequest{Room: "joined", Identity: "alice", DestinationRoom: "third"})
			require.ErrorContains(t, err, refusal)
		})
		step(t, "open rooms and another project are served", func(t *testing.T) {
			require.NoError(t, create(shop, us, "joined"))
			eu.joinBare(t, shop.tokenFor(t, "created", "bob"))
			for _, room := range []string{"created", "joined", "third"} {
				require.NoError(t, create(other, eu, room))
			}
		})
		step(t, "one recording runs at a time", func(t *testing.T) {
			record := func(n *testNode, file string) (*livekit.EgressInfo, error) {
				return lksdk.NewEgressClient(n.http(), shop.key, shop.secret).StartRoomCompositeEgress(t.Context(), &livekit.RoomCompositeEgressRequest{
					RoomName: "joined", FileOutputs: []*livekit.EncodedFileOutput{{Filepath: file}},
				})
			}
			first, err := record(us, "first.mp4")
			require.NoError(t, err)
			time.Sleep(5 * time.Second)
			_, err = record(eu, "second.mp4")
			require.ErrorContains(t, err, "resource_exhausted")
			require.ErrorContains(t, err, "limit of recordings, 1 at once")
			require.Equal(t, 1, shop.usesNow(t, us).Recordings)
			_, err = lksdk.NewEgressClient(us.http(), shop.key, shop.secret).StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: first.EgressId})
			require.NoError(t, err)
			time.Sleep(2 * time.Second)
			_, err = record(eu, "second.mp4")
			require.NoError(t, err)
		})
		step(t, "a room's end frees its place", func(t *testing.T) {
			_, err := shop.roomService(us).DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: "created"})
			require.NoError(t, err)
			time.Sleep(time.Second)
			require.NoError(t, create(shop, eu, "third"))
		})
	})
}

func TestProjectLimitOfRequests(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west")
		shop, other := nodes[0].newApplication(t, "shop", `"limits":{"requests":5}`), nodes[0].newApplication(t, "other")
		served, began := 0, time.Now()
		for i := 0; time.Since(began) < 10*time.Second; i++ {
			if _, err := shop.roomService(nodes[i%2]).ListRooms(t.Context(), &livekit.ListRoomsRequest{}); err == nil {
				served++
			} else {
				require.ErrorContains(t, err, "project shop has reached its limit of requests, 5 a second")
			}
			_, err := other.roomService(nodes[i%2]).ListRooms(t.Context(), &livekit.ListRoomsRequest{})
			require.NoError(t, err)
			time.Sleep(40 * time.Millisecond)
		}
		require.InDelta(t, 5*(10+2), served, 12)
		metrics := nodes[1].asOperator(t, http.MethodGet, "/metrics", "")
		require.Contains(t, metrics, `meridian_project_limit{limit="requests",project="shop"} 5`)
		require.Positive(t, sumMetric(t, metrics, "meridian_project_refusals_total"))
	})
}

func TestProjectCodecs(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startProjectMesh(t, nil, "us-east")[0]
		shop, other := n.newApplication(t, "shop", `"settings":{"codecs":["video/h264"]}`), n.newApplication(t, "other")
		offered := func(a application) (mimes []string) {
			for _, c := range n.joinBare(t, a.tokenFor(t, "stage", "alice")).welcome.GetEnabledPublishCodecs() {
				mimes = append(mimes, c.Mime)
			}
			return mimes
		}
		require.Equal(t, []string{webrtc.MimeTypeH264}, offered(shop))
		require.Contains(t, offered(other), webrtc.MimeTypeVP8)

		bob := n.joinBare(t, shop.tokenFor(t, "stage", "bob"))
		bob.say(t, &livekit.SignalRequest{Message: &livekit.SignalRequest_AddTrack{AddTrack: &livekit.AddTrackRequest{Cid: "mic", Type: livekit.TrackType_AUDIO}}})
		var refusal *livekit.RequestResponse
		for refusal == nil {
			m := bob.next(t)
			require.Nil(t, m.GetTrackPublished())
			refusal = m.GetRequestResponse()
		}
		require.Contains(t, refusal.Message, "the project's codecs")

		for _, a := range []application{shop, other} {
			status, answer := a.newEncoder(t, "stage", "camera").offer(t, n, "/whip/v1")
			require.Equal(t, http.StatusCreated, status, answer)
			require.Equal(t, a == shop, strings.Contains(answer, "H264"))
			require.Equal(t, a == other, strings.Contains(answer, "VP8"))
		}
		sound := newHTTPPeer(t, "stage", "sound")
		sound.jwt = shop.tokenFor(t, "stage", "sound")
		sound.send(t, webrtc.MimeTypeOpus, opusFrame, time.Second)
		status, answer := sound.offer(t, n, "/whip/v1")
		require.Equal(t, http.StatusUnprocessableEntity, status)
		require.Contains(t, answer, "none of the codecs that project shop allows: video/h264")
	})
}

// A camera and a microphone have about 140 kbit/s. The limit has room for it and one viewer, but not for two.
func TestProjectLimitOfBitRate(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		shop, other := us.newApplication(t, "shop", `"limits":{"mbit":0.39}`), us.newApplication(t, "other")
		silent := personOptions{silent: true}
		alice := shop.join(t, us, "stage", "alice", personOptions{})
		bob, carol := shop.join(t, us, "stage", "bob", silent), shop.join(t, eu, "stage", "carol", silent)
		other.join(t, us, "stage", "alice", personOptions{})
		dave := other.join(t, eu, "stage", "dave", silent)
		time.Sleep(12 * time.Second)

		counters := []*atomic.Int64{bob.counter("alice", "video"), carol.counter("alice", "video"), bob.counter("alice", "audio"), dave.counter("alice", "video")}
		for _, c := range counters {
			require.Positive(t, c.Swap(0))
		}
		time.Sleep(20 * time.Second)
		require.Zero(t, counters[0].Load()+counters[1].Load(), "video stays paused")
		require.Greater(t, counters[2].Load(), int64(900), "audio goes on")
		require.Greater(t, counters[3].Load(), int64(360), "another project keeps its video")
		require.Less(t, shop.usesNow(t, eu).Mbit, 0.39)

		bob.Disconnect()
		carol.gets(t, alice)
		counters[1].Store(0)
		time.Sleep(10 * time.Second)
		require.Greater(t, counters[1].Load(), int64(180), "video stays")

		var timeline report.Detail
		require.NoError(t, json.Unmarshal([]byte(us.asOperator(t, http.MethodGet, "/v1/sessions/"+carol.LocalParticipant.SID()+"?project=shop", "")), &timeline))
		require.True(t, slices.ContainsFunc(timeline.Session.Events, func(e session.Event) bool { return e.Kind == session.Paused && e.Detail == session.ProjectLimit }))
		require.NotEmpty(t, timeline.Verdicts)
		for _, v := range timeline.Verdicts {
			require.EqualValues(t, "limit", v.Cause, "nobody's connection is blamed for the limit")
		}
	})
}
