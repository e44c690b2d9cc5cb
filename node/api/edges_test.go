package api

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/token"
)

func TestOnlyItsPeopleAndOperatorsRankForARoom(t *testing.T) {
	s := newStub()
	a, _ := newTestAPI(t, s, nil)
	alice := mint(t, token.Claims{Identity: "alice", Grant: token.Grant{RoomJoin: true, Room: "r"}})
	for _, tc := range []struct {
		target, bearer string
		status         int
		room, client   string
	}{
		{"/v1/edges?access_token=" + alice, "", http.StatusOK, "r", "203.0.113.7"},
		{"/v1/edges?room=r&client_ip=198.51.100.1", alice, http.StatusOK, "r", "203.0.113.7"},
		{"/settings/regions", alice, http.StatusOK, "r", "203.0.113.7"},
		{"/v1/edges?access_token=forged", "", http.StatusOK, "", "203.0.113.7"},
		{"/v1/edges?room=other&client_ip=198.51.100.1", adminToken, http.StatusOK, "other", "198.51.100.1"},
		{"/v1/edges?room=other", alice, http.StatusForbidden, "", "invalid IP"},
		{"/v1/edges?room=r", "", http.StatusForbidden, "", "invalid IP"},
		{"/v1/edges?explain=perhaps", "", http.StatusBadRequest, "", "invalid IP"},
	} {
		s.query = EdgeQuery{}
		var headers []string
		if tc.bearer != "" {
			headers = []string{"Authorization", "Bearer " + tc.bearer}
		}
		require.Equal(t, tc.status, ask(a, "GET", tc.target, "", headers...).status, tc.target)
		require.EqualValues(t, tc.room, s.query.Room, tc.target)
		require.Equal(t, tc.client, s.query.Client.String(), tc.target)
	}
}
