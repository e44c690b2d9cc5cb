package api

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/token"
)

func TestUnknownNames(t *testing.T) {
	s := newStub()
	s.rooms = &recordedRooms{}
	a, _ := newTestAPI(t, s, nil)
	auth := []string{"Authorization", "Bearer " + mint(t, token.Claims{Identity: "al", Name: "Al", Grant: token.Grant{RoomJoin: true, Room: "r", RoomRecord: true}}), "Content-Type", "application/json"}
	for _, c := range []struct {
		method, target, body string
		status               int
		text, warning        string
	}{
		{"GET", "/v1/edges?region=eu-west", "", http.StatusOK, "", ""},
		{"GET", "/v1/edges?regoin=eu-west", "", http.StatusBadRequest, `did you mean \"region\"`, "regoin"},
		{"GET", "/v1/edges?_=1", "", http.StatusOK, "", "'_'"},
		{"POST", "/v1/edge", `{"roomName":"r","participant_name":"Al"}`, http.StatusCreated, "", ""},
		{"POST", "/v1/edge", `{"participant_identiy":"al"}`, http.StatusBadRequest, "participant_identiy", "participant_identiy"},
		{"POST", "/v1/edge", `{"room_config":{"colour":1}}`, http.StatusCreated, "", "'room_config.colour'"},
		{"POST", "/v1/recordings", `{"layuot":"speaker"}`, http.StatusBadRequest, `did you mean \"layout\"`, "layuot"},
	} {
		got := ask(a, c.method, c.target, c.body, auth...)
		require.Equal(t, c.status, got.status, "%v: %s", c, got.body)
		require.Contains(t, got.body, c.text)
		require.Contains(t, got.header.Get("Warning"), c.warning)
		require.Equal(t, c.warning == "", got.header.Get("Warning") == "", c)
	}

	auth[1] = "Bearer " + mint(t, token.Claims{Grant: token.Grant{RoomRecord: true}})
	got := ask(a, "POST", "/twirp/livekit.Egress/ListEgress", `{"room_naem":"r"}`, auth...)
	require.Equal(t, http.StatusOK, got.status, "the server API only warns: %s", got.body)
	require.Contains(t, got.header.Get("Warning"), "room_naem")
}
