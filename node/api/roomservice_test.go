package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// fakeRooms has a room "r" with a participant "ada".
type fakeRooms struct {
	calls []string
	sent  mesh.DataMessage
	fail  error
}

func (f *fakeRooms) call(format string, args ...any) error {
	f.calls = append(f.calls, fmt.Sprintf(format, args...))
	return f.fail
}

var room = RoomInfo{
	Room:         mesh.Room{Name: "r", ID: "RM_1", Metadata: "m", CreatedAt: time.Unix(1000, 0), EmptyTimeout: 300 * time.Second, MaxParticipants: 7},
	Participants: 1, Publishers: 1,
}

var ada = mesh.Participant{
	ID: "PA_1", Identity: "ada", Name: "Ada", Kind: "agent", State: mesh.StateActive, JoinedAt: time.Unix(2000, 0), Version: 4, Region: "eu-west",
	Permission:   mesh.Permission{CanSubscribe: true, CanPublishSources: []mesh.SourceType{mesh.SourceCamera}},
	Capabilities: []int32{1}, Publisher: true, Attributes: map[string]string{"k": "v"},
	Sources: []mesh.Source{
		{ID: "TR_V", Kind: mesh.Video, Type: mesh.SourceScreenShare, MIMEType: "video/VP8", Encodings: []mesh.Encoding{{RID: "q", Width: 320}, {RID: "h"}, {RID: "f"}}},
		{ID: "TR_A", Kind: mesh.Audio, Type: mesh.SourceMicrophone, MIMEType: "audio/opus", Muted: true},
	},
}

func (f *fakeRooms) ListRooms(_ context.Context, names []mesh.RoomName) ([]RoomInfo, error) {
	return []RoomInfo{room}, f.call("list %v", names)
}

func (f *fakeRooms) CreateRoom(_ context.Context, c CreateRoom) (RoomInfo, error) {
	return room, f.call("create %s %v %v %d", c.Name, c.EmptyTimeout, c.DepartureTimeout, c.MaxParticipants)
}

func (f *fakeRooms) DeleteRoom(_ context.Context, r mesh.RoomName) error {
	return f.call("delete %s", r)
}

func (f *fakeRooms) UpdateRoomMetadata(_ context.Context, r mesh.RoomName, metadata string) (RoomInfo, error) {
	return room, f.call("metadata %s %s", r, metadata)
}

func (f *fakeRooms) ListParticipants(_ context.Context, r mesh.RoomName) ([]mesh.Participant, error) {
	return []mesh.Participant{ada}, f.call("participants %s", r)
}

func (f *fakeRooms) GetParticipant(_ context.Context, r mesh.RoomName, id mesh.Identity) (mesh.Participant, error) {
	return ada, f.call("get %s %s", r, id)
}

func (f *fakeRooms) RemoveParticipant(_ context.Context, r mesh.RoomName, id mesh.Identity) error {
	return f.call("remove %s %s", r, id)
}

func (f *fakeRooms) UpdateParticipant(_ context.Context, r mesh.RoomName, id mesh.Identity, u ParticipantUpdate) (mesh.Participant, error) {
	return ada, f.call("update %s %s %s %s %v %+v", r, id, u.Name, u.Metadata, u.Attributes, u.Permission)
}

func (f *fakeRooms) MuteSource(_ context.Context, r mesh.RoomName, id mesh.Identity, s mesh.SourceID, muted bool) (mesh.Source, error) {
	return ada.Sources[1], f.call("mute %s %s %s %v", r, id, s, muted)
}

func (f *fakeRooms) SendData(_ context.Context, r mesh.RoomName, m mesh.DataMessage) error {
	f.sent = m
	return f.call("data %s", r)
}

func (f *fakeRooms) UpdateSubscriptions(_ context.Context, r mesh.RoomName, id mesh.Identity, sources []mesh.SourceID, subscribe bool) error {
	return f.call("subscribe %s %s %v %v", r, id, sources, subscribe)
}

func (f *fakeRooms) RevokeTokens(_ context.Context, r mesh.RoomName, id mesh.Identity, before time.Time) error {
	return f.call("revoke %s %s %d", r, id, before.Unix())
}

func (f *fakeRooms) PerformRPC(_ context.Context, r mesh.RoomName, id mesh.Identity, c RPC) (string, error) {
	return c.Payload + "!", f.call("rpc %s %s %s %s", r, id, c.Method, c.Timeout)
}

func (f *fakeRooms) MoveParticipant(_ context.Context, r mesh.RoomName, id mesh.Identity, to mesh.RoomName) error {
	return f.call("move %s %s %s", r, id, to)
}

func (f *fakeRooms) ForwardParticipant(_ context.Context, r mesh.RoomName, id mesh.Identity, to mesh.RoomName) error {
	return f.call("forward %s %s %s", r, id, to)
}

var adminGrant = token.Grant{RoomAdmin: true, RoomCreate: true, RoomList: true, Room: "r", DestinationRoom: "d"}

func twirpAPI(t testing.TB) (*API, *fakeRooms) {
	f := &fakeRooms{}
	s := newStub()
	s.rooms = f
	a, _ := newTestAPI(t, s, nil)
	return a, f
}

// authorized adds a token to every request.
type authorized struct {
	client *http.Client
	bearer string
}

func (a authorized) Do(r *http.Request) (*http.Response, error) {
	r.Header.Set("Authorization", a.bearer)
	return a.client.Do(r)
}

// LiveKit's generated client understands the responses in both encodings.
func TestRoomServiceWithGeneratedClients(t *testing.T) {
	a, f := twirpAPI(t)
	srv := httptest.NewServer(a.Handler())
	defer srv.Close()
	ctx, client := t.Context(), authorized{srv.Client(), "Bearer " + mint(t, token.Claims{Grant: adminGrant})}
	for name, c := range map[string]livekit.RoomService{
		"protobuf": livekit.NewRoomServiceProtobufClient(srv.URL, client),
		"JSON":     livekit.NewRoomServiceJSONClient(srv.URL, client),
	} {
		t.Run(name, func(t *testing.T) {
			f.calls = nil
			r, err := c.CreateRoom(ctx, &livekit.CreateRoomRequest{Name: "r", EmptyTimeout: 60, DepartureTimeout: 5, MaxParticipants: 3})
			require.NoError(t, err)
			require.True(t, proto.Equal(&livekit.Room{
				Sid: "RM_1", Name: "r", Metadata: "m", EmptyTimeout: 300, MaxParticipants: 7,
				CreationTime: 1000, CreationTimeMs: 1_000_000, NumParticipants: 1, NumPublishers: 1,
			}, r), r)
			rooms, err := c.ListRooms(ctx, &livekit.ListRoomsRequest{Names: []string{"r", ""}})
			require.NoError(t, err)
			require.Len(t, rooms.Rooms, 1)
			_, err = c.UpdateRoomMetadata(ctx, &livekit.UpdateRoomMetadataRequest{Room: "r", Metadata: "new"})
			require.NoError(t, err)
			list, err := c.ListParticipants(ctx, &livekit.ListParticipantsRequest{Room: "r"})
			require.NoError(t, err)
			require.Len(t, list.Participants, 1)
			p, err := c.GetParticipant(ctx, &livekit.RoomParticipantIdentity{Room: "r", Identity: "ada"})
			require.NoError(t, err)
			require.Equal(t, livekit.ParticipantInfo_AGENT, p.Kind)
			require.Equal(t, livekit.ParticipantInfo_ACTIVE, p.State)
			require.Equal(t, []livekit.TrackSource{livekit.TrackSource_CAMERA}, p.Permission.CanPublishSources)
			require.Equal(t, livekit.TrackType_VIDEO, p.Tracks[0].Type)
			require.Equal(t, livekit.TrackSource_SCREEN_SHARE, p.Tracks[0].Source)
			require.Len(t, p.Tracks[0].Codecs, 1)
			require.Equal(t, livekit.VideoQuality_HIGH, p.Tracks[0].Codecs[0].Layers[2].Quality)
			require.Equal(t, livekit.TrackType_AUDIO, p.Tracks[1].Type)
			m, err := c.MutePublishedTrack(ctx, &livekit.MuteRoomTrackRequest{Room: "r", Identity: "ada", TrackSid: "TR_A", Muted: true})
			require.NoError(t, err)
			require.True(t, m.Track.Muted)
			_, err = c.UpdateParticipant(ctx, &livekit.UpdateParticipantRequest{
				Room: "r", Identity: "ada", Name: "A", Metadata: "n", Attributes: map[string]string{"x": ""},
				Permission: &livekit.ParticipantPermission{CanPublish: true, CanPublishSources: []livekit.TrackSource{99}},
			})
			require.NoError(t, err)
			_, err = c.UpdateSubscriptions(ctx, &livekit.UpdateSubscriptionsRequest{
				Room: "r", Identity: "ada", TrackSids: []string{"TR_1"}, Subscribe: true,
				ParticipantTracks: []*livekit.ParticipantTracks{{ParticipantSid: "PA_2", TrackSids: []string{"TR_2"}}},
			})
			require.NoError(t, err)
			_, err = c.RemoveParticipant(ctx, &livekit.RoomParticipantIdentity{Room: "r", Identity: "ada"})
			require.NoError(t, err)
			_, err = c.RemoveParticipant(ctx, &livekit.RoomParticipantIdentity{Room: "r", Identity: "ada", RevokeTokenTs: 1_700_000_000})
			require.NoError(t, err)
			_, err = c.DeleteRoom(ctx, &livekit.DeleteRoomRequest{Room: "r"})
			require.NoError(t, err)
			require.Equal(t, []string{
				"create r 1m0s 5s 3", "list [r]", "metadata r new", "participants r", "get r ada", "mute r ada TR_A true",
				"update r ada A n map[x:] &{CanSubscribe:false CanPublish:false CanPublishData:false CanPublishSources:[] CanUpdateMetadata:false CanSubscribeMetrics:false Hidden:false Recorder:false Agent:false}",
				"subscribe r ada [TR_1 TR_2] true", "remove r ada", "revoke r ada 1700000000", "delete r",
			}, f.calls)
			_, err = c.MoveParticipant(ctx, &livekit.MoveParticipantRequest{Room: "r", Identity: "ada", DestinationRoom: "d"})
			require.NoError(t, err)
			_, err = c.ForwardParticipant(ctx, &livekit.ForwardParticipantRequest{Room: "r", Identity: "ada", DestinationRoom: "d"})
			require.NoError(t, err)
			require.Equal(t, []string{"move r ada d", "forward r ada d"}, f.calls[len(f.calls)-2:])
			done, err := c.PerformRpc(ctx, &livekit.PerformRpcRequest{Room: "r", DestinationIdentity: "ada", Method: "greet", Payload: "hi"})
			require.NoError(t, err)
			require.Equal(t, "hi!", done.Payload)
			require.Equal(t, "rpc r ada greet 10s", f.calls[len(f.calls)-1])
		})
	}
}

func TestSendData(t *testing.T) {
	a, f := twirpAPI(t)
	auth := []string{"Authorization", "Bearer " + mint(t, token.Claims{Grant: adminGrant}), "Content-Type", "application/json"}
	const path = "/twirp/livekit.RoomService/SendData"
	got := ask(a, "POST", path, `{"room":"r","data":"aGk=","kind":"LOSSY","topic":"t","destination_identities":["bob"],"destinationSids":["PA_1","PA_gone"]}`, auth...)
	require.Equal(t, http.StatusOK, got.status, got.body)
	require.Equal(t, []mesh.Identity{"bob", "ada"}, f.sent.Destinations)
	require.False(t, f.sent.Reliable)
	require.Empty(t, f.sent.Sender)
	var packet livekit.DataPacket
	require.NoError(t, proto.Unmarshal(f.sent.Payload, &packet))
	require.Equal(t, "hi", string(packet.GetUser().GetPayload()))
	require.Equal(t, "t", packet.GetUser().GetTopic())
	require.Empty(t, packet.GetParticipantIdentity())

	got = ask(a, "POST", path, `{"room":"r","data":"aGk="}`, auth...)
	require.Equal(t, http.StatusOK, got.status)
	require.True(t, f.sent.Reliable)
	require.Empty(t, f.sent.Destinations)

	f.sent = mesh.DataMessage{}
	got = ask(a, "POST", path, `{"room":"r","destination_sids":["PA_gone"]}`, auth...)
	require.Equal(t, http.StatusNotFound, got.status, "must not reach everyone")
	require.Empty(t, f.sent.Payload)
	require.Equal(t, http.StatusBadRequest, ask(a, "POST", path, `{"room":"r","nonce":"aGk="}`, auth...).status)
	require.Equal(t, http.StatusBadRequest, ask(a, "POST", path, `{"room":"r","destination_identities":[""]}`, auth...).status)
	many := strings.Repeat(`"x",`, maxDestinations) + `"x"`
	require.Equal(t, http.StatusBadRequest, ask(a, "POST", path, `{"room":"r","destination_identities":[`+many+`]}`, auth...).status)
}

func TestSendDataLimits(t *testing.T) {
	a, f := twirpAPI(t)
	auth := []string{"Authorization", "Bearer " + mint(t, token.Claims{Grant: adminGrant}), "Content-Type", "application/json"}
	send := func(m *livekit.SendDataRequest) answer {
		m.Room = "r"
		body, err := protojson.Marshal(m)
		require.NoError(t, err)
		return ask(a, "POST", "/twirp/livekit.RoomService/SendData", string(body), auth...)
	}
	topic := strings.Repeat("t", 70_000)
	var identities []string
	for i := range 900 {
		identities = append(identities, fmt.Sprintf("%040d", i))
	}
	for name, tc := range map[string]struct {
		m    *livekit.SendDataRequest
		text string
	}{
		"data":              {&livekit.SendDataRequest{Data: make([]byte, 90_000)}, "at most 65535 are allowed: 90000 are data"},
		"topic":             {&livekit.SendDataRequest{Data: []byte("x"), Topic: &topic}, "70000 topic"},
		"long destinations": {&livekit.SendDataRequest{Data: []byte("x"), DestinationIdentities: identities}, "names its destinations"},
		"many destinations": {&livekit.SendDataRequest{DestinationIdentities: append(identities, identities...)}, "1800 destinations are too many, at most 1000"},
	} {
		t.Run(name, func(t *testing.T) {
			f.calls = nil
			got := send(tc.m)
			require.Equal(t, http.StatusBadRequest, got.status, got.body)
			require.Contains(t, got.body, tc.text)
			require.Empty(t, f.calls)
		})
	}
	require.Equal(t, http.StatusOK, send(&livekit.SendDataRequest{Data: make([]byte, 65_500)}).status)
	require.Equal(t, http.StatusOK, send(&livekit.SendDataRequest{Data: []byte("x"), DestinationIdentities: []string{"left already"}}).status)
}

// A request is executed completely, or refused with the name of the unsupported field. This test fails if a newer protocol has fields that are not
// handled.
func TestEveryRequestFieldIsHandled(t *testing.T) {
	applied := map[string]string{
		"CreateRoomRequest":         "egress name empty_timeout departure_timeout max_participants metadata min_playout_delay max_playout_delay sync_streams agents",
		"ListRoomsRequest":          "names",
		"DeleteRoomRequest":         "room",
		"ListParticipantsRequest":   "room",
		"RoomParticipantIdentity":   "room identity revoke_token_ts",
		"MuteRoomTrackRequest":      "room identity track_sid muted",
		"UpdateParticipantRequest":  "room identity metadata permission name attributes",
		"ParticipantPermission":     "can_subscribe can_publish can_publish_data can_publish_sources hidden recorder can_update_metadata agent can_subscribe_metrics",
		"SendDataRequest":           "room data kind destination_sids destination_identities topic nonce",
		"UpdateRoomMetadataRequest": "room metadata",
		"MoveParticipantRequest":    "room identity destination_room", "ForwardParticipantRequest": "room identity destination_room",
		"PerformRpcRequest":          "room destination_identity method payload response_timeout_ms",
		"UpdateSubscriptionsRequest": "room identity track_sids subscribe participant_tracks",
	}
	refused := map[string]string{
		"CreateRoomRequest": "replay_enabled room_preset",
	}
	ignored := map[string]string{
		"CreateRoomRequest":     "node_id tags",                                        // see checkCreateRoom
		"ParticipantPermission": "can_manage_agent_session can_receive_sensitive_data", // nobody manages an agent's session, and no data has a class
	}
	for _, m := range []proto.Message{
		&livekit.CreateRoomRequest{}, &livekit.ListRoomsRequest{}, &livekit.DeleteRoomRequest{}, &livekit.ListParticipantsRequest{},
		&livekit.RoomParticipantIdentity{}, &livekit.MuteRoomTrackRequest{}, &livekit.UpdateParticipantRequest{},
		&livekit.ParticipantPermission{}, &livekit.SendDataRequest{}, &livekit.UpdateRoomMetadataRequest{},
		&livekit.UpdateSubscriptionsRequest{}, &livekit.PerformRpcRequest{},
		&livekit.MoveParticipantRequest{}, &livekit.ForwardParticipantRequest{},
	} {
		d := m.ProtoReflect().Descriptor()
		name := string(d.Name())
		known := strings.Fields(applied[name] + " " + refused[name] + " " + ignored[name])
		var fields []string
		for i := range d.Fields().Len() {
			fields = append(fields, string(d.Fields().Get(i).Name()))
		}
		require.ElementsMatch(t, fields, known, name)
	}

	a, f := twirpAPI(t)
	auth := []string{"Authorization", "Bearer " + mint(t, token.Claims{Grant: adminGrant}), "Content-Type", "application/json"}
	for body, field := range map[string]string{
		`{"name":"r","egress":{"room":{"room_name":"r","file_outputs":[{"filepath":"x.mp4"}]}}}`: "egress",
		`{"name":"r","replayEnabled":true}`: "replay_enabled",
		`{"name":"r","roomPreset":"large"}`: "room_preset",
	} {
		got := ask(a, "POST", "/twirp/livekit.RoomService/CreateRoom", body, auth...)
		require.Equal(t, http.StatusNotImplemented, got.status, body)
		require.Contains(t, got.body, `"msg":"`+field+": ")
		require.Empty(t, f.calls)
	}
	got := ask(a, "POST", "/twirp/livekit.RoomService/CreateRoom", `{"name":"r","egress":{},"agents":[],"room_preset":"","tags":{"a":"b"},"node_id":"x"}`, auth...)
	require.Equal(t, http.StatusOK, got.status, got.body)
}

// protojson drops unknown values from a list, and an empty list of sources would permit all of them.
func TestEnumerationsInRequests(t *testing.T) {
	a, f := twirpAPI(t)
	auth := []string{"Authorization", "Bearer " + mint(t, token.Claims{Grant: adminGrant}), "Content-Type", "application/json"}
	update := func(sources string) answer {
		f.calls = nil
		return ask(a, "POST", "/twirp/livekit.RoomService/UpdateParticipant",
			`{"room":"r","identity":"ada","permission":{"can_publish":true,"canPublishSources":[`+sources+`]}}`, auth...)
	}
	for _, sources := range []string{`"MICROPHONE"`, `"microphone"`, `"Microphone"`, `2`} {
		require.Equal(t, http.StatusOK, update(sources).status, sources)
		require.Contains(t, f.calls[0], "CanPublishSources:[2]", sources)
	}
	got := update(`"hologram"`)
	require.Equal(t, http.StatusBadRequest, got.status)
	require.Contains(t, got.body, "unknown value")
	require.Contains(t, got.body, "MICROPHONE")
	require.Empty(t, f.calls)

	got = ask(a, "POST", "/twirp/livekit.RoomService/SendData", `{"room":"r","data":"aGk=","kind":"lossy"}`, auth...)
	require.Equal(t, http.StatusOK, got.status, got.body)
	require.False(t, f.sent.Reliable)
}

func TestTwirpErrors(t *testing.T) {
	a, f := twirpAPI(t)
	bearerOf := func(g token.Grant) string { return "Bearer " + mint(t, token.Claims{Grant: g}) }
	admin := bearerOf(adminGrant)
	const service = "/twirp/livekit.RoomService/"
	for name, tc := range map[string]struct {
		method, path, contentType, auth, body string
		fail                                  error
		code                                  string
		status                                int
	}{
		"GET":                {"GET", service + "ListRooms", "application/json", admin, "", nil, "bad_route", 404},
		"unknown service":    {"POST", "/twirp/livekit.Nothing/X", "application/json", admin, "{}", nil, "bad_route", 404},
		"no method":          {"POST", "/twirp/livekit.RoomService", "application/json", admin, "{}", nil, "bad_route", 404},
		"content type":       {"POST", service + "ListRooms", "text/plain", admin, "{}", nil, "bad_route", 404},
		"unknown method":     {"POST", service + "Nothing", "application/json", admin, "{}", nil, "bad_route", 404},
		"message as method":  {"POST", "/twirp/livekit.Room/name", "application/json", admin, "{}", nil, "bad_route", 404},
		"no bearer":          {"POST", service + "ListRooms", "application/json", "Basic eDp5", "{}", nil, "unauthenticated", 401},
		"egress":             {"POST", "/twirp/livekit.Egress/StartWebEgress", "application/json", bearerOf(backendGrant), "{}", nil, "unimplemented", 501},
		"no token":           {"POST", service + "ListRooms", "application/json", "", "{}", nil, "unauthenticated", 401},
		"bad token":          {"POST", service + "ListRooms", "application/json", "Bearer x.y.z", "{}", nil, "unauthenticated", 401},
		"no roomList":        {"POST", service + "ListRooms", "application/json", bearerOf(token.Grant{RoomAdmin: true, Room: "r"}), "{}", nil, "unauthenticated", 401},
		"no roomCreate":      {"POST", service + "CreateRoom", "application/json", bearerOf(token.Grant{RoomAdmin: true, Room: "r"}), `{"name":"r"}`, nil, "unauthenticated", 401},
		"admin of another":   {"POST", service + "ListParticipants", "application/json", bearerOf(token.Grant{RoomAdmin: true, Room: "x"}), `{"room":"r"}`, nil, "unauthenticated", 401},
		"admin of nothing":   {"POST", service + "ListParticipants", "application/json", bearerOf(token.Grant{RoomAdmin: true}), `{}`, nil, "unauthenticated", 401},
		"joiner":             {"POST", service + "SendData", "application/json", bearerOf(token.Grant{RoomJoin: true, Room: "r"}), `{"room":"r"}`, nil, "unauthenticated", 401},
		"malformed JSON":     {"POST", service + "ListRooms", "application/json", admin, "{", nil, "malformed", 400},
		"number as a tag":    {"POST", service + "CreateRoom", "application/json", admin, `{"name":"r","tags":{"a":500}}`, nil, "malformed", 400},
		"malformed protobuf": {"POST", service + "ListRooms", "application/protobuf", admin, "\xff\xff", nil, "malformed", 400},
		"too large":          {"POST", service + "ListRooms", "application/json", admin, strings.Repeat(" ", maxTwirpRequest+1), nil, "malformed", 400},
		"no room name":       {"POST", service + "CreateRoom", "application/json", admin, "{}", nil, "invalid_argument", 400},
		"10 kB room name":    {"POST", service + "CreateRoom", "application/json", admin, `{"name":"` + strings.Repeat("x", 10_000) + `"}`, nil, "invalid_argument", 400},
		"large metadata":     {"POST", service + "UpdateRoomMetadata", "application/json", admin, `{"room":"r","metadata":"` + strings.Repeat("x", mesh.MaxMetadataBytes+1) + `"}`, nil, "invalid_argument", 400},
		"large attributes":   {"POST", service + "UpdateParticipant", "application/json", admin, `{"room":"r","identity":"i","attributes":{"k":"` + strings.Repeat("x", mesh.MaxAttributesBytes) + `"}}`, nil, "invalid_argument", 400},
		"no identity":        {"POST", service + "RemoveParticipant", "application/json", admin, `{"room":"r"}`, nil, "invalid_argument", 400},
		"no track":           {"POST", service + "MutePublishedTrack", "application/json", admin, `{"room":"r","identity":"ada"}`, nil, "invalid_argument", 400},
		"10,000 tracks":      {"POST", service + "UpdateSubscriptions", "application/json", admin, `{"room":"r","identity":"ada","track_sids":["x"` + strings.Repeat(`,"x"`, 9999) + `]}`, nil, "invalid_argument", 400},
		"milliseconds":       {"POST", service + "RemoveParticipant", "application/json", admin, `{"room":"r","identity":"ada","revoke_token_ts":"1800000000000"}`, nil, "invalid_argument", 400},
		"move elsewhere":     {"POST", service + "MoveParticipant", "application/json", admin, `{"room":"r","identity":"ada","destination_room":"x"}`, nil, "unauthenticated", 401},
		"forward to itself":  {"POST", service + "ForwardParticipant", "application/json", bearerOf(token.Grant{RoomAdmin: true, Room: "r", DestinationRoom: "r"}), `{"room":"r","identity":"ada","destination_room":"r"}`, nil, "invalid_argument", 400},
		"RPC to nobody":      {"POST", service + "PerformRpc", "application/json", admin, `{"room":"r","method":"m"}`, nil, "invalid_argument", 400},
		"long RPC payload":   {"POST", service + "PerformRpc", "application/json", admin, `{"room":"r","destination_identity":"ada","method":"m","payload":"` + strings.Repeat("x", maxRPCPayload+1) + `"}`, nil, "malformed", 400},
		"RPC for an hour":    {"POST", service + "PerformRpc", "application/json", admin, `{"room":"r","destination_identity":"ada","method":"m","response_timeout_ms":3600000}`, nil, "invalid_argument", 400},
		"method fails":       {"POST", service + "PerformRpc", "application/json", admin, `{"room":"r","destination_identity":"ada","method":"m"}`, &RPCError{1500, "no"}, "internal", 500},
		"method is unknown":  {"POST", service + "PerformRpc", "application/json", admin, `{"room":"r","destination_identity":"ada","method":"m"}`, &RPCError{1400, "no"}, "invalid_argument", 400},
		"empty track":        {"POST", service + "UpdateSubscriptions", "application/json", admin, `{"room":"r","identity":"ada","track_sids":[""]}`, nil, "invalid_argument", 400},
		"not found":          {"POST", service + "GetParticipant", "application/json; charset=utf-8", admin, `{"room":"r","identity":"eve"}`, fmt.Errorf("participant %w", ErrNotFound), "not_found", 404},
		"conflict":           {"POST", service + "CreateRoom", "application/json", admin, `{"name":"r"}`, ErrConflict, "failed_precondition", 412},
		"unavailable":        {"POST", service + "DeleteRoom", "application/json", admin, `{"room":"r"}`, ErrUnavailable, "unavailable", 503},
		"too slow":           {"POST", service + "ListRooms", "application/json", admin, "{}", context.DeadlineExceeded, "unavailable", 503},
		"caller gone":        {"POST", service + "ListRooms", "application/json", admin, "{}", context.Canceled, "canceled", 408},
		"internal, hidden":   {"POST", service + "ListRooms", "application/json", admin, "{}", errors.New("secret detail"), "internal", 500},
	} {
		t.Run(name, func(t *testing.T) {
			f.fail = tc.fail
			got := ask(a, tc.method, tc.path, tc.body, "Content-Type", tc.contentType, "Authorization", tc.auth)
			require.Equal(t, tc.status, got.status, got.body)
			var e struct{ Code, Msg string }
			got.decode(t, &e)
			require.Equal(t, tc.code, e.Code)
			if name == "number as a tag" {
				require.Equal(t, "the request could not be decoded (line 1:25): invalid value for string field value", e.Msg)
			}
			require.NotEmpty(t, e.Msg)
			require.NotContains(t, got.body, "secret")
		})
	}
	got := ask(a, "POST", service+"ListRooms", "{}", "Content-Type", "application/json")
	require.JSONEq(t, `{"code":"unauthenticated","msg":"permissions denied"}`, got.body)
}

func TestTwirpWithoutRooms(t *testing.T) {
	a, _ := newTestAPI(t, newStub(), nil)
	got := ask(a, "POST", "/twirp/livekit.RoomService/ListRooms", "{}",
		"Content-Type", "application/json", "Authorization", "Bearer "+mint(t, token.Claims{Grant: adminGrant}))
	require.Equal(t, http.StatusNotImplemented, got.status)
}

// JSON of Twirp has snake-case names, 64-bit numbers as strings, and includes default values.
func TestTwirpJSONForm(t *testing.T) {
	a, _ := twirpAPI(t)
	got := ask(a, "POST", "/twirp/livekit.RoomService/ListRooms", "{}",
		"Content-Type", "application/json", "Authorization", "Bearer "+mint(t, token.Claims{Grant: adminGrant}))
	require.Equal(t, "application/json", got.header.Get("Content-Type"))
	var body struct {
		Rooms []map[string]any `json:"rooms"`
	}
	require.NoError(t, json.Unmarshal([]byte(got.body), &body))
	require.Equal(t, "1000", body.Rooms[0]["creation_time"])
	require.Equal(t, false, body.Rooms[0]["active_recording"])
}

func FuzzTwirp(f *testing.F) {
	a, _ := twirpAPI(f)
	auth := "Bearer " + mint(f, token.Claims{Grant: adminGrant})
	f.Add("SendData", `{"room":"r","data":"aGk="}`, true)
	f.Add("UpdateParticipant", `{"room":"r","identity":"ada","permission":{"can_publish_sources":["CAMERA"]}}`, true)
	f.Add("CreateRoom", "\x0a\x01r", false)
	f.Fuzz(func(t *testing.T, method, body string, isJSON bool) {
		contentType := "application/protobuf"
		if isJSON {
			contentType = "application/json"
		}
		r := httptest.NewRequest("POST", "/twirp/livekit.RoomService/X", strings.NewReader(body))
		r.SetPathValue("service", "livekit.RoomService")
		r.SetPathValue("method", method)
		r.Header.Set("Authorization", auth)
		r.Header.Set("Content-Type", contentType)
		w := httptest.NewRecorder()
		a.twirp(w, r)
		require.NotEqual(t, http.StatusInternalServerError, w.Code, w.Body.String())
	})
}
