package test

import (
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestErasureReachesWaitingWebhooks(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		const erased, metadata = "erasmus", "born-in-rotterdam"
		var up atomic.Bool
		var mu sync.Mutex
		var events []string
		var bodies string
		receiver := testbubble.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var e livekit.WebhookEvent
			if body, err := signedBody(r); !up.Load() {
				w.WriteHeader(http.StatusServiceUnavailable)
			} else if assert.NoError(t, err) && assert.NoError(t, protojson.Unmarshal(body, &e)) {
				mu.Lock()
				defer mu.Unlock()
				events, bodies = append(events, e.Event+" "+e.GetParticipant().GetIdentity()), bodies+string(body)
			}
		}))
		nodes := startMeshWith(t, func(c *node.Config) { c.Webhooks = []node.Webhook{{URL: receiver.URL}} },
			"us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		require.Eventually(t, func() bool { return eu.asUser(t, "bob", "PUT", "/v1/users/me", "").ID != "" },
			patience(t), 100*time.Millisecond)
		c := us.asUser(t, erased, "POST", "/v1/calls", `{"to":["bob"],"metadata":"`+metadata+`"}`)
		us.asUser(t, erased, "POST", "/v1/calls/"+c.ID+"/leave", "")
		joinWith(t, us, mintFor(t, "r", token.Claims{Identity: "bob"}), "bob", personOptions{silent: true})
		joinWith(t, eu, mintFor(t, "r", token.Claims{Identity: erased, Name: erased, Metadata: metadata}), erased,
			personOptions{silent: true})
		time.Sleep(3 * time.Second)
		_, err := us.roomClient().DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: "r"})
		require.NoError(t, err)
		time.Sleep(3 * time.Second)

		_, receipt := us.ask(t, userToken(t, erased), "DELETE", "/v1/users/me", "")
		assert.Contains(t, receipt, `"webhook_events_waiting":0`)
		for _, n := range nodes {
			files := os.DirFS(filepath.Join(n.cfg.DataDir, "webhooks"))
			names, _ := fs.Glob(files, "*")
			require.NotEmpty(t, names)
			for _, name := range names {
				text, err := fs.ReadFile(files, name)
				require.NoError(t, err)
				assert.NotContains(t, string(text), erased, "%s at %s", name, n.cfg.ID)
			}
		}
		up.Store(true)
		time.Sleep(time.Minute)
		mu.Lock()
		defer mu.Unlock()
		assert.Subset(t, events, []string{
			"call_ringing ", "call_ended ", "participant_joined ", "participant_left ", "participant_left bob",
		})
		assert.NotContains(t, bodies, erased)
		assert.NotContains(t, bodies, metadata)
	})
}
