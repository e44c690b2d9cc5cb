package test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// answers checks the status of a request with a token.
func (n *testNode) answers(t *testing.T, want int, jwt, route, body string) {
	t.Helper()
	method, path, _ := strings.Cut(route, " ")
	status, text := n.ask(t, jwt, method, path, body)
	assert.Equal(t, want, status, "%s at %s: %s", route, n.cfg.ID, text)
}

// keepsOut checks that no way into a room is open to a token.
func (n *testNode) keepsOut(t *testing.T, jwt, why string) {
	t.Helper()
	assert.Contains(t, n.mayJoin(t, jwt), why, n.cfg.ID)
	for _, query := range []string{"", "&reconnect=1&sid=PA_earlier"} {
		ws, res, _ := websocket.Dial(t.Context(), n.url+"/rtc?protocol=16&access_token="+jwt+query, nil)
		if ws != nil {
			_ = ws.CloseNow()
		}
		assert.Equal(t, http.StatusForbidden, res.StatusCode, "%s at %s", query, n.cfg.ID)
	}
	for _, route := range []string{"POST /whip/v1", "POST /whep/v1", "POST /v1/edge"} {
		n.answers(t, http.StatusForbidden, jwt, route, "")
	}
}

// signalling is a client that joins a room without media.
type signalling struct {
	ws     *websocket.Conn
	joined *livekit.JoinResponse
	next   string // the token for its next connection
}

func (n *testNode) signalAs(t *testing.T, jwt string) *signalling {
	t.Helper()
	ws, _, err := websocket.Dial(t.Context(), n.url+"/rtc?protocol=16&access_token="+jwt, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = ws.CloseNow() })
	s := &signalling{ws: ws}
	s.joined = s.await(t, func(m *livekit.SignalResponse) bool { return m.GetJoin() != nil }).GetJoin()
	s.awaitToken(t)
	return s
}

func (s *signalling) await(t *testing.T, wanted func(*livekit.SignalResponse) bool) *livekit.SignalResponse {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience(t))
	defer cancel()
	for {
		_, raw, err := s.ws.Read(ctx)
		require.NoError(t, err)
		m := new(livekit.SignalResponse)
		require.NoError(t, proto.Unmarshal(raw, m))
		if wanted(m) {
			return m
		}
	}
}

func (s *signalling) awaitToken(t *testing.T) {
	t.Helper()
	s.next = s.await(t, func(m *livekit.SignalResponse) bool { return m.GetRefreshToken() != "" }).GetRefreshToken()
}

func (s *signalling) awaitLeave(t *testing.T) livekit.DisconnectReason {
	t.Helper()
	return s.await(t, func(m *livekit.SignalResponse) bool { return m.GetLeave() != nil }).GetLeave().GetReason()
}

func claimsOf(t *testing.T, jwt string) *token.Claims {
	t.Helper()
	c, err := token.Verify(token.Keys{testKey: testSecret}, jwt, time.Now())
	require.NoError(t, err)
	return c
}

// startCalls runs two nodes that hand out no tokens and let everybody record, and creates users.
func startCalls(t *testing.T, users ...string) (us, eu *testNode) {
	nodes := startMeshWith(t, func(c *node.Config) {
		c.HTTP.OpenTokens, c.Media.Recording.Anyone, c.Limits.JoinsPerParticipant = false, true, 0
	}, "us-east", "eu-west")
	for _, user := range users {
		require.Eventually(t, func() bool { return nodes[1].asUser(t, user, "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)
	}
	return nodes[0], nodes[1]
}

// prepareToken returns the token of the ring that waits for a user.
func (n *testNode) prepareToken(t *testing.T, user string) string {
	t.Helper()
	inbox, _, err := websocket.Dial(t.Context(), n.url+"/v1/inbox?device=phone&access_token="+userToken(t, user), nil)
	require.NoError(t, err)
	defer func() { _ = inbox.CloseNow() }()
	for {
		var m struct{ Prepare callAnswer }
		require.NoError(t, wsjson.Read(t.Context(), inbox, &m))
		if m.Prepare.Token != "" {
			return m.Prepare.Token
		}
	}
}

func TestTokensAreNotRenewedBeyondTheirEnd(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east")[0]
		sign := func(ttl, age time.Duration) string {
			jwt, err := token.Mint(testKey, testSecret, token.Claims{
				Identity: "alice", Grant: token.Grant{RoomJoin: true, Room: "r", RoomAdmin: true, RoomCreate: true},
			}, ttl, time.Now().Add(-age))
			require.NoError(t, err)
			return jwt
		}
		expired := sign(time.Hour, time.Hour+50*time.Second)
		assert.Equal(t, claimsOf(t, expired).Expires, claimsOf(t, derive(t, n, expired)).Expires)

		next := claimsOf(t, n.signalAs(t, sign(time.Minute, 0)).next)
		assert.WithinDuration(t, time.Now().Add(10*time.Minute), next.Expires, 2*time.Second)
		assert.Equal(t, token.Grant{RoomJoin: true, Room: "r"}, next.Grant, "the added time is for reconnecting")

		for _, ttl := range []time.Duration{time.Hour, 24 * time.Hour} {
			long := sign(ttl, 0)
			client := n.signalAs(t, long)
			next = claimsOf(t, client.next)
			assert.Equal(t, claimsOf(t, long).Expires, next.Expires)
			assert.True(t, next.Grant.RoomAdmin)

			_, err := lksdk.NewRoomServiceClient(n.http(), testKey, testSecret).MoveParticipant(t.Context(),
				&livekit.MoveParticipantRequest{Room: "r", Identity: "alice", DestinationRoom: "other"})
			require.NoError(t, err)
			client.awaitToken(t)
			assert.Equal(t, claimsOf(t, long).Expires, claimsOf(t, client.next).Expires, "the token for another room")
		}
	})
}

func TestTokenOfARingOnlyWaits(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		us, eu := startCalls(t, "bob", "carol", "dave", "erin")
		c := us.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob","carol","dave","erin"]}`)
		bob, carol, dave := eu.prepareToken(t, "bob"), eu.prepareToken(t, "carol"), eu.prepareToken(t, "dave")
		noRecordings := func(jwt string) {
			for _, route := range []string{"GET /v1/recordings", "POST /v1/recordings", "POST /v1/recordings/EG_x/stop", "DELETE /v1/recordings/EG_x", "PUT /v1/recordings/consent"} {
				eu.answers(t, http.StatusForbidden, jwt, route, `{"layout":"none"}`)
			}
		}
		waiting := eu.signalAs(t, bob)
		noRecordings(bob)
		eu.answers(t, http.StatusOK, c.Token, "GET /v1/recordings", "")

		eu.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/decline", "")
		assert.Equal(t, livekit.DisconnectReason_PARTICIPANT_REMOVED, waiting.awaitLeave(t))
		noRecordings(bob)

		accepted := eu.asUser(t, "carol", "POST", "/v1/calls/"+c.ID+"/accept", `{"device":"phone","prepared":true}`)
		assert.Equal(t, "success", us.mayJoin(t, carol))
		eu.asUser(t, "carol", "POST", "/v1/calls/"+c.ID+"/leave", "")
		eu.answers(t, http.StatusOK, accepted.Token, "GET /v1/recordings", "")
		eu.answers(t, http.StatusForbidden, accepted.Token, "DELETE /v1/recordings/EG_x", "")

		eu.asUser(t, "dave", "PUT", "/v1/users/me", `{"blocked":["alice"]}`)
		for _, n := range []*testNode{us, eu} {
			for _, jwt := range []string{bob, waiting.next, carol, accepted.Token} {
				n.keepsOut(t, jwt, "the user is not in the call")
			}
			n.keepsOut(t, dave, "does not ring")
		}
		eu.answers(t, http.StatusConflict, userToken(t, "dave"), "POST /v1/calls/"+c.ID+"/accept", "")

		us.asUser(t, "alice", "POST", "/v1/calls/"+c.ID+"/invite", `{"to":["carol"]}`)
		eu.keepsOut(t, accepted.Token, "has not answered")
	})
}

func TestTokensEndWithTheirCall(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		us, eu := startCalls(t, "bob")
		c := us.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
		prepare := eu.prepareToken(t, "bob")
		bob := eu.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/accept", "")
		client, guest := eu.signalAs(t, bob.Token), mintFor(t, c.Room, token.Claims{Identity: "guest"})
		earlier := mintFor(t, c.Room, token.Claims{Identity: "bob", Attributes: map[string]string{mesh.UserAttribute: "bob"}}) // as earlier releases make it
		us.asUser(t, "alice", "POST", "/v1/calls/"+c.ID+"/leave", "")
		client.awaitLeave(t)
		eu.asUser(t, "bob", "PUT", "/v1/users/me", `{"blocked":["alice"]}`)
		for _, after := range []time.Duration{0, 130 * time.Second} { // nodes forget a call after two minutes
			time.Sleep(after)
			for _, n := range []*testNode{us, eu} {
				for _, jwt := range []string{c.Token, bob.Token, client.next, prepare, earlier, guest} {
					n.keepsOut(t, jwt, "the call has ended")
				}
				n.answers(t, http.StatusOK, bob.Token, "GET /v1/recordings", "")
				n.answers(t, http.StatusNotFound, bob.Token, "DELETE /v1/recordings/EG_x", "")
				n.answers(t, http.StatusForbidden, bob.Token, "POST /v1/recordings", `{"layout":"none"}`)
				n.answers(t, http.StatusForbidden, prepare, "GET /v1/recordings", "")
			}
		}
		var details struct {
			Token string `json:"recordings_token"`
		}
		_, text := eu.ask(t, userToken(t, "bob"), "GET", "/v1/calls/"+c.ID, "")
		require.NoError(t, json.Unmarshal([]byte(text), &details))
		us.answers(t, http.StatusOK, details.Token, "GET /v1/recordings", "")
		us.answers(t, http.StatusNotFound, details.Token, "DELETE /v1/recordings/EG_x", "")
		for _, route := range []string{"POST /v1/recordings", "POST /v1/recordings/EG_x/stop", "PUT /v1/recordings/consent"} {
			us.answers(t, http.StatusUnauthorized, details.Token, route, "")
		}
		assert.Contains(t, us.mayJoin(t, details.Token), "roomJoin")
		assert.Greater(t, time.Until(claimsOf(t, client.next).Expires), 5*time.Hour, "composing a recording may take long")
		for _, room := range []string{"call-42", "call-0198c0de-0000-7000-8000-000000000000"} {
			assert.Equal(t, "success", eu.mayJoin(t, mintFor(t, room, token.Claims{Identity: "bob"})), "a room of the application")
		}
	})
}

func TestCallOutlastsTheRestartOfTheOnlyNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east")[0]
		require.Eventually(t, func() bool { return n.asUser(t, "bob", "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)
		c := n.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
		alice := n.signalAs(t, c.Token)
		bob := n.signalAs(t, n.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/accept", "").Token)
		n.stop()

		n = runNode(t, n.cfg)
		n.signalAs(t, alice.next)
		back := n.signalAs(t, bob.next)
		time.Sleep(3 * time.Second) // who may not be there is removed within a second
		there, err := lksdk.NewRoomServiceClient(n.http(), testKey, testSecret).ListParticipants(t.Context(), &livekit.ListParticipantsRequest{Room: c.Room})
		require.NoError(t, err)
		require.Len(t, there.GetParticipants(), 2)
		n.asUser(t, "alice", "POST", "/v1/calls/"+c.ID+"/leave", "")
		back.awaitLeave(t)
		n.stop()

		n = runNode(t, n.cfg)
		time.Sleep(10 * time.Second) // without a quorum the answer is "try again"
		n.keepsOut(t, back.next, "the call has ended")
	})
}

func TestRemovedUserNeedsANewInvitation(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		us, eu := startCalls(t, "bob", "carol")
		c := us.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob","carol"]}`)
		accept, service := "/v1/calls/"+c.ID+"/accept", lksdk.NewRoomServiceClient(us.http(), testKey, testSecret)
		for _, prepared := range []bool{false, true} { // the identity then has a suffix
			body := fmt.Sprintf(`{"device":"phone","prepared":%t}`, prepared)
			bob := eu.asUser(t, "bob", "POST", accept, body)
			client := eu.signalAs(t, bob.Token)
			time.Sleep(time.Second)
			_, err := service.RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: c.Room, Identity: "bob", RevokeTokenTs: time.Now().Unix()})
			require.NoError(t, err)
			status, text := eu.ask(t, userToken(t, "bob"), "POST", accept, body)
			require.Equal(t, http.StatusConflict, status, text)
			assert.Equal(t, livekit.DisconnectReason_PARTICIPANT_REMOVED, client.awaitLeave(t))
			eu.answers(t, http.StatusUnauthorized, bob.Token, "GET /v1/recordings", "")
			us.asUser(t, "alice", "POST", "/v1/calls/"+c.ID+"/invite", `{"to":["bob"]}`)
		}
		eu.signalAs(t, eu.asUser(t, "bob", "POST", accept, "").Token)
	})
}

// choose returns the token that the holder of a link gets for an identity.
func (n *testNode) choose(t *testing.T, link, identity string) string {
	t.Helper()
	status, text := n.ask(t, link, "POST", "/v1/edge", `{"participant_identity":"`+identity+`"}`)
	require.Equal(t, http.StatusCreated, status, text)
	var a callAnswer
	require.NoError(t, json.Unmarshal([]byte(text), &a))
	return a.Token
}

func TestGuestTakesNobodysIdentity(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		us, eu := startCalls(t, "bob")
		const agree, yes = "PUT /v1/recordings/consent", `{"consent":true}`
		link := mintFor(t, "r", token.Claims{})
		early, first, second := eu.choose(t, link, "alice"), eu.choose(t, link, "guest"), eu.choose(t, link, "guest")
		us.signalAs(t, mintFor(t, "r", token.Claims{Identity: "alice"}))
		assert.Contains(t, eu.mayJoin(t, early), "somebody else", "before the room has an owner")
		guest := us.signalAs(t, first)
		eu.knows(t, "r")
		for _, n := range []*testNode{us, eu} {
			n.answers(t, http.StatusForbidden, link, "POST /v1/edge", `{"participant_identity":"alice"}`)
			for _, jwt := range []string{early, second} {
				n.answers(t, http.StatusForbidden, jwt, agree, yes)
				n.keepsOut(t, jwt, "somebody else")
			}
			for _, jwt := range []string{first, guest.next} {
				n.answers(t, http.StatusNoContent, jwt, agree, yes)
				assert.Equal(t, "success", n.mayJoin(t, jwt))
			}
		}

		c := us.asUser(t, "carol", "POST", "/v1/calls", `{"to":["bob"]}`)
		link = mintFor(t, c.Room, token.Claims{})
		for _, identity := range []string{"bob", "bob#phone", "carol"} {
			eu.answers(t, http.StatusForbidden, link, "POST /v1/edge", `{"participant_identity":"`+identity+`"}`)
		}
		eu.signalAs(t, eu.choose(t, link, "bobby"))
	})
}

func TestAgreementBelongsToASession(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMeshWith(t, func(c *node.Config) { c.Limits.JoinsPerParticipant = 0 }, "us-east")[0]
		for answer, kept := range map[bool]string{true: "", false: mesh.ConsentNo} {
			room, body := fmt.Sprint(answer), fmt.Sprintf(`{"consent":%t}`, answer)
			jwt := mintFor(t, room, token.Claims{Identity: "alice"})
			first := n.signalAs(t, jwt)
			n.knows(t, mesh.RoomName(room))
			n.answers(t, http.StatusNoContent, first.next, "PUT /v1/recordings/consent", body)
			first.awaitToken(t)
			for _, again := range []string{jwt, first.next} {
				assert.Equal(t, kept, n.signalAs(t, again).joined.Participant.Attributes[mesh.ConsentAttribute])
			}
			time.Sleep(time.Second)
			n.answers(t, http.StatusForbidden, first.next, "PUT /v1/recordings/consent", `{"consent":true}`)
		}
		ahead := mintFor(t, "r", token.Claims{Identity: "alice", Attributes: map[string]string{mesh.ConsentAttribute: mesh.ConsentYes}})
		assert.Equal(t, mesh.ConsentYes, n.signalAs(t, n.signalAs(t, ahead).next).joined.Participant.Attributes[mesh.ConsentAttribute], "the backend has asked")
	})
}

func TestJoinResponseHasThePresentMetadata(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "ap-south", "sa-east")
		service := lksdk.NewRoomServiceClient(nodes[1].http(), testKey, testSecret)
		metadataAt := func(n *testNode, room, who string) string {
			return n.signalAs(t, mintFor(t, room, token.Claims{Identity: mesh.Identity(who)})).joined.Room.Metadata
		}
		update := func(room, metadata string) {
			_, err := service.UpdateRoomMetadata(t.Context(), &livekit.UpdateRoomMetadataRequest{Room: room, Metadata: metadata})
			require.NoError(t, err)
		}
		_, err := service.CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "created", Metadata: "first"})
		require.NoError(t, err)
		assert.Equal(t, "first", metadataAt(nodes[3], "created", "alice"))

		metadataAt(nodes[0], "joined", "alice")
		for i, n := range []*testNode{nodes[2], nodes[3], nodes[1], nodes[2]} {
			update("joined", "outdated")
			update("joined", fmt.Sprint(i))
			assert.Equal(t, fmt.Sprint(i), metadataAt(n, "joined", fmt.Sprint("guest", i)), n.cfg.ID)
		}
	})
}
