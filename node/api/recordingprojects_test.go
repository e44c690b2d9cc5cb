package api

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// recordedProjects has the complete recording EG_<project> of each project's room "r".
type recordedProjects struct{ recordedRooms }

func (f *recordedProjects) RecordingsOf(p mesh.Project) Recordings {
	return recordingsIn{fakeRecordings{&f.recordedRooms}, p}
}

type recordingsIn struct {
	fakeRecordings
	project mesh.Project
}

func (f recordingsIn) Find(_ context.Context, id string) (recording.Recording, error) {
	r := complete
	if r.ID, r.Request.Room, r.Claims = "EG_"+f.project.String(), f.project.Room("r"), true; id != r.ID {
		return recording.Recording{}, recording.ErrNotFound
	}
	return r, nil
}

func (f recordingsIn) List(ctx context.Context, q recording.Query) []recording.Recording {
	if r, _ := f.Find(ctx, "EG_"+f.project.String()); q.Room == "" || q.Room == r.Request.Room {
		return []recording.Recording{r}
	}
	return nil
}

func (f recordingsIn) Stop(ctx context.Context, id string) (recording.Recording, error) {
	return f.Find(ctx, id)
}

func (f recordingsIn) SetLayout(ctx context.Context, id, _ string) (recording.Recording, error) {
	return f.Find(ctx, id)
}

func (f recordingsIn) UpdateStreams(ctx context.Context, id string, _ []compose.Output, _ []string) (recording.Recording, error) {
	return f.Find(ctx, id)
}

func (f recordingsIn) Open(ctx context.Context, id string) (storage.File, string, error) {
	if _, err := f.Find(ctx, id); err != nil {
		return nil, "", err
	}
	return f.fakeRecordings.Open(ctx, id)
}

func (recordingsIn) OpenFile(context.Context, string, string) (storage.File, error) {
	return nil, recording.ErrNotFound
}

func (f recordingsIn) NeedsLinks() bool { return f.project != mesh.DefaultProject }

// recordingTenants is an API with the projects default and shop.
type recordingTenants struct {
	*API
	stub        *stub
	rooms       *recordedProjects
	keys        token.Keys
	key, secret string // shop's
}

func newRecordingTenants(t *testing.T) *recordingTenants {
	x := &recordingTenants{stub: newStub(), rooms: &recordedProjects{}}
	x.key, x.secret = token.NewKey("shop")
	x.stub.rooms, x.keys = x.rooms, token.Keys{testKey: testSecret, x.key: x.secret}
	x.API, _ = newTestAPI(t, x.stub, func(c *Config) { c.AnyoneRecords = true })
	x.deps.Keys = func() token.Keys { return x.keys }
	var err error
	x.rooms.store, err = storage.Open(storage.Config{Folder: t.TempDir()})
	require.NoError(t, err)
	require.NoError(t, x.rooms.store.Put(t.Context(), "x.mp4", strings.NewReader("video")))
	return x
}

func (x *recordingTenants) ofShop(t *testing.T, g token.Grant) string {
	raw, err := token.Mint(x.key, x.secret, token.Claims{Identity: "ada", Grant: g}, time.Hour, time.Now())
	require.NoError(t, err)
	return "Bearer " + raw
}

func (x *recordingTenants) fetch(link string) int {
	return ask(x.API, http.MethodGet, strings.TrimPrefix(link, "https://a.example.org"), "").status
}

func TestRecordingRoutesStayInTheirProject(t *testing.T) {
	x := newRecordingTenants(t)
	backend, host := x.ofShop(t, backendGrant), x.ofShop(t, hostGrant)
	for _, c := range []struct{ method, path, body, bearer string }{
		{http.MethodPost, egressPath + "StopEgress", `{"egress_id":"EG_?"}`, backend},
		{http.MethodPost, egressPath + "UpdateLayout", `{"egress_id":"EG_?","layout":"grid"}`, backend},
		{http.MethodPost, egressPath + "UpdateStream", `{"egress_id":"EG_?","add_output_urls":["rtmp://h.invalid/a/k"]}`, backend},
		{http.MethodPost, recordingsPath + "/EG_?/stop", "", backend},
		{http.MethodPost, recordingsPath + "/EG_?/stop", "", host},
		{http.MethodDelete, recordingsPath + "/EG_?", "", host},
	} {
		of := func(id string) (int, string) {
			w := request(x.API, c.method, strings.Replace(c.path, "?", id, 1), strings.Replace(c.body, "?", id, 1), c.bearer)
			return w.Code, w.Body.String()
		}
		status, body := of("shop")
		require.Less(t, status, 300, body)
		status, body = of("default")
		_, unknown := of("none")
		require.Equal(t, []any{http.StatusNotFound, unknown}, []any{status, body}, c.path)
	}
	last := x.stub.audited[len(x.stub.audited)-1]
	require.Equal(t, []any{mesh.Project("shop"), audit.Recording("r", "EG_none")}, []any{last.Project, last.Object})

	for _, c := range []struct{ method, path, body, bearer string }{
		{http.MethodPost, egressPath + "ListEgress", `{}`, backend},
		{http.MethodPost, egressPath + "ListEgress", `{"room_name":"r"}`, backend},
		{http.MethodPost, egressPath + "StartEgress", `{"room_name":"r","template":{},"outputs":[{"file":{}}]}`, backend},
		{http.MethodGet, recordingsPath + "?room=r", "", backend},
		{http.MethodGet, recordingsPath, "", host},
		{http.MethodPost, recordingsPath, "", host},
	} {
		body := request(x.API, c.method, c.path, c.body, c.bearer).Body.String()
		require.Regexp(t, `"room(_name)?": ?"r"`, body, c.path)
		require.NotContains(t, body, "shop/r", c.path)
		require.NotContains(t, body, "EG_default", c.path)
	}
	require.Len(t, x.rooms.started, 2)
	for _, q := range x.rooms.started {
		require.Equal(t, mesh.Project("shop").Room("r"), q.Room)
	}

	guest := token.Grant{RoomJoin: true, Room: "r"}
	require.Equal(t, http.StatusCreated, request(x.API, http.MethodPost, recordingsPath, "", bearerOf(t, guest)).Code)
	require.Equal(t, http.StatusForbidden, request(x.API, http.MethodPost, recordingsPath, "", x.ofShop(t, guest)).Code, "recording.anyone is the default project's")
}

func TestLinkOpensOnlyTheRecordingsOfItsKeysProject(t *testing.T) {
	x := newRecordingTenants(t)
	var out struct{ Recordings []recordingJSON }
	require.NoError(t, json.Unmarshal(request(x.API, http.MethodGet, recordingsPath, "", x.ofShop(t, backendGrant)).Body.Bytes(), &out))
	own := out.Recordings[0].URL
	require.Equal(t, http.StatusOK, x.fetch(own))
	_, ofDefault := x.keys.SignerFor(mesh.DefaultProject, testKey)
	signed := func(id, key, secret string) string {
		r := complete
		r.ID = id
		return links{"https://a.example.org", key, secret, linkExpiry()}.to(&r, r.Playable())
	}
	require.Equal(t, http.StatusOK, x.fetch(signed("EG_default", testKey, ofDefault)))
	require.Equal(t, http.StatusNotFound, x.fetch(signed("EG_default", x.key, x.secret)))
	require.Equal(t, http.StatusNotFound, x.fetch(signed("EG_shop", testKey, ofDefault)))
	require.Equal(t, http.StatusForbidden, x.fetch(signed("EG_default", testKey, x.secret)))
	require.Empty(t, signed("EG_shop", "", ""), "a project without keys gets no links")

	suspended := project.NewSet(&project.Project{ID: "shop", State: project.Suspended})
	x.deps.Admit = suspended.Admit
	require.Equal(t, http.StatusForbidden, x.fetch(own))
	require.Contains(t, request(x.API, http.MethodGet, recordingsPath, "", x.ofShop(t, hostGrant)).Body.String(), "project shop is suspended")
	require.Equal(t, http.StatusOK, x.fetch(signed("EG_default", testKey, ofDefault)))

	x.deps.Admit = func(mesh.Project) error { return nil }
	key, secret := token.NewKey("shop")
	x.keys = token.Keys{testKey: testSecret, key: secret}
	require.Equal(t, http.StatusForbidden, x.fetch(own), "its key was withdrawn")
}

func TestProjectGetsLinksInPlaceOfTheOperatorsLocations(t *testing.T) {
	x := newRecordingTenants(t)
	w := request(x.API, http.MethodPost, egressPath+"StopEgress", `{"egress_id":"EG_shop"}`, x.ofShop(t, backendGrant))
	require.Contains(t, w.Body.String(), recordingsPath+"/EG_shop/file")

	r := recording.Recording{Claims: true, Results: []compose.Result{{Location: "/srv/empty.mp4"}, {Location: "s3://own/x.mp4"}, {Location: "rtmp://h/a"}}}
	r.Request.Job.Outputs = []compose.Output{{Format: compose.MP4}, {Format: compose.MP4, Store: &storage.Config{}}, {Format: compose.RTMP}}
	results := func() []compose.Result {
		return WithLinks(r, "https://a.example.org", x.key, x.secret, linkExpiry()).Results
	}
	require.Equal(t, r.Results, results(), "the default project is the operator's")
	r.Request.Room = mesh.Project("shop").Room("r")
	require.Equal(t, []compose.Result{{}, r.Results[1], r.Results[2]}, results())
}

func TestProjectAtItsLimitOfRecordingsGets429(t *testing.T) {
	x := newRecordingTenants(t)
	x.rooms.fail = &project.Refusal{Status: http.StatusTooManyRequests, Code: "limit", Text: "too many", Hint: "stop one"}
	w := request(x.API, http.MethodPost, egressPath+"StartRoomCompositeEgress", `{"room_name":"r","file":{}}`, x.ofShop(t, backendGrant))
	require.Equal(t, http.StatusTooManyRequests, w.Code)
	require.JSONEq(t, `{"code":"resource_exhausted","msg":"too many: stop one"}`, w.Body.String())
	w = request(x.API, http.MethodPost, recordingsPath, "", x.ofShop(t, hostGrant))
	require.Equal(t, http.StatusTooManyRequests, w.Code)
	require.JSONEq(t, `{"error":"too many","hint":"stop one"}`, w.Body.String())
}

func TestRecorderWithoutProjectsServesOnlyTheDefaultOne(t *testing.T) {
	_, err := recordingsOf(&recordedRooms{}, "shop")
	require.ErrorContains(t, err, "unimplemented")
}
