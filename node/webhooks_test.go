package node

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/sfu/directory"
)

func TestWebhookOfThisNode(t *testing.T) {
	c := DefaultConfig()
	c.HTTP.Listen, c.HTTP.ClientURL = netip.MustParseAddrPort("0.0.0.0:7880"), "wss://us-east-1.example.org"
	c.Media.Addresses = []netip.Addr{netip.MustParseAddr("203.0.113.10")}
	for url, own := range map[string]bool{
		"http://127.0.0.1:7880/x": true, "http://localhost:7880": true, "http://203.0.113.10:7880": true, "https://us-east-1.example.org/hooks": true,
		"http://127.0.0.1:3000/x": false, "http://203.0.113.11:7880": false, "https://app.example.org/hooks": false,
	} {
		c.Webhooks = []Webhook{{URL: url}}
		require.Equal(t, own, len(c.WebhookWarnings()) == 1, url)
	}
}

func TestNodeIsNoWebhookReceiver(t *testing.T) {
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader("{}"))
	require.False(t, misdirected(httptest.NewRecorder(), r))
	r.Header.Set("Content-Type", webhook.ContentType)
	w := httptest.NewRecorder()
	require.True(t, misdirected(w, r))
	require.Equal(t, http.StatusMisdirectedRequest, w.Code)
}

// LiveKit's SDKs can read every event, and one that is announced again has the same ID.
func TestWebhookEvents(t *testing.T) {
	require.Len(t, eventNames, int(directory.SourceUnpublished))
	p := mesh.Participant{ID: "PA_1", Identity: "alice", Name: "Alice", State: mesh.StateActive, Metadata: "m"}
	s := mesh.Source{ID: "TR_1", Kind: mesh.Video, Type: mesh.SourceCamera}
	seen := map[string]bool{}
	for _, name := range eventNames {
		e := api.RoomEvent{Name: name, Time: time.Unix(100, 0), Room: api.RoomInfo{Room: mesh.Room{Name: "red", ID: "RM_1"}, Participants: 1}}
		if !strings.HasPrefix(name, "room") {
			e.Participant = &p
		}
		if strings.HasPrefix(name, "track") {
			e.Source = &s
		}
		id, body, err := e.Webhook()
		require.NoError(t, err)
		require.True(t, json.Valid(body))
		require.False(t, seen[id])
		seen[id] = true
		var got livekit.WebhookEvent
		require.NoError(t, protojson.Unmarshal(body, &got))
		require.Equal(t, []any{id, name, int64(100), "red", "RM_1"}, []any{got.Id, got.Event, got.CreatedAt, got.Room.Name, got.Room.Sid})
		require.Equal(t, e.Participant != nil, got.Participant.GetIdentity() == "alice")
		require.Equal(t, e.Source != nil, got.Track.GetSource() == livekit.TrackSource_CAMERA)
		e.Time = time.Unix(200, 0)
		again, _, err := e.Webhook()
		require.NoError(t, err)
		require.Equal(t, id, again)
	}
}
