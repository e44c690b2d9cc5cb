package test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

type callAnswer struct {
	ID, Room, Outcome, Cause string
	Token                    string `json:"participant_token"`
}

func userToken(t *testing.T, user string) string {
	raw, err := token.Mint(testKey, testSecret, token.Claims{Identity: mesh.Identity(user)}, time.Hour, time.Now())
	require.NoError(t, err)
	return raw
}

func (n *testNode) asUser(t *testing.T, user, method, path, body string) (a callAnswer) {
	t.Helper()
	if status, text := n.ask(t, userToken(t, user), method, path, body); status < 300 {
		require.NoError(t, json.Unmarshal([]byte(text), &a))
	}
	return a
}

// A device that has connected while it rings neither gets nor gives media before it accepts, even if it sends.
func TestDeviceThatRingsIsCutOff(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		ctx, cancel := context.WithTimeout(t.Context(), 10*patience(t))
		defer cancel()
		for _, single := range []bool{true, false} {
			callee := fmt.Sprint("bob-", single)
			require.Eventually(t, func() bool { return eu.asUser(t, callee, "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)
			inbox, _, err := websocket.Dial(ctx, eu.url+"/v1/inbox?device=phone&access_token="+userToken(t, callee), nil)
			require.NoError(t, err)
			defer func() { _ = inbox.CloseNow() }()

			c := us.asUser(t, "alice", "POST", "/v1/calls", `{"to":["`+callee+`"]}`)
			alice := joinWith(t, us, c.Token, "alice", personOptions{})
			var ring struct{ Prepare callAnswer }
			require.NoError(t, wsjson.Read(ctx, inbox, &ring))
			bob := joinWith(t, eu, ring.Prepare.Token, callee, personOptions{single: single})
			bob.name = bob.LocalParticipant.Identity()
			guest := join(t, eu, c.Room, "guest", personOptions{silent: true})
			guest.gets(t, alice)
			require.NoError(t, alice.LocalParticipant.PublishDataPacket(lksdk.UserData([]byte("secret")), lksdk.WithDataPublishReliable(true)))
			require.Eventually(t, func() bool { return len(guest.messages()) == 1 }, patience(t), 10*time.Millisecond)
			guest.gets(t, alice)
			require.Zero(t, bob.counter("alice", "audio").Load()+bob.counter("alice", "video").Load()+alice.counter(bob.name, "audio").Load()+int64(len(bob.messages())))

			eu.asUser(t, callee, "POST", "/v1/calls/"+c.ID+"/accept", `{"device":"phone","prepared":true}`)
			bob.gets(t, alice)
			alice.gets(t, bob)

			allow(t, us, c.Room, "alice", &livekit.ParticipantPermission{Hidden: true})
			require.Eventually(t, func() bool {
				before := alice.counter(bob.name, "audio").Load()
				time.Sleep(300 * time.Millisecond)
				return alice.counter(bob.name, "audio").Load() == before
			}, patience(t), time.Millisecond, "a user who loses the permission to subscribe is not taken for one that rings")

			us.asUser(t, "alice", "POST", "/v1/calls/"+c.ID+"/leave", "")
			require.Equal(t, "completed", eu.asUser(t, callee, "POST", "/v1/calls/"+c.ID+"/leave", "").Outcome)
			select {
			case <-guest.left:
			case <-ctx.Done():
				t.Fatal("the room has not ended with its call")
			}
		}
	})
}

func TestLiveCallsAreCountedAtEveryNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		us, eu := startCalls(t, "bob")
		counts := func() []float64 {
			time.Sleep(10 * time.Second) // Gossip carries the numbers.
			return []float64{counter(t, us, "meridian_calls_live"), counter(t, eu, "meridian_calls_live")}
		}
		c := us.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
		require.Equal(t, []float64{1, 1}, counts())
		us.asUser(t, "alice", "POST", "/v1/calls/"+c.ID+"/cancel", "")
		require.Equal(t, []float64{0, 0}, counts())
	})
}
