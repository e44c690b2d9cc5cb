package api

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

func (f *fakeRooms) CreateDispatch(_ context.Context, room mesh.RoomName, d dispatch.Dispatch) error {
	return f.call("dispatch %s %s %s %t", room, d.Agent, d.Metadata, d.Once)
}

func (f *fakeRooms) DeleteDispatch(_ context.Context, room mesh.RoomName, id string) (dispatch.Dispatch, error) {
	return dispatch.Dispatch{ID: id}, f.call("withdraw %s %s", room, id)
}

func (f *fakeRooms) ListDispatches(_ context.Context, room mesh.RoomName) ([]dispatch.Dispatch, error) {
	at := time.Unix(1000, 0)
	return []dispatch.Dispatch{
		{ID: "AD_1", Agent: "a", Jobs: []dispatch.Job{{ID: "AJ_1", Kind: dispatch.ForPublisher, For: "PA_1", Identity: "agent-1", Started: at, Ended: at, Error: "lost"}}},
		{ID: "AD_2", Jobs: []dispatch.Job{{ID: "AJ_2", Started: at}}},
	}, f.call("dispatches %s", room)
}

func TestAgentDispatchService(t *testing.T) {
	a, f := twirpAPI(t)
	call := func(method, body string, g token.Grant) answer {
		f.calls = nil
		return ask(a, "POST", "/twirp/livekit.AgentDispatchService/"+method, body, "Authorization", "Bearer "+mint(t, token.Claims{Grant: g}), "Content-Type", "application/json")
	}
	admin := token.Grant{RoomAdmin: true, Room: "r"}
	got := call("CreateDispatch", `{"room":"r","agent_name":"helper","metadata":"m","restart_policy":"JRP_NEVER"}`, admin)
	require.Equal(t, http.StatusOK, got.status, got.body)
	require.Equal(t, []string{"dispatch r helper m true"}, f.calls)
	var d livekit.AgentDispatch
	require.NoError(t, protojson.Unmarshal([]byte(got.body), &d))
	require.True(t, strings.HasPrefix(d.Id, "AD_"))
	require.Equal(t, "helper", d.AgentName)
	require.Equal(t, "r", d.Room)
	require.NotZero(t, d.State.CreatedAt)

	var all livekit.ListAgentDispatchResponse
	require.NoError(t, protojson.Unmarshal([]byte(call("ListDispatch", `{"room":"r"}`, admin).body), &all))
	require.Len(t, all.AgentDispatches, 2)
	job := all.AgentDispatches[0].State.Jobs[0]
	require.Equal(t, livekit.JobType_JT_PUBLISHER, job.Type)
	require.Equal(t, livekit.JobStatus_JS_FAILED, job.State.Status)
	require.Equal(t, "agent-1", job.State.ParticipantIdentity)
	require.Equal(t, livekit.JobStatus_JS_RUNNING, all.AgentDispatches[1].State.Jobs[0].State.Status)
	require.NotContains(t, call("ListDispatch", `{"room":"r","dispatch_id":"AD_2"}`, admin).body, "AD_1")
	require.Equal(t, http.StatusOK, call("DeleteDispatch", `{"room":"r","dispatch_id":"AD_1"}`, admin).status)
	require.Equal(t, []string{"withdraw r AD_1"}, f.calls)

	for body, status := range map[string]int{
		`{"room":"other"}`: http.StatusUnauthorized,
		`{"room":"r","agent_name":"` + strings.Repeat("a", 257) + `"}`:          http.StatusBadRequest,
		`{"room":"r","deployment":"a_b"}`:                                       http.StatusBadRequest,
		`{"room":"r","attributes":{"a":"` + strings.Repeat("a", 65<<10) + `"}}`: http.StatusBadRequest,
	} {
		require.Equal(t, status, call("CreateDispatch", body, admin).status, "%.100s", body)
		require.Empty(t, f.calls)
	}
	require.Equal(t, http.StatusBadRequest, call("DeleteDispatch", `{"room":"r"}`, admin).status)
	f.fail = dispatch.ErrTooMuch
	require.Contains(t, call("CreateDispatch", `{"room":"r"}`, admin).body, "a room has at most 64 dispatches")
}
