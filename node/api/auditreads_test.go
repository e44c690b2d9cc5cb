package api

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/tenant/token"
)

func TestAuditLogSaysWhoHasReadWhat(t *testing.T) {
	s, rooms := newStub(), &roomsOnDisk{}
	s.rooms, s.status.Rooms = rooms, []RoomStatus{{Name: "r", Participants: []ParticipantStatus{{Identity: "ada"}}}}
	a, _ := newTestAPI(t, s, nil)
	var err error
	rooms.store, err = storage.Open(storage.Config{Folder: t.TempDir()})
	require.NoError(t, err)
	require.NoError(t, rooms.store.Put(t.Context(), "x.mp4", strings.NewReader("video")))
	backend := bearerOf(t, token.Grant{RoomRecord: true, RoomAdmin: true, Room: "r"})
	var list struct{ Recordings []recordingJSON }
	require.NoError(t, json.Unmarshal(request(a, http.MethodGet, recordingsPath, "", backend).Body.Bytes(), &list))
	link := strings.TrimPrefix(list.Recordings[0].URL, "https://a.example.org")
	for range 2 { // A repetition gets no line.
		request(a, http.MethodGet, recordingsPath+"?room=r", "", backend)
		request(a, http.MethodPost, egressPath+"ListEgress", `{"egress_id":"EG_1"}`, backend)
		require.Equal(t, "video", request(a, http.MethodGet, link, "", "").Body.String())
		request(a, http.MethodGet, link+"x", "", "") // The signature is its last parameter.
		request(a, http.MethodGet, strings.Replace(link, "EG_1", "EG_2", 1), "", "")
		request(a, http.MethodPost, "/twirp/livekit.RoomService/ListParticipants", `{"room":"r"}`, backend)
		request(a, http.MethodPost, "/twirp/livekit.RoomService/GetParticipant", `{"room":"r","identity":"ada"}`, backend)
		request(a, http.MethodPost, "/twirp/livekit.Ingress/ListIngress", `{}`, backend)
		request(a, http.MethodGet, "/v1/status", "", "Bearer "+adminToken)
		request(a, http.MethodGet, "/debug/rooms/r", "", "Bearer "+adminToken)
	}
	var lines []string
	for _, e := range s.audited {
		require.Equal(t, "203.0.113.9", e.Address)
		lines = append(lines, strings.Join([]string{e.Actor, e.Action, e.Object, e.Outcome}, " "))
	}
	key := "key:" + testKey
	require.Equal(t, []string{
		key + " recording.read recordings ok",
		key + " recording.read room/r ok",
		key + " recording.read recording/EG_1 ok",
		"link recording.download recording/EG_1 ok",
		" recording.download recording/EG_1 permission_denied",
		" recording.download recording/EG_2 permission_denied",
		key + " participant.read room/r ok",
		key + " participant.read room/r/participant/ada ok",
		key + " ingress.read ingresses unauthenticated",
		"admin participant.read rooms ok",
		"admin participant.read room/r ok",
	}, lines)
}
