package test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/meridian-sfu/meridian/node"
)

// recordAlice lets alice join the room "r" at a node, and records her microphone to r.webm.
func (a application) recordAlice(t *testing.T, n *testNode) (*lksdk.EgressClient, string) {
	t.Helper()
	a.join(t, n, "r", "alice", personOptions{manual: true})
	var microphone string
	require.Eventually(t, func() bool {
		alice, _ := a.roomService(n).GetParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: "r", Identity: "alice"})
		for _, track := range alice.GetTracks() {
			if track.GetType() == livekit.TrackType_AUDIO {
				microphone = track.GetSid()
			}
		}
		return microphone != ""
	}, patience(t), 50*time.Millisecond)
	egress := lksdk.NewEgressClient(n.http(), a.key, a.secret)
	info, err := egress.StartTrackEgress(t.Context(), &livekit.TrackEgressRequest{
		RoomName: "r", TrackId: microphone, Output: &livekit.TrackEgressRequest_File{File: &livekit.DirectFileOutput{Filepath: "{room_name}.webm"}},
	})
	require.NoError(t, err)
	return egress, info.GetEgressId()
}

func TestRecordingOfAProjectFromItsStartToTheProjectsDeletion(t *testing.T) {
	t.Parallel()
	ended := make(chan *livekit.EgressInfo, 8)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if e := new(livekit.WebhookEvent); assert.NoError(t, protojson.Unmarshal(body, e)) && e.GetEvent() == "egress_ended" {
			ended <- e.GetEgressInfo()
		}
	}))
	t.Cleanup(receiver.Close)
	folder := t.TempDir()
	n := startProjectMesh(t, func(c *node.Config) { c.Media.Recording.Storage.Folder = folder }, "us-east")[0]
	shop := n.newApplication(t, "shop", `"settings":{"webhooks":[{"url":"`+receiver.URL+`"}]}`)
	ours, ourID := defaultApplication.recordAlice(t, n)
	theirs, theirID := shop.recordAlice(t, n)
	for _, legs := range []string{ourID, ".projects/shop/" + theirID} {
		require.Eventually(t, func() bool {
			names, _ := filepath.Glob(filepath.Join(folder, legs, "*", "*.webm"))
			return slices.ContainsFunc(names, func(name string) bool { s, err := os.Stat(name); return err == nil && s.Size() > 1000 })
		}, patience(t), 50*time.Millisecond)
	}

	_, err := theirs.StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: ourID})
	require.ErrorContains(t, err, "does not exist")
	_, err = ours.StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: ourID})
	require.NoError(t, err)
	_, err = theirs.StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: theirID})
	require.NoError(t, err)
	var info *livekit.EgressInfo
	select {
	case info = <-ended:
	case <-time.After(patience(t)):
		require.Fail(t, "no webhook")
	}
	file := info.GetFileResults()[0]
	require.Equal(t, []string{theirID, "r", "r.webm", ""}, []string{info.GetEgressId(), info.GetRoomName(), file.GetFilename(), info.GetError()})
	fetch := func() (status int, size int64) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, file.GetLocation(), nil)
		require.NoError(t, err)
		res, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		size, err = io.Copy(io.Discard, res.Body)
		require.NoError(t, errors.Join(err, res.Body.Close()))
		return res.StatusCode, size
	}
	status, size := fetch()
	require.Equal(t, []any{http.StatusOK, file.GetSize()}, []any{status, size})

	n.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"state":"suspended"}`)
	status, _ = fetch()
	require.Equal(t, http.StatusForbidden, status)

	n.asOperator(t, http.MethodDelete, "/v1/projects/shop", "")
	require.Eventually(t, func() bool {
		_, deleted := os.Stat(filepath.Join(folder, ".projects", "shop"))
		_, kept := os.Stat(filepath.Join(folder, "r.webm"))
		return errors.Is(deleted, os.ErrNotExist) && kept == nil
	}, patience(t), 50*time.Millisecond)
}
