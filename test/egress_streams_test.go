package test

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A backend at another node than the recording's sends a track to its WebSocket, and adds a stream to a recording that has none.
func TestEgressStreamsWithTheSDK(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	t.Parallel()
	var seen sync.Map // by the path, and what has arrived there
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, err := websocket.Accept(w, r, nil)
		for err == nil {
			kind, data, problem := conn.Read(r.Context())
			switch err = problem; {
			case err != nil:
				seen.Store(r.URL.Path+" closed", true)
			case kind == websocket.MessageText:
				seen.Store(r.URL.Path+" "+string(data), true)
			default:
				seen.Store(r.URL.Path+" sound", true)
			}
		}
	}))
	t.Cleanup(server.Close)
	base, folder := "ws"+strings.TrimPrefix(server.URL, "http"), t.TempDir()
	await := func(key string) {
		require.Eventually(t, func() bool { _, ok := seen.Load(key); return ok }, patience(t), 50*time.Millisecond, key)
	}
	nodes := startMeshWith(t, func(c *node.Config) {
		c.Media.Recording.Storage.Folder, c.Media.Recording.Composers = folder, 2
		c.Media.Recording.WebhookNetworks = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	}, "us-east", "eu-west")
	egress := repeatingEgress(t, nodes[1].http())
	publications, _ := join(t, nodes[0], "r", "alice", personOptions{manual: true, silent: true}).bot(t)

	var track *livekit.EgressInfo
	require.Eventually(t, func() bool { // the other node has to learn of the track
		track, _ = egress.StartTrackEgress(t.Context(), &livekit.TrackEgressRequest{
			RoomName: "r", TrackId: publications[0].SID(), Output: &livekit.TrackEgressRequest_WebsocketUrl{WebsocketUrl: base + "/track"},
		})
		return track != nil
	}, patience(t), 50*time.Millisecond)
	require.Equal(t, base+"/{redacted}", track.StreamResults[0].Url)
	room, err := egress.StartRoomCompositeEgress(t.Context(), &livekit.RoomCompositeEgressRequest{
		RoomName: "r", AudioOnly: true, AudioMixing: livekit.AudioMixing_DUAL_CHANNEL_AGENT,
		FileOutputs: []*livekit.EncodedFileOutput{{Filepath: "call.mp3"}}, StreamOutputs: []*livekit.StreamOutput{{Protocol: livekit.StreamProtocol_RTMP}},
	})
	require.NoError(t, err)
	await("/track sound")
	publications[0].SetMuted(true)
	_, err = egress.UpdateStream(t.Context(), &livekit.UpdateStreamRequest{EgressId: room.EgressId, AddOutputUrls: []string{base + "/room"}})
	require.NoError(t, err)
	await(`/track {"muted":true}`)
	await("/room sound")
	room, err = egress.UpdateStream(t.Context(), &livekit.UpdateStreamRequest{EgressId: room.EgressId, RemoveOutputUrls: []string{base + "/room"}})
	require.NoError(t, err)
	require.Equal(t, livekit.EgressStatus_EGRESS_ACTIVE, room.Status, "the file goes on")
	require.Equal(t, livekit.StreamInfo_FINISHED, room.StreamResults[0].Status)
	await("/room closed")

	for _, id := range []string{track.EgressId, room.EgressId} {
		_, err := egress.StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: id})
		require.NoError(t, err)
		info := awaitEnd(t, egress, id)
		require.Equal(t, livekit.EgressStatus_EGRESS_COMPLETE, info.Status, info.Error)
		require.Equal(t, livekit.StreamInfo_FINISHED, info.StreamResults[0].Status, info.StreamResults[0].Error)
	}
	await("/track closed")
	file, err := os.Stat(filepath.Join(folder, "call.mp3"))
	require.NoError(t, err)
	require.Positive(t, file.Size())
}
