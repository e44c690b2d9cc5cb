package test

import (
	"cmp"
	"net/http"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

type meetingAnswer struct {
	callAnswer
	Code, Guest string
	GuestToken  string `json:"guest_token"`
}

// post sends a request that has to succeed. jwt may be empty.
func (n *testNode) post(t *testing.T, jwt, path, body string) (a meetingAnswer) {
	t.Helper()
	require.NoError(t, n.apiClient(jwt).Call(t.Context(), http.MethodPost, path, body, &a))
	return a
}

// hearsNoMore waits until no sound of a participant arrives while the picture goes on.
func (p *person) hearsNoMore(t *testing.T, of *person) {
	t.Helper()
	require.Eventually(t, func() bool {
		sound, picture := p.counter(of.name, "audio").Load(), p.counter(of.name, "video").Load()
		time.Sleep(time.Second)
		return p.counter(of.name, "audio").Load() == sound && p.counter(of.name, "video").Load() > picture
	}, patience(t), time.Millisecond)
}

// mayPublish announces a source, and reports whether the node takes it.
func (s *signalling) mayPublish(t *testing.T, kind livekit.TrackType, source livekit.TrackSource) bool {
	t.Helper()
	raw, err := proto.Marshal(&livekit.SignalRequest{Message: &livekit.SignalRequest_AddTrack{
		AddTrack: &livekit.AddTrackRequest{Cid: kind.String() + source.String(), Type: kind, Source: source},
	}})
	require.NoError(t, err)
	require.NoError(t, s.ws.Write(t.Context(), websocket.MessageBinary, raw))
	return s.await(t, func(m *livekit.SignalResponse) bool {
		s.next = cmp.Or(m.GetRefreshToken(), s.next)
		return m.GetTrackPublished() != nil || m.GetRequestResponse() != nil
	}).GetTrackPublished() != nil
}

func TestNodesEnforceWhatAHostDecides(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		us, eu := startCalls(t, "alice")
		host := userToken(t, "alice")
		visit := `{"link":"` + us.post(t, host, "/v1/links", "").Code + `","name":"Gus","device":"phone"}`
		meeting := us.post(t, host, "/v1/meeting/join", visit)
		path := "/v1/calls/" + meeting.ID
		alice := joinWith(t, us, meeting.Token, "alice", personOptions{})

		asked := eu.post(t, "", "/v1/meeting/join", visit)
		require.Empty(t, asked.Token)
		_, err := connectSDK(t, eu.url, asked.GuestToken, lksdk.NewRoomCallback())
		require.Error(t, err, "an SDK skips the waiting room with the guest's token")
		eu.answers(t, http.StatusConflict, asked.GuestToken, "POST "+path+"/accept", `{"device":"phone"}`)
		require.Empty(t, alice.GetRemoteParticipants())

		us.post(t, host, path+"/admit", "")
		first := eu.post(t, asked.GuestToken, path+"/accept", `{"device":"phone"}`).Token
		gus := joinWith(t, eu, first, asked.Guest, personOptions{silent: true})
		gus.bot(t) // It goes on sending whatever it is told.
		alice.gets(t, gus)
		gus.gets(t, alice)
		for _, route := range []string{"GET /v1/recordings", "POST /v1/recordings", "POST /v1/recordings/EG_any/stop"} {
			eu.answers(t, http.StatusForbidden, first, route, "")
		}

		us.post(t, host, path+"/mute", "")
		alice.hearsNoMore(t, gus)
		gus.gets(t, alice)

		sources := func() []livekit.TrackSource { return gus.LocalParticipant.Permissions().GetCanPublishSources() }
		us.post(t, host, path+"/mute", `{"keep":true}`)
		require.Eventually(t, func() bool {
			return len(sources()) == 2 && len(alice.GetParticipantByIdentity(gus.name).TrackPublications()) == 1
		}, patience(t), 10*time.Millisecond)
		require.NotContains(t, sources(), livekit.TrackSource_MICROPHONE)
		us.post(t, host, path+"/allow", "")
		require.Eventually(t, func() bool { return len(sources()) == 0 }, patience(t), 10*time.Millisecond)
		gus.publish(t)
		alice.gets(t, gus)

		us.post(t, host, path+"/mute", `{"keep":true}`)
		again := us.signalAs(t, first)
		for number := range livekit.TrackSource_name {
			require.False(t, again.mayPublish(t, livekit.TrackType_AUDIO, livekit.TrackSource(number)), "sound as %s, with an older token", livekit.TrackSource(number))
		}
		require.True(t, again.mayPublish(t, livekit.TrackType_VIDEO, livekit.TrackSource_CAMERA))
		us.post(t, host, path+"/allow", "")
		again = eu.signalAs(t, again.next)
		require.True(t, again.mayPublish(t, livekit.TrackType_AUDIO, livekit.TrackSource_MICROPHONE), "at another node, with a token from the time of the mute")

		backendToken := func(name string) string {
			raw, err := token.Mint(testKey, testSecret, token.Claims{Identity: mesh.Identity(name), Grant: token.Grant{RoomJoin: true, Room: meeting.Room}}, time.Hour, time.Now())
			require.NoError(t, err)
			return raw
		}
		early := eu.signalAs(t, backendToken("early"))
		eu.post(t, host, path+"/lock", "")
		eu.keepsOut(t, backendToken("late"), "locked")
		eu.signalAs(t, early.next)

		gus = joinWith(t, eu, first, asked.Guest, personOptions{})
		gus.gets(t, alice)
		us.post(t, host, path+"/remove", `{"users":["`+gus.name+`"]}`)
		select {
		case <-gus.left:
		case <-time.After(patience(t)):
			t.Fatal("the guest is still in the room")
		}
		eu.keepsOut(t, first, "removed")
		us.keepsOut(t, again.next, "removed")

		eu.post(t, host, path+"/end", "")
		select {
		case <-alice.left:
		case <-time.After(patience(t)):
			t.Fatal("the room has not ended")
		}
	})
}

func TestOpenTokensDoNotSkipTheWaitingRoom(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMeshWith(t, func(c *node.Config) { c.HTTP.OpenTokens = true }, "us-east")[0]
		require.Eventually(t, func() bool { return n.asUser(t, "alice", "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)
		host := userToken(t, "alice")
		visit := `{"link":"` + n.post(t, host, "/v1/links", "").Code + `","name":"Gus","device":"phone"}`
		meeting := n.post(t, host, "/v1/meeting/join", visit)
		asked := n.post(t, "", "/v1/meeting/join", visit)
		room := `{"room_name":"` + asked.Room + `"`
		n.answers(t, http.StatusForbidden, asked.GuestToken, "POST /v1/edge", room+"}")
		n.answers(t, http.StatusForbidden, "", "POST /v1/edge", room+`,"participant_identity":"alice","participant_attributes":{"`+mesh.UserAttribute+`":"alice"}}`)
		n.answers(t, http.StatusCreated, meeting.Token, "POST /v1/edge", room+"}")
	})
}
