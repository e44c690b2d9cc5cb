package test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// Each function of this file uses n of something in a room of its own, on a mesh of two nodes. It returns the
// refusal, or checks that what was accepted works, also on another node.

type limitTry = func(t *testing.T, nodes []*testNode, n int) error

func filler(n int) string { return strings.Repeat("x", n) }

// tried returns the entry of a limit that try checks. It has checked all by the time it returns.
func tried(page, says string, limit int, cause string, try limitTry) statedLimit {
	return statedLimit{page: page, says: says, max: limit, cause: cause, start: func(m *limitMesh) limitTrial {
		size := func(n int) error { return try(m.t, []*testNode{m.here, m.there}, n) }
		return limitTrial{size: size, works: func() {}}
	}}
}

const (
	errorsPage  = "reference/errors.md"
	grantsPage  = "reference/grants.md"
	clientsPage = "apps/clients.md"
)

var _ = stateLimits(
	tried(grantsPage, "`roomAdmin` hold, with at most 256 bytes", 256, "room name.*256",
		tryClaim(func(c *token.Claims, s string) { c.Grant.Room = s })),
	tried(grantsPage, "The identity of the participant, with at most 256 bytes", 256, "identity.*256",
		tryClaim(func(c *token.Claims, s string) { c.Identity = mesh.Identity(s) })),
	tried(grantsPage, "The name that other participants see, with at most 256 bytes", 256, "name is too long",
		tryClaim(func(c *token.Claims, s string) { c.Name = s })),
	tried(grantsPage, "A token has at most 64 KiB", 64<<10, "token.*65536", tryToken),
	tried(errorsPage, "The token has more than 64 KiB", 64<<10, "token.*65536", farPast(64<<10, tryFirstToken)),
	tried(errorsPage, "Keep the name to 256 bytes", 256, "(?s)name.*name.*256", byBothWays(tryName)),
	tried(errorsPage, "the metadata to 512 KiB", 512<<10, "(?s)metadata.*metadata.*524288", byBothWays(tryMetadata)),
	tried(errorsPage, "the metadata to 512 KiB", 512<<10, "metadata", tryRoomOfMetadata),
	tried(errorsPage, "the metadata to 512 KiB", 512<<10, "metadata", tryChangesOfMetadata),
	tried(errorsPage, "the metadata to 512 KiB", 512<<10, "metadata.*524288", tryRoomMetadata),
	tried(errorsPage, "the attributes to 64 KiB", 64<<10, "(?s)attributes.*65536", byBothWays(tryAttributes(1))),
	tried(errorsPage, "the attributes to 64 KiB", 64<<10, "(?s)attributes.*65536", byBothWays(tryAttributes(2))),
	tried(errorsPage, "has more than 2 MiB", 2<<20, "2097152|2 MiB", tryRequestBody),
	tried(errorsPage, "keep it under 64 KiB", 64<<10, "too large.*64 KiB", tryEdgeRequest),
	tried(errorsPage, "`PerformRpc` has more than 15 KiB", 15<<10, "payload.*15360", tryRPC),
	tried(errorsPage, "1009 | A message has more than 1 MiB", 1<<20, "MessageTooBig.*1048576", trySignalMessage),
	tried("apps/compatibility.md", "an offer may have 512 KiB", 512<<10, "description.*bytes", tryOffer),
	tried("reference/configuration.md", "publishes at once, from 1 to 64", 64, "tracks.*64", tryTracks),
	tried(errorsPage, "or 64 data tracks", 64, "too many data tracks", tryDataTracks),
	tried(errorsPage, "data track is empty or has more than 256 bytes", 256, "names.*256", tryDataTrackName),
	tried(errorsPage, "The node runs 32 connection tests", 32, "too many clients are testing", tryConnectionTests),
	tried(clientsPage, "A message has at most 65,535 bytes", 65535, "too large.*65535", tryDataMessage),
	statedLimit{page: clientsPage, says: "falls 32 MiB behind", max: 32, cause: "data too slowly", start: fallBehind},
	tried(errorsPage, "1009 | A message has more than 1 MiB", 1<<20, "MessageTooBig", tryWorkerMessage),
	tried("apps/agents.md", "at most 2,000 workers", 2000, "node has too many agent workers", tryWorkers(400)),
	tried("apps/agents.md", "500 from one address", 500, "address has too many agent", tryWorkers(1000)),
	statedLimit{
		page: "apps/agents.md", says: "1,000 of a project", max: 1000, cause: "project has 1000 agent workers",
		start: workersOfAProject,
	},
	tried("apps/agents.md", "256 KiB together as JSON", 256<<10, "dispatches.*262144", tryDispatchedBytes),
	tried(errorsPage, "it sends more than 100 messages a second", 2000, "100 messages a second", tryWorkerMessages),
	tried(clientsPage, "has at most 1.25 MiB", 20, "record", tryWholeRecord),
	tried("apps/server-api.md", "further rooms may have 8 KiB together", 32, "8 KiB together", tryForwards),
	tried("apps/server-api.md", "up to a day ahead", 24*3600, "revoke_token_ts.*day", tryRevocationAhead),
	tried("operations/residency.md", "has more than 16 regions", 16, "16 regions", tryPin),
	tried("apps/bitrate.md", "to 1000000", 1_000_000, "max_kbit.*1000000", byBothWays(tryCeiling)),
	tried("apps/agents.md", "at most 64 dispatches", 64, "64 dispatches", tryDispatches),
	tried(errorsPage, "m-lines, and at most 64 are allowed", 64, "m-lines.*64", tryViewerLines),
)

// farPast makes try exceed a limit by as much again, where another limit may be in the way of the refusal.
func farPast(limit int, try limitTry) limitTry {
	return func(t *testing.T, nodes []*testNode, n int) error { return try(t, nodes, n+(n-limit)*limit) }
}

// ---- names and tokens

// tryJoin joins, and checks that a participant on another node sees what the token says.
func tryJoin(t *testing.T, nodes []*testNode, claims token.Claims, jwt string) (*signalClient, error) {
	c, err := dialSignal(t, nodes[0], jwt)
	if err != nil {
		return nil, err
	}
	c.appear()
	watcher := joinSignal(t, nodes[1], claims.Grant.Room, "watcher")
	watcher.sees(string(claims.Identity), "its token's profile", func(p *livekit.ParticipantInfo) bool {
		return p.Name == claims.Name && p.Attributes["a"] == claims.Attributes["a"]
	})
	return c, nil
}

// tryClaim joins with a token in which set has put a text of n bytes.
func tryClaim(set func(*token.Claims, string)) limitTry {
	return func(t *testing.T, nodes []*testNode, n int) error {
		claims := signalClaims(fmt.Sprint("room", n), "alice")
		set(&claims, filler(n))
		_, err := tryJoin(t, nodes, claims, signClaims(t, claims))
		return err
	}
}

// tokenOfSize signs a token as a backend does, which knows no limit. It has n bytes, or one more if base64 cannot.
func tokenOfSize(t *testing.T, claims *token.Claims, n int) string {
	encode := base64.RawURLEncoding.EncodeToString
	sign := func(value string) string {
		claims.Attributes = map[string]string{"a": value}
		payload, err := json.Marshal(map[string]any{
			"iss": testKey, "sub": claims.Identity, "nbf": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
			"video": claims.Grant, "attributes": claims.Attributes,
		})
		require.NoError(t, err)
		signed := encode([]byte(`{"alg":"HS256","typ":"JWT"}`)) + "." + encode(payload)
		mac := hmac.New(sha256.New, []byte(testSecret))
		mac.Write([]byte(signed))
		return signed + "." + encode(mac.Sum(nil))
	}
	for size := (n - len(sign(""))) * 3 / 4; ; size++ {
		if jwt := sign(filler(size)); len(jwt) >= n {
			return jwt
		}
	}
}

// tryFirstToken opens the signalling with a token of n bytes.
func tryFirstToken(t *testing.T, nodes []*testNode, n int) error {
	_, err := dialWithCause(t, nodes[0].url+"/rtc?protocol=16&access_token="+
		tokenOfSize(t, new(signalClaims("room", "alice")), n), nil)
	return err
}

// tryToken also checks that the refreshed token lets the same participant in again, at the other node.
func tryToken(t *testing.T, nodes []*testNode, n int) error {
	claims := signalClaims(fmt.Sprint("room", n), "alice")
	jwt := tokenOfSize(t, &claims, n)
	c, err := tryJoin(t, nodes, claims, jwt)
	if err != nil {
		return err
	}
	next := c.leave()
	time.Sleep(time.Second)
	c, err = dialSignal(t, nodes[1], next)
	require.NoError(t, err)
	c.appear()
	joinSignal(t, nodes[1], claims.Grant.Room, "later").sees("alice", "its attributes after a full reconnect",
		func(p *livekit.ParticipantInfo) bool { return p.Attributes["a"] == claims.Attributes["a"] })
	return nil
}

// ---- profiles

// profileChanger changes alice's profile, by signalling or by the server API of the other node.
type profileChanger func(*livekit.UpdateParticipantMetadata) error

// byBothWays runs try with each profileChanger. Both have to agree, and alice's record has to travel afterwards.
func byBothWays(try func(change profileChanger, watcher *signalClient, n int) error) limitTry {
	return func(t *testing.T, nodes []*testNode, n int) error {
		var refusals []error
		for _, way := range []string{"signalling", "API"} {
			room := fmt.Sprint(way, n)
			watcher := joinSignal(t, nodes[1], room, "watcher")
			alice, api := joinSignal(t, nodes[0], room, "alice").appear(), nodes[1].admin(t, room, "")
			watcher.sees("alice", "anything", func(*livekit.ParticipantInfo) bool { return true })
			change := alice.update
			if way == "API" {
				change = func(u *livekit.UpdateParticipantMetadata) error {
					_, err := api.UpdateParticipant(t.Context(), &livekit.UpdateParticipantRequest{
						Room: room, Identity: "alice", Name: u.Name, Metadata: u.Metadata, Attributes: u.Attributes,
					})
					return err
				}
			}
			refusals = append(refusals, try(change, watcher, n))
			_, err := api.UpdateParticipant(t.Context(), &livekit.UpdateParticipantRequest{
				Room: room, Identity: "alice", Permission: &livekit.ParticipantPermission{},
			})
			require.NoError(t, err)
			watcher.sees("alice", "a withdrawn permission", func(p *livekit.ParticipantInfo) bool {
				return !p.Permission.CanPublish
			})
		}
		require.Equal(t, refusals[0] == nil, refusals[1] == nil, "signalling and the API differ: %v", refusals)
		return errors.Join(refusals...)
	}
}

func tryName(change profileChanger, watcher *signalClient, n int) error {
	err := change(&livekit.UpdateParticipantMetadata{Name: filler(n)})
	if err == nil {
		watcher.sees("alice", "the name", func(p *livekit.ParticipantInfo) bool { return len(p.Name) == n })
	}
	return err
}

func tryMetadata(change profileChanger, watcher *signalClient, n int) error {
	err := change(&livekit.UpdateParticipantMetadata{Metadata: filler(n)})
	if err == nil {
		watcher.sees("alice", "the metadata", func(p *livekit.ParticipantInfo) bool { return len(p.Metadata) == n })
	}
	return err
}

// tryAttributes sets attributes of n bytes in some requests, after one of half that size has come and gone.
func tryAttributes(requests int) func(profileChanger, *signalClient, int) error {
	return func(change profileChanger, watcher *signalClient, n int) error {
		set := func(key, value string) error {
			return change(&livekit.UpdateParticipantMetadata{Attributes: map[string]string{key: value}})
		}
		require.NoError(watcher.t, errors.Join(set("gone", filler(n/2)), set("gone", "")))
		for i := range requests {
			key, size := fmt.Sprint(i), (n+i)/requests
			if err := set(key, filler(size-len(key))); err != nil {
				return err
			}
		}
		watcher.sees("alice", "all attributes", func(p *livekit.ParticipantInfo) bool {
			sum := 0
			for i := range requests {
				sum += len(fmt.Sprint(i)) + len(p.Attributes[fmt.Sprint(i)])
			}
			return sum == n && p.Attributes["meridian.region"] != ""
		})
		return nil
	}
}

func tryCeiling(change profileChanger, watcher *signalClient, n int) error {
	err := change(&livekit.UpdateParticipantMetadata{Attributes: map[string]string{"meridian.max_kbit": fmt.Sprint(n)}})
	if err == nil {
		watcher.sees("alice", "the ceiling", func(p *livekit.ParticipantInfo) bool {
			return p.Attributes["meridian.max_kbit"] == fmt.Sprint(n)
		})
	}
	return err
}

// tryWholeRecord fills a record with metadata and subscription permissions, to a little less than n times 64 KiB.
func tryWholeRecord(t *testing.T, nodes []*testNode, n int) error {
	room := fmt.Sprint("room", n)
	watcher, alice := joinSignal(t, nodes[1], room, "watcher"), joinSignal(t, nodes[0], room, "alice").appear()
	require.NoError(t, alice.update(&livekit.UpdateParticipantMetadata{Metadata: filler(512 << 10)}))
	list := new(livekit.SubscriptionPermission)
	for _, identity := range numbered(filler(240), (n-8)*256) { // about 256 bytes each
		list.TrackPermissions = append(list.TrackPermissions,
			&livekit.TrackPermission{ParticipantIdentity: identity, AllTracks: true})
	}
	alice.send(&livekit.SignalRequest{
		Message: &livekit.SignalRequest_SubscriptionPermission{SubscriptionPermission: list},
	})
	time.Sleep(time.Second)
	if err := alice.update(&livekit.UpdateParticipantMetadata{Name: "Alice"}); err != nil {
		return err
	}
	watcher.sees("alice", "a later change", func(p *livekit.ParticipantInfo) bool { return p.Name == "Alice" })
	return nil
}

// fillRoom joins count participants with n bytes of metadata each. It returns a check that a client sees them all.
func fillRoom(t *testing.T, at *testNode, room string, count, n int) (func(*signalClient) *signalClient, error) {
	for i := range count {
		c := joinSignal(t, at, room, fmt.Sprint(i)).appear()
		if err := c.update(&livekit.UpdateParticipantMetadata{Metadata: filler(n)}); err != nil {
			return nil, err
		}
	}
	return func(c *signalClient) *signalClient {
		for i := range count {
			c.sees(fmt.Sprint(i), "its metadata", func(p *livekit.ParticipantInfo) bool { return len(p.Metadata) == n })
		}
		require.NoError(t, c.ping(100))
		return c
	}, nil
}

// tryRoomOfMetadata gives each of 16 participants n bytes of metadata. Others then join and resume on both nodes.
func tryRoomOfMetadata(t *testing.T, nodes []*testNode, n int) error {
	room := fmt.Sprint("room", n)
	seesAll, err := fillRoom(t, nodes[0], room, 16, n)
	if err != nil {
		return err
	}
	for _, at := range nodes {
		seesAll(seesAll(joinSignal(t, at, room, string(at.cfg.ID))).resume(at))
	}
	return nil
}

// tryChangesOfMetadata has a participant with n bytes of metadata change its name 30 times at once.
func tryChangesOfMetadata(t *testing.T, nodes []*testNode, n int) error {
	room := fmt.Sprint("room", n)
	watchers := []*signalClient{joinSignal(t, nodes[0], room, "near"), joinSignal(t, nodes[1], room, "far")}
	alice := joinSignal(t, nodes[0], room, "alice").appear()
	if err := alice.update(&livekit.UpdateParticipantMetadata{Metadata: filler(n)}); err != nil {
		return err
	}
	for i := range 30 {
		alice.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_UpdateMetadata{
			UpdateMetadata: &livekit.UpdateParticipantMetadata{Name: fmt.Sprint(i + 1)},
		}})
	}
	for _, w := range watchers {
		w.sees("alice", "the last name", func(p *livekit.ParticipantInfo) bool { return p.Name == "30" })
	}
	return nil
}

// ---- rooms and the server API

func tryRoomMetadata(t *testing.T, nodes []*testNode, n int) error {
	room := fmt.Sprint("room", n)
	watcher := joinSignal(t, nodes[0], room, "watcher")
	_, err := nodes[1].admin(t, room, "").UpdateRoomMetadata(t.Context(), &livekit.UpdateRoomMetadataRequest{
		Room: room, Metadata: filler(n),
	})
	if err != nil {
		return err
	}
	for _, c := range []*signalClient{watcher, joinSignal(t, nodes[1], room, "later")} {
		require.NoError(t, c.await("the room's metadata", func() bool { return len(c.room.Metadata) == n }))
	}
	return nil
}

// tryForwards forwards a participant to n rooms with the longest names at once, after one forward has ended.
func tryForwards(t *testing.T, nodes []*testNode, n int) error {
	room := fmt.Sprint("room", n)
	joinSignal(t, nodes[0], room, "alice").appear()
	further := func(i int) string { return fmt.Sprintf("%s-%0249d", room, i) }
	forward := func(i int) error {
		_, err := nodes[1].admin(t, room, further(i)).ForwardParticipant(t.Context(), &livekit.ForwardParticipantRequest{
			Room: room, Identity: "alice", DestinationRoom: further(i),
		})
		return err
	}
	time.Sleep(time.Second)
	require.NoError(t, forward(n))
	_, err := nodes[0].admin(t, further(n), "").RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{
		Room: further(n), Identity: "alice", RevokeTokenTs: 1,
	})
	require.NoError(t, err)
	time.Sleep(200 * time.Millisecond)
	if err := atOnce(n, forward); err != nil {
		return err
	}
	for _, i := range []int{0, n - 1} {
		joinSignal(t, nodes[1], further(i), "watcher").sees("alice", "its track",
			func(p *livekit.ParticipantInfo) bool { return len(p.Tracks) == 1 })
	}
	return nil
}

// tryRevocationAhead revokes the tokens of the next n seconds.
func tryRevocationAhead(t *testing.T, nodes []*testNode, n int) error {
	room := fmt.Sprint("room", n)
	joinSignal(t, nodes[0], room, "alice")
	_, err := nodes[0].admin(t, room, "").RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{
		Room: room, Identity: "alice", RevokeTokenTs: time.Now().Unix() + int64(n),
	})
	if err == nil {
		time.Sleep(10 * time.Second)
		require.Contains(t, nodes[1].mayJoin(t, signClaims(t, signalClaims(room, "alice"))), "revoked")
	}
	return err
}

// tryPin pins a room to n regions, of which only the first node's has a node.
func tryPin(t *testing.T, nodes []*testNode, n int) error {
	regions := strings.Fields(`us-east us-west us-central ca-east sa-east eu-central eu-north eu-south
		uk-south me-central me-south af-south ap-south ap-southeast ap-northeast ap-east au-southeast`)
	room := fmt.Sprint("room", n)
	_, err := lksdk.NewRoomServiceClient(nodes[1].http(), testKey, testSecret).CreateRoom(t.Context(),
		&livekit.CreateRoomRequest{Name: room, Tags: map[string]string{mesh.PinTag: strings.Join(regions[:n], ",")}})
	if err == nil {
		require.Equal(t, "us-east", joinSignal(t, nodes[1], room, "alice").own.Attributes["meridian.region"])
	}
	return err
}

// tryRequestBody sends JSON of n bytes to the server API.
func tryRequestBody(t *testing.T, nodes []*testNode, n int) error {
	room := fmt.Sprint("room", n)
	body := `{"name": "` + room + `"}`
	jwt := signClaims(t, token.Claims{Grant: token.Grant{RoomCreate: true}})
	status, text := nodes[0].ask(t, jwt, http.MethodPost, "/twirp/livekit.RoomService/CreateRoom",
		body+strings.Repeat(" ", n-len(body)))
	if status != http.StatusOK {
		return errors.New(text)
	}
	rooms, err := lksdk.NewRoomServiceClient(nodes[1].http(), testKey, testSecret).
		ListRooms(t.Context(), &livekit.ListRoomsRequest{Names: []string{room}})
	require.NoError(t, err)
	require.Len(t, rooms.Rooms, 1)
	return nil
}

// tryEdgeRequest asks for an edge with a body of n bytes, and joins with the token of the answer.
func tryEdgeRequest(t *testing.T, nodes []*testNode, n int) error {
	claims := signalClaims(fmt.Sprint("room", n), "alice")
	status, text := nodes[1].ask(t, signClaims(t, claims), http.MethodPost, "/v1/edge", "{}"+strings.Repeat(" ", n-2))
	if status != http.StatusCreated {
		return errors.New(text)
	}
	var answer struct {
		Token string `json:"participant_token"`
	}
	require.NoError(t, json.Unmarshal([]byte(text), &answer))
	_, err := tryJoin(t, nodes, claims, answer.Token)
	require.NoError(t, err)
	return nil
}

func tryRPC(t *testing.T, nodes []*testNode, n int) error {
	room := fmt.Sprint("room", n)
	bob := join(t, nodes[0], room, "bob", personOptions{silent: true})
	echo := func(d lksdk.RpcInvocationData) (string, error) { return d.Payload, nil }
	require.NoError(t, bob.RegisterRpcMethod("echo", echo))
	time.Sleep(time.Second)
	answer, err := nodes[1].admin(t, room, "").PerformRpc(t.Context(), &livekit.PerformRpcRequest{
		Room: room, DestinationIdentity: "bob", Method: "echo", Payload: filler(n),
	})
	if err == nil {
		require.Len(t, answer.Payload, n)
	}
	return err
}

// ---- signalling and tracks

// padded adds a field of a later release to a message, so that it has n bytes.
func padded[M proto.Message](m M, n int) M {
	for size := n - proto.Size(m); proto.Size(m) != n; size-- {
		field := protowire.AppendTag(nil, 1000, protowire.BytesType)
		m.ProtoReflect().SetUnknown(protowire.AppendBytes(field, make([]byte, size)))
	}
	return m
}

// ping sends a ping of n bytes, and waits for the answer.
func (c *signalClient) ping(n int) error {
	ping := &livekit.SignalRequest{Message: &livekit.SignalRequest_PingReq{PingReq: &livekit.Ping{Timestamp: 7}}}
	return c.request(padded(ping, n), func(m *livekit.SignalResponse) bool { return m.GetPongResp() != nil })
}

func trySignalMessage(t *testing.T, nodes []*testNode, n int) error {
	return joinSignal(t, nodes[0], fmt.Sprint("room", n), "alice").ping(n)
}

// offerOf returns the offer of a client that sends, or receives, n audio tracks. Their IDs are numbers.
func offerOf(t *testing.T, n int, direction webrtc.RTPTransceiverDirection) string {
	var settings webrtc.SettingEngine
	attach(t, &settings)
	pc, err := webrtc.NewAPI(webrtc.WithSettingEngine(settings)).NewPeerConnection(webrtc.Configuration{})
	require.NoError(t, err)
	defer func() { _ = pc.Close() }()
	for i := range n {
		init := webrtc.RTPTransceiverInit{Direction: direction}
		if direction == webrtc.RTPTransceiverDirectionRecvonly {
			_, err = pc.AddTransceiverFromKind(webrtc.RTPCodecTypeAudio, init)
		} else {
			opus := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus}
			track, _ := webrtc.NewTrackLocalStaticSample(opus, fmt.Sprint(i), "stream") // never fails
			_, err = pc.AddTransceiverFromTrack(track, init)
		}
		require.NoError(t, err)
	}
	offer, err := pc.CreateOffer(nil)
	require.NoError(t, err)
	return offer.SDP
}

func (c *signalClient) offer(sdp string) error {
	offer := &livekit.SessionDescription{Type: "offer", Sdp: sdp, Id: 1}
	return c.request(&livekit.SignalRequest{Message: &livekit.SignalRequest_Offer{Offer: offer}},
		func(m *livekit.SignalResponse) bool { return m.GetAnswer() != nil })
}

func (c *signalClient) addTrack(id, name string) error {
	track := &livekit.AddTrackRequest{Cid: id, Name: name, Type: livekit.TrackType_AUDIO}
	return c.request(&livekit.SignalRequest{Message: &livekit.SignalRequest_AddTrack{AddTrack: track}},
		func(m *livekit.SignalResponse) bool { return m.GetTrackPublished().GetCid() == id })
}

// appear publishes a track, because others see nobody who has neither a track nor a media connection.
func (c *signalClient) appear() *signalClient {
	c.t.Helper()
	require.NoError(c.t, c.addTrack("0", ""))
	require.NoError(c.t, c.offer(offerOf(c.t, 1, webrtc.RTPTransceiverDirectionSendonly)))
	return c
}

func tryOffer(t *testing.T, nodes []*testNode, n int) error {
	sdp := offerOf(t, 1, webrtc.RTPTransceiverDirectionSendonly)
	for left := n - len(sdp); left > 0; left = n - len(sdp) {
		line := left
		if left > 4000 {
			line = 2000
		}
		sdp += "a=x:" + filler(line-len("a=x:\r\n")) + "\r\n"
	}
	return joinSignal(t, nodes[0], fmt.Sprint("room", n), "alice").offer(sdp)
}

// tryTracks publishes n tracks with the longest names, in place of as many that the server API has ended.
func tryTracks(t *testing.T, nodes []*testNode, n int) error {
	room := fmt.Sprint("room", n)
	alice, watcher := joinSignal(t, nodes[0], room, "alice"), joinSignal(t, nodes[1], room, "watcher")
	for i := range n - 1 {
		require.NoError(t, alice.addTrack(fmt.Sprint("ended", i), ""))
	}
	for _, may := range []bool{false, true} {
		_, err := nodes[0].admin(t, room, "").UpdateParticipant(t.Context(), &livekit.UpdateParticipantRequest{
			Room: room, Identity: "alice", Permission: &livekit.ParticipantPermission{CanPublish: may},
		})
		require.NoError(t, err)
		alice.sees("alice", "the permission", func(p *livekit.ParticipantInfo) bool {
			return p.Permission.CanPublish == may
		})
	}
	for i := range n {
		if err := alice.addTrack(fmt.Sprint(i), filler(256)); err != nil {
			return err
		}
	}
	require.NoError(t, alice.offer(offerOf(t, n, webrtc.RTPTransceiverDirectionSendonly)))
	watcher.sees("alice", "all tracks", func(p *livekit.ParticipantInfo) bool { return len(p.Tracks) == n })
	return nil
}

func (c *signalClient) publishData(handle int, name string) error {
	track := &livekit.PublishDataTrackRequest{PubHandle: uint32(handle), Name: name}
	return c.request(
		&livekit.SignalRequest{Message: &livekit.SignalRequest_PublishDataTrackRequest{PublishDataTrackRequest: track}},
		func(m *livekit.SignalResponse) bool { return m.GetPublishDataTrackResponse() != nil })
}

// tryDataTracks publishes n data tracks, after one has ended.
func tryDataTracks(t *testing.T, nodes []*testNode, n int) error {
	room := fmt.Sprint("room", n)
	alice := joinSignal(t, nodes[0], room, "alice").appear()
	require.NoError(t, alice.publishData(1000, "ended"))
	alice.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_UnpublishDataTrackRequest{
		UnpublishDataTrackRequest: &livekit.UnpublishDataTrackRequest{PubHandle: 1000},
	}})
	for i := range n {
		if err := alice.publishData(i+1, fmt.Sprint(i)); err != nil {
			return err
		}
	}
	joinSignal(t, nodes[1], room, "watcher").sees("alice", "all data tracks",
		func(p *livekit.ParticipantInfo) bool { return len(p.DataTracks) == n })
	return nil
}

func tryDataTrackName(t *testing.T, nodes []*testNode, n int) error {
	room := fmt.Sprint("room", n)
	if err := joinSignal(t, nodes[0], room, "alice").appear().publishData(1, filler(n)); err != nil {
		return err
	}
	joinSignal(t, nodes[1], room, "watcher").sees("alice", "the data track", func(p *livekit.ParticipantInfo) bool {
		return len(p.DataTracks) == 1 && len(p.DataTracks[0].Name) == n
	})
	return nil
}

// tryConnectionTests runs n connection tests at once, after as many have ended.
func tryConnectionTests(t *testing.T, nodes []*testNode, n int) error {
	url := nodes[0].url + "/rtc/check?access_token=" + signClaims(t, signalClaims("room", "alice"))
	for range 2 {
		var open []*websocket.Conn
		for range n {
			ws, err := dialWithCause(t, url, nil)
			if err != nil {
				return err
			}
			open = append(open, ws)
		}
		for _, ws := range open {
			_ = ws.CloseNow()
		}
		time.Sleep(time.Second)
	}
	return nil
}

// ---- data

// dataPeer is a dataClient whose signalling has been resumed by a signalClient, which notes why it ends.
type dataPeer struct {
	*dataClient
	signal *signalClient
}

// dismissal returns why the node has disconnected the client, or nil.
func (c dataPeer) dismissal() error {
	c.signal.mu.Lock()
	defer c.signal.mu.Unlock()
	return c.signal.closed
}

// readsUpTo waits until the client has n numbered messages without a gap, or is disconnected.
func (c dataPeer) readsUpTo(n int) (dismissal error) {
	c.t.Helper()
	for read, movedAt := 0, time.Now(); read < n && dismissal == nil; {
		time.Sleep(100 * time.Millisecond)
		c.note(func() {
			for _, b := range c.got["_reliable"][read:] {
				p := new(livekit.DataPacket)
				require.NoError(c.t, proto.Unmarshal(b, p))
				number := bytes.TrimRight(p.GetUser().GetPayload(), "x")
				require.Equal(c.t, fmt.Sprint(read), string(number), "%s has a gap", c.name)
				read, movedAt = read+1, time.Now()
			}
		})
		dismissal = c.dismissal()
		require.Less(c.t, time.Since(movedAt), 20*time.Second, "%s has %d of %d messages, and no word", c.name, read, n)
	}
	return dismissal
}

// sendNumbered sends the reliable messages from..to-1, of size bytes each.
func (c *dataClient) sendNumbered(from, to, size int) {
	for i := from; i < to; i++ {
		number := fmt.Sprint(i)
		c.text(number + filler(size-len(number)))
	}
}

// dataRoom joins a sender at the first node, and a reader at each of the others.
func dataRoom(t *testing.T, room string, at ...*testNode) (sender dataPeer, readers []dataPeer) {
	var all []dataPeer
	for i, n := range at {
		c := joinForData(t, n, room, fmt.Sprint("client", i))
		_, jwt, _ := strings.Cut(c.url, "access_token=")
		c.note(func() { jwt += "&reconnect=1&reconnect_reason=1&sid=" + c.people[c.name].Sid })
		signal, err := dialSignal(t, n, jwt)
		require.NoError(t, err)
		all = append(all, dataPeer{c, signal})
	}
	for _, c := range all {
		require.NoError(t, c.signal.await("everybody", func() bool { return len(c.signal.people) == len(all) }))
	}
	return all[0], all[1:]
}

// fallBehind sends MiB after MiB to two readers on another node that have paused. The first then reads it all.
func fallBehind(m *limitMesh) limitTrial {
	const size = 60_000
	sender, readers := dataRoom(m.t, "room", m.here, m.there, m.there)
	resume, sent := readers[0].pauseReading(), 0
	readers[1].pauseReading()
	return limitTrial{
		add: func(i int) error {
			until := ((i+1)<<20 + 512<<10) / size // A reader's own buffer takes 1 MiB.
			sender.sendNumbered(sent, until, size)
			sent = until
			sender.eventually("has sent all", func() bool { return sender.up["_reliable"].BufferedAmount() == 0 })
			time.Sleep(200 * time.Millisecond)
			return readers[1].dismissal()
		},
		works: func() {
			resume()
			require.NoError(m.t, readers[0].readsUpTo(sent))
		},
	}
}

// tryDataMessage sends a message that has n bytes for its readers, with the fields that name its sender.
func tryDataMessage(t *testing.T, nodes []*testNode, n int) error {
	sender, readers := dataRoom(t, fmt.Sprint("room", n), nodes[0], nodes[0], nodes[1])
	const probe = 20_000
	sender.sendNumbered(0, 1, probe)
	require.NoError(t, readers[0].readsUpTo(1))
	readers[0].note(func() { n -= len(readers[0].got["_reliable"][0]) - probe })
	sender.sendNumbered(1, 2, n)
	time.Sleep(time.Second)
	if refusal := sender.dismissal(); refusal != nil {
		return refusal
	}
	for _, c := range readers {
		require.NoError(t, c.readsUpTo(2))
	}
	return nil
}

// ---- agents

// agentWorker is the connection of a worker.
type agentWorker struct {
	t  *testing.T
	ws *websocket.Conn
}

// dialWorker registers a worker from a machine, with a message of that size unless it is 0.
func dialWorker(t *testing.T, n *testNode, from *http.Client, name string, size int) (agentWorker, error) {
	return defaultApplication.dialWorker(t, n, from, name, size)
}

func (a application) dialWorker(
	t *testing.T, n *testNode, from *http.Client, name string, size int,
) (agentWorker, error) {
	jwt := a.sign(t, token.Claims{Grant: token.Grant{Agent: true}})
	ws, err := dialWithCause(t, n.url+"/agent?access_token="+jwt, &websocket.DialOptions{HTTPClient: from})
	if err != nil {
		return agentWorker{}, err
	}
	m := &livekit.WorkerMessage{Message: &livekit.WorkerMessage_Register{
		Register: &livekit.RegisterWorkerRequest{AgentName: name},
	}}
	if size > 0 {
		m = padded(m, size)
	}
	b, err := proto.Marshal(m)
	require.NoError(t, err)
	go func() { _ = ws.Write(t.Context(), websocket.MessageBinary, b) }() // The node may refuse it halfway.
	w := agentWorker{t, ws}
	_, err = w.read()
	return w, err
}

func (w agentWorker) read() (*livekit.ServerMessage, error) {
	defer time.AfterFunc(time.Minute, func() { _ = w.ws.CloseNow() }).Stop()
	_, b, err := w.ws.Read(w.t.Context())
	m := new(livekit.ServerMessage)
	return m, errors.Join(err, proto.Unmarshal(b, m))
}

// getsJob checks that the worker is offered the job of a dispatch at another node.
func (w agentWorker) getsJob(at *testNode, room, name string) {
	joinSignal(w.t, at, room, "caller")
	_, err := dispatchClient(at).CreateDispatch(w.t.Context(), &livekit.CreateAgentDispatchRequest{
		Room: room, AgentName: name,
	})
	require.NoError(w.t, err)
	m, err := w.read()
	require.NoError(w.t, err)
	require.Equal(w.t, room, m.GetAvailability().GetJob().GetRoom().GetName())
}

func dispatchClient(n *testNode) *lksdk.AgentDispatchClient {
	return lksdk.NewAgentDispatchServiceClient(n.http(), testKey, testSecret)
}

func newMachine(t *testing.T) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: testbubble.NewHost(t).DialContext}}
}

func tryWorkerMessage(t *testing.T, nodes []*testNode, n int) error {
	name := fmt.Sprint("agent", n)
	w, err := dialWorker(t, nodes[0], newMachine(t), name, n)
	if err == nil {
		w.getsJob(nodes[1], name, name)
	}
	return err
}

// tryWorkers connects n workers, perMachine from each address, after one has left. The last one gets a job.
func tryWorkers(perMachine int) limitTry {
	return func(t *testing.T, nodes []*testNode, n int) error {
		machine := newMachine(t)
		gone, err := dialWorker(t, nodes[0], machine, "gone", 0)
		require.NoError(t, err)
		_ = gone.ws.CloseNow()
		time.Sleep(time.Second)
		var workers []agentWorker
		defer func() {
			for _, w := range workers {
				_ = w.ws.CloseNow()
			}
			time.Sleep(time.Second)
		}()
		for i := range n {
			if i > 0 && i%perMachine == 0 {
				machine = newMachine(t)
			}
			name := "other"
			if i == n-1 {
				name = "last"
				time.Sleep(time.Second) // so that the limit on their rate does not refuse it
			}
			w, err := dialWorker(t, nodes[0], machine, name, 0)
			if err != nil {
				return err
			}
			workers = append(workers, w)
		}
		workers[n-1].getsJob(nodes[1], fmt.Sprint("room", n), "last")
		return nil
	}
}

func workersOfAProject(m *limitMesh) limitTrial {
	machines := []*http.Client{newMachine(m.t), newMachine(m.t), newMachine(m.t)}
	var workers []agentWorker
	return limitTrial{
		add: func(i int) error {
			w, err := m.shop.dialWorker(m.t, m.here, machines[i%3], "notes", 0)
			workers = append(workers, w)
			return err
		},
		end: func(i int) {
			_ = workers[i].ws.CloseNow()
			time.Sleep(time.Second)
		},
		works: func() { // for another project
			name := fmt.Sprint("other", len(workers))
			w, err := dialWorker(m.t, m.here, machines[0], name, 0)
			require.NoError(m.t, err)
			w.getsJob(m.there, name, name)
		},
	}
}

func (w agentWorker) send(m *livekit.WorkerMessage) {
	b, err := proto.Marshal(m)
	require.NoError(w.t, err)
	_ = w.ws.Write(w.t.Context(), websocket.MessageBinary, b) // If that fails, read has the cause.
}

// tryWorkerMessages sends n messages at once. Twenty seconds' worth may.
func tryWorkerMessages(t *testing.T, nodes []*testNode, n int) error {
	name := fmt.Sprint("agent", n)
	w, err := dialWorker(t, nodes[0], newMachine(t), name, 0)
	require.NoError(t, err)
	for range n - 1 {
		w.send(&livekit.WorkerMessage{
			Message: &livekit.WorkerMessage_UpdateWorker{UpdateWorker: &livekit.UpdateWorkerStatus{}},
		})
	}
	w.send(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_Ping{Ping: &livekit.WorkerPing{}}})
	if _, err = w.read(); err == nil {
		w.getsJob(nodes[1], name, name)
	}
	return err
}

// tryDispatchedBytes gives a room two dispatches that have almost n bytes, or more than n past the limit. The room
// still has to keep the job of one.
func tryDispatchedBytes(t *testing.T, nodes []*testNode, n int) error {
	room, api := fmt.Sprint("room", n), dispatchClient(nodes[1])
	joinSignal(t, nodes[0], room, "caller")
	time.Sleep(time.Second)
	size := n/2 - 120 + n%2*120 // The JSON of a dispatch has about 100 bytes more.
	for _, name := range []string{"other", room} {
		_, err := api.CreateDispatch(t.Context(), &livekit.CreateAgentDispatchRequest{
			Room: room, AgentName: name, Metadata: filler(size),
		})
		if err != nil {
			return err
		}
	}
	w, err := dialWorker(t, nodes[1], newMachine(t), room, 0)
	require.NoError(t, err)
	m, err := w.read()
	require.NoError(t, err)
	job := m.GetAvailability().GetJob()
	require.Len(t, job.GetMetadata(), size)
	w.send(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_Availability{
		Availability: &livekit.AvailabilityResponse{JobId: job.Id, Available: true, ParticipantIdentity: "agent"},
	}})
	time.Sleep(3 * time.Second)
	list, err := api.ListDispatch(t.Context(), &livekit.ListAgentDispatchRequest{Room: room})
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(list.AgentDispatches, func(d *livekit.AgentDispatch) bool {
		return len(d.GetState().GetJobs()) == 1
	}), "the job is listed")
	return nil
}

// tryDispatches gives a room n dispatches through another node than its owner, after one was deleted.
func tryDispatches(t *testing.T, nodes []*testNode, n int) error {
	room, api := fmt.Sprint("room", n), dispatchClient(nodes[1])
	joinSignal(t, nodes[0], room, "caller")
	time.Sleep(time.Second)
	for i := range n + 1 {
		d, err := api.CreateDispatch(t.Context(), &livekit.CreateAgentDispatchRequest{
			Room: room, AgentName: fmt.Sprint(i),
		})
		if err != nil {
			return err
		}
		if i == 0 {
			_, err = api.DeleteDispatch(t.Context(), &livekit.DeleteAgentDispatchRequest{Room: room, DispatchId: d.Id})
			require.NoError(t, err)
		}
	}
	w, err := dialWorker(t, nodes[1], newMachine(t), fmt.Sprint(n), 0)
	require.NoError(t, err)
	m, err := w.read()
	require.NoError(t, err)
	require.Equal(t, room, m.GetAvailability().GetJob().GetRoom().GetName())
	return nil
}

// ---- WHIP and WHEP

// tryViewerLines watches a publisher of another node by WHEP, with an offer of n m-lines.
func tryViewerLines(t *testing.T, nodes []*testNode, n int) error {
	room := fmt.Sprint("room", n)
	alice := join(t, nodes[1], room, "alice", personOptions{})
	viewer := &httpPeer{jwt: mintFor(t, room, token.Claims{Identity: "viewer"})}
	joinSignal(t, nodes[0], room, "watcher").sees("alice", "its tracks",
		func(p *livekit.ParticipantInfo) bool { return len(p.Tracks) == 2 })
	res, answer := viewer.request(t, http.MethodPost, nodes[0].http()+"/whep/v1", "application/sdp",
		offerOf(t, n, webrtc.RTPTransceiverDirectionRecvonly))
	alice.Disconnect()
	if res.StatusCode != http.StatusCreated {
		return errors.New(answer)
	}
	lines := strings.Split(answer, "\r\n")
	require.Len(t, slices.DeleteFunc(lines, func(l string) bool { return !strings.HasPrefix(l, "m=") }), n)
	return nil
}
