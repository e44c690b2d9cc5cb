package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// roomsOnDisk has a recording with a video, a sound and a playlist on the disk of its node.
type roomsOnDisk struct{ recordedRooms }

func (f *roomsOnDisk) Recordings() Recordings {
	return recordingsOnDisk{fakeRecordings{&f.recordedRooms}}
}

type recordingsOnDisk struct{ fakeRecordings }

func (recordingsOnDisk) NeedsLinks() bool { return true }

func (f recordingsOnDisk) OpenFile(ctx context.Context, _, name string) (storage.File, error) {
	return f.store.Open(ctx, name)
}

func (recordingsOnDisk) List(_ context.Context, q recording.Query) []recording.Recording {
	r := recording.Recording{ID: "EG_1", State: recording.Complete, EndedAt: time.Unix(9, 0), Leg: 1, Claims: true, Request: recording.Request{Room: "r"}}
	for _, o := range []compose.Output{{Format: compose.MP4, Path: "x.mp4"}, {Format: compose.OGG, Path: "a b#.ogg"}, {Format: compose.HLS, Path: "d/p.m3u8"}} {
		r.Request.Job.Outputs, r.Results = append(r.Request.Job.Outputs, o), append(r.Results, compose.Result{Path: o.Path, Location: "/disk/" + o.Path, Size: 1})
	}
	if q.Room != "" && q.Room != "r" {
		return nil
	}
	return []recording.Recording{r}
}

func TestBackendListsAndFetchesRecordings(t *testing.T) {
	s, rooms := newStub(), &roomsOnDisk{}
	s.rooms = rooms
	a, _ := newTestAPI(t, s, nil)
	var err error
	rooms.store, err = storage.Open(storage.Config{Folder: t.TempDir()})
	require.NoError(t, err)
	for _, name := range []string{"x.mp4", "a b#.ogg", "d/p.m3u8", "d/p_00000.ts"} {
		require.NoError(t, rooms.store.Put(t.Context(), name, strings.NewReader(name)))
	}
	backend := "Bearer " + mint(t, token.Claims{Grant: token.Grant{RoomRecord: true}})
	list := func(query string) (out struct{ Recordings []recordingJSON }) {
		w := request(a, http.MethodGet, recordingsPath+query, "", backend)
		require.Equal(t, http.StatusOK, w.Code, w.Body)
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &out))
		return out
	}
	fetch := func(link string) (int, string) {
		got := ask(a, http.MethodGet, strings.TrimPrefix(link, "https://a.example.org"), "")
		return got.status, got.body
	}
	require.Empty(t, list("?room=other").Recordings)
	files := list("").Recordings[0].Files
	require.Len(t, files, 3)
	for _, f := range files {
		_, body := fetch(f.URL)
		require.Equal(t, f.Path, body)
	}
	playlist, err := url.Parse(files[2].URL)
	require.NoError(t, err)
	_, body := fetch(playlist.ResolveReference(&url.URL{Path: "p_00000.ts"}).String())
	require.Equal(t, "d/p_00000.ts", body)
	status, _ := fetch(strings.Replace(files[1].URL, "EG_1", "EG_2", 1))
	require.Equal(t, http.StatusForbidden, status)

	var listed livekit.ListEgressResponse
	require.NoError(t, protojson.Unmarshal(request(a, http.MethodPost, egressPath+"ListEgress", `{}`, backend).Body.Bytes(), &listed))
	info := listed.Items[0]
	for want, link := range map[string]string{"x.mp4": info.FileResults[0].Location, "a b#.ogg": info.FileResults[1].Location, "d/p.m3u8": info.SegmentResults[0].PlaylistLocation} {
		_, body := fetch(link)
		require.Equal(t, want, body)
	}

	require.Equal(t, http.StatusBadRequest, request(a, http.MethodGet, recordingsPath+"?rom=r", "", backend).Code)
	require.Equal(t, http.StatusNoContent, request(a, http.MethodDelete, recordingsPath+"/EG_1", "", backend).Code)
	require.Equal(t, http.StatusUnauthorized, request(a, http.MethodPost, recordingsPath, "", backend).Code, "it names no room")
	require.Equal(t, http.StatusUnauthorized, request(a, http.MethodGet, recordingsPath, "", bearerOf(t, token.Grant{RoomList: true})).Code)
}

func TestRequestsSayWhereFilesAndEventsGo(t *testing.T) {
	a, _, rooms := recordingAPI(t)
	hooks := `"webhooks":[{"url":"https://h.invalid/a","signing_key":"k"},{"url":"https://h.invalid/b","filter_params":{"exclude_events":["egress_updated"]}}]`
	s3 := `"s3":{"bucket":"abc","access_key":"a","secret":"s","endpoint":"https://h.invalid/storage/v1/s3",
		"metadata":{"case":"7"},"tagging":"a=b","content_disposition":"inline"}`
	file := `"file":{"filepath":"./x.mp4",` + s3 + "}"
	for route, body := range map[string]string{
		egressPath + "StartRoomCompositeEgress": `{"room_name":"r",` + hooks + "," + file + "}",
		egressPath + "StartTrackEgress":         `{"room_name":"r","track_id":"TR_A",` + hooks + "," + file + "}",
		egressPath + "StartEgress":              `{"room_name":"r","template":{},` + hooks + `,"outputs":[{"file":{"filepath":"./x.mp4"},"storage":{` + s3 + "}}]}",
		"/twirp/livekit.RoomService/CreateRoom": `{"name":"r","egress":{"room":{` + hooks + "," + file + "}}}",
	} {
		w := request(a, http.MethodPost, route, body, bearerOf(t, backendGrant))
		require.Equal(t, http.StatusOK, w.Code, w.Body)
		q := rooms.started[len(rooms.started)-1]
		require.Equal(t, []recording.Webhook{
			{URL: "https://h.invalid/a", Key: "k", Events: egressEvents}, {URL: "https://h.invalid/b", Events: []string{"egress_started", "egress_ended"}},
		}, q.Webhooks, route)
		got := q.Job.Outputs[0].Store.S3
		require.Equal(t, []string{"case=7", "a=b", "inline"}, []string{got.Metadata, got.Tagging, got.ContentDisposition})
	}
	none := `{"room_name":"r","file":{},"webhooks":[{"url":"https://h.invalid","filter_params":{"include_events":["room_started"]}}]}`
	require.Contains(t, request(a, http.MethodPost, egressPath+"StartRoomCompositeEgress", none, bearerOf(t, backendGrant)).Body.String(), "webhooks[0].filter_params: ")
}
