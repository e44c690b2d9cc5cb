package test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/livekit/protocol/auth"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// signedBody checks a request as the receivers of LiveKit's SDKs do.
func signedBody(r *http.Request) ([]byte, error) {
	signature, err := auth.ParseAPIToken(r.Header.Get("Authorization"))
	if err != nil {
		return nil, err
	}
	_, claims, err := signature.Verify(testSecret)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(r.Body)
	if sum := sha256.Sum256(body); claims.Sha256 != base64.StdEncoding.EncodeToString(sum[:]) {
		return nil, errors.New("the signature is of another body")
	}
	return body, err
}

// The receiver rejects unknown fields, as that of older SDKs does.
func TestBackendFollowsACallAcrossATakeover(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		var mu sync.Mutex
		var events []string
		receiver := testbubble.Serve(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			var e livekit.WebhookEvent
			var c struct{ Room, State, Outcome, Metadata string }
			body, err := signedBody(r)
			if assert.NoError(t, err) && assert.NoError(t, protojson.Unmarshal(body, &e)) && strings.HasPrefix(e.Event, "call_") {
				assert.NoError(t, json.Unmarshal([]byte(e.Room.Metadata), &c))
				assert.Equal(t, c.Room, e.Room.Name)
				mu.Lock()
				defer mu.Unlock()
				events = append(events, strings.Join([]string{e.Event, c.State, c.Outcome, c.Metadata}, " "))
			}
		}))
		nodes := startMeshWith(t, func(c *node.Config) { c.Webhooks = []node.Webhook{{URL: receiver.URL}} }, "us-east", "eu-west", "ap-south")
		us, eu := nodes[0], nodes[1]
		require.Eventually(t, func() bool { return eu.asUser(t, "bob", "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)

		c := us.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"],"metadata":"4711"}`)
		time.Sleep(3 * time.Second)
		kill(t, us)
		eu.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/accept", "")
		eu.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/leave", "")
		time.Sleep(time.Minute) // for repetitions
		mu.Lock()
		defer mu.Unlock()
		require.Equal(t, []string{"call_ringing ringing  4711", "call_answered active  4711", "call_ended ended completed 4711"}, events)
	})
}

// Signalling and agents take their paths under any prefix.
func TestAnyIDWorksInPaths(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east")[0]
		backend, err := token.Mint(testKey, testSecret, token.Claims{Grant: token.Grant{RoomCreate: true}}, time.Hour, time.Now())
		require.NoError(t, err)
		send := func(method, path string) string {
			req, err := http.NewRequest(method, n.http()+path, nil)
			require.NoError(t, err)
			req.Header.Set("Authorization", "Bearer "+backend)
			res, err := http.DefaultClient.Do(req)
			require.NoError(t, err)
			defer func() { _ = res.Body.Close() }()
			body, err := io.ReadAll(res.Body)
			require.NoError(t, err)
			require.Less(t, res.StatusCode, 300, "%s %s: %s", method, path, body)
			return string(body)
		}
		for _, id := range []string{"agent", "rtc", "me", "export", "a/agent", "a/rtc/validate", "a/../b", "50% ü?#", ".", "..", "/"} {
			path, query := "/v1/users/"+url.PathEscape(id), ""
			if strings.Trim(id, "./") == "" {
				path, query = "/v1/users/me", "?user="+url.QueryEscape(id)
			} else {
				send("DELETE", "/v1/devices/"+url.PathEscape(id)+"?user=bob&lost=false")
			}
			for _, request := range [][2]string{{"PUT", path}, {"GET", path}, {"GET", path + "/export"}, {"DELETE", path}} {
				require.Contains(t, send(request[0], request[1]+query), `:"`+id+`"`)
			}
		}
	})
}
