package test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/livekit/protocol/auth"
	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// matrixName returns what lk-jwt-service calls a room or a participant: the SHA-256 of its parts as a JSON array, in base64 with + and /.
func matrixName(parts ...string) string {
	text, _ := json.Marshal(parts)
	sum := sha256.Sum256(text)
	return base64.RawStdEncoding.EncodeToString(sum[:])
}

// verifiedEvent reads a webhook with the checks of LiveKit's SDKs: the signature of its token, and the digest of its body in that token.
func verifiedEvent(r *http.Request, secret string) (*livekit.WebhookEvent, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	verifier, err := auth.ParseAPIToken(r.Header.Get("Authorization"))
	if err != nil {
		return nil, err
	}
	_, claims, err := verifier.Verify(secret)
	if err != nil {
		return nil, err
	}
	if sum := sha256.Sum256(body); claims.Sha256 != base64.StdEncoding.EncodeToString(sum[:]) {
		return nil, errors.New("the digest is that of another body")
	}
	e := new(livekit.WebhookEvent)
	return e, protojson.Unmarshal(body, e)
}

// The requests of Element Call's lk-jwt-service, in its order (github.com/element-hq/lk-jwt-service at a375b130: handler.go and helper.go). It
// signs a token for every user, but creates the room only for users of its own homeserver. To end a user's membership in time, it then looks for
// the participant, and follows the webhooks.
func TestMatrix(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		var mu sync.Mutex
		seen := map[string]livekit.DisconnectReason{} // by event, room and identity
		service := testbubble.Serve(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			e, err := verifiedEvent(r, testSecret)
			if assert.NoError(t, err) && assert.NotNil(t, e.Room, "the service reads the room of every event") {
				mu.Lock()
				defer mu.Unlock()
				seen[e.Event+e.Room.Name+e.Participant.GetIdentity()] = e.Participant.GetDisconnectReason()
			}
		}))
		nodes := startMeshWith(t, func(c *node.Config) {
			c.Rooms.NoAutoCreate, c.Webhooks = true, []node.Webhook{{URL: service.URL + "/sfu_webhook", Key: testKey}}
		}, "us-east", "eu-west")
		home, abroad := nodes[0], nodes[1]
		api := lksdk.NewRoomServiceClient(home.url, testKey, testSecret) // the service has only the URL of the WebSocket

		room := matrixName("!standup:home.test", "m.call#ROOM")
		for !strings.Contains(room, "/") || !strings.Contains(room, "+") { // about every fourth name has both
			room = matrixName(room)
		}
		alice, bob := matrixName("@alice:home.test", "PHONE", "1"), matrixName("@bob:other.test", "LAPTOP", "2")
		carol := "@carol:home.test:TABLET" // the form of the older route, /sfu/get
		tokenOf := func(identity string) string {
			grant := &auth.VideoGrant{RoomJoin: true, Room: room, CanPublish: new(true), CanSubscribe: new(true), CanUpdateOwnMetadata: new(true)}
			jwt, err := auth.NewAccessToken(testKey, testSecret).SetVideoGrant(grant).SetIdentity(identity).SetValidFor(time.Hour).ToJWT()
			require.NoError(t, err)
			return jwt
		}
		create := func() *livekit.Room {
			r, err := api.CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: room, EmptyTimeout: 300, DepartureTimeout: 20})
			require.NoError(t, err)
			return r
		}
		lookUp := func(identity string) error {
			_, err := api.GetParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: room, Identity: identity})
			return err
		}
		heard := func(event, identity string) (reason livekit.DisconnectReason) {
			require.Eventually(t, func() (ok bool) {
				mu.Lock()
				defer mu.Unlock()
				reason, ok = seen[event+room+identity]
				return ok
			}, patience(t), 100*time.Millisecond, "%s of %q", event, identity)
			return reason
		}
		const absent = "twirp error not_found" // any other error means to the service that it cannot tell

		require.Contains(t, abroad.mayJoin(t, tokenOf(bob)), noSuchRoom, "a user of another homeserver cannot open the room")
		require.Error(t, abroad.connect(t, tokenOf(bob)))
		require.ErrorContains(t, lookUp(alice), absent)

		forAlice, began := tokenOf(alice), time.Now().Unix()
		first := create()
		require.GreaterOrEqual(t, first.CreationTime, began, "by which the service tells a new room from an open one")
		require.LessOrEqual(t, first.CreationTime, time.Now().Unix())
		require.ErrorContains(t, lookUp(alice), absent)
		a := joinWith(t, home, forAlice, alice, personOptions{})
		require.NoError(t, lookUp(alice))
		heard("participant_joined", alice)

		b := joinWith(t, abroad, tokenOf(bob), bob, personOptions{})
		b.gets(t, a)
		a.gets(t, b)

		forCarol, again := tokenOf(carol), create()
		require.Equal(t, []any{first.Sid, first.CreationTime}, []any{again.Sid, again.CreationTime})
		c := joinWith(t, home, forCarol, carol, personOptions{silent: true})
		c.gets(t, a, b)

		for _, p := range []*person{a, b, c} {
			p.Disconnect()
			require.Equal(t, livekit.DisconnectReason_CLIENT_INITIATED, heard("participant_left", p.name))
			require.ErrorContains(t, lookUp(p.name), absent)
		}
		heard("room_finished", "")
		require.Eventually(t, func() bool { return strings.Contains(abroad.mayJoin(t, tokenOf(bob)), noSuchRoom) }, time.Second, 100*time.Millisecond)
		require.NotEqual(t, first.Sid, create().Sid)
		require.NoError(t, abroad.connect(t, tokenOf(bob)))
	})
}
