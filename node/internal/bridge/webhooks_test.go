package bridge

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/sfu/directory"
)

// LiveKit's SDKs can read every event, and one that is announced again has the same ID.
func TestWebhookEvents(t *testing.T) {
	require.Len(t, eventNames, int(directory.SourceUnpublished))
	p := mesh.Participant{ID: "PA_1", Identity: "alice", Name: "Alice", State: mesh.StateActive, Metadata: "m"}
	s := mesh.Source{ID: "TR_1", Kind: mesh.Video, Type: mesh.SourceCamera}
	seen := map[string]bool{}
	for _, name := range eventNames {
		room := api.RoomInfo{Room: mesh.Room{Name: "red", ID: "RM_1"}, Participants: 1}
		e := api.RoomEvent{Name: name, Time: time.Unix(100, 0), Room: room}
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
		require.Equal(t, []any{id, name, int64(100), "red", "RM_1"},
			[]any{got.Id, got.Event, got.CreatedAt, got.Room.Name, got.Room.Sid})
		require.Equal(t, e.Participant != nil, got.Participant.GetIdentity() == "alice")
		require.Equal(t, e.Source != nil, got.Track.GetSource() == livekit.TrackSource_CAMERA)
		e.Time = time.Unix(200, 0)
		again, _, err := e.Webhook()
		require.NoError(t, err)
		require.Equal(t, id, again)
	}
}
