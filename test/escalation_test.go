package test

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// holder is somebody who starts with one secret. The patterns are regular expressions for the rights that
// escalation_probe_test.go finds.
type holder struct {
	name   string
	first  func(w *venue) secret
	shows  string // a right of the first secret, which proves that the probes see it
	meant  []string
	demote bool // A moderator takes the right to publish away, before the removal.
	remove func(x *explorer)
}

const (
	inOurRoom  = `join shop/ours as mallory`
	asListener = `(subscribe|read) shop/ours`
	asSpeaker  = `(send data|publish audio) shop/ours`
	asCamera   = `publish video shop/ours`
	inACall    = `(join|pose) shop/call-\S+ as mallory(#\S+)?`
	asCaller   = `(subscribe|send data|publish audio|publish video|edit self|hide|record) shop/call-\S+`
	asViewer   = `join shop/(ours|call-\S+) as viewer\S+|(hide|subscribe) shop/(ours|call-\S+)|watch`
)

var asUser = []string{
	`user shop/mallory`, `knock at .*`, inACall, asCaller, asViewer,
	`(join|pose) shop/call-\S+ as guest\S+`, `attend shop`,
}

func signed(identity mesh.Identity, g token.Grant) func(*venue) secret {
	return func(w *venue) secret {
		return secret{bearerToken, w.shop.sign(w.t, token.Claims{Identity: identity, Grant: g})}
	}
}

// joining returns a token with which Mallory may join our room, with more grants.
func joining(g token.Grant) func(*venue) secret {
	g.RoomJoin, g.Room = true, "ours"
	return signed("mallory", g)
}

var holders = []holder{
	{name: "nobody", first: func(*venue) secret { return secret{bearerToken, ""} }},
	{
		name: "listener", first: joining(token.Grant{CanPublish: new(false)}), shows: inOurRoom,
		meant: []string{inOurRoom, asListener}, remove: removeFromRooms,
	},
	{
		name: "speaker", first: joining(token.Grant{CanPublishSources: []string{"microphone"}}),
		shows: "publish audio .*", meant: []string{inOurRoom, asListener, asSpeaker},
		demote: true, remove: removeFromRooms,
	},
	{
		name: "participant", first: joining(token.Grant{CanUpdateOwnMetadata: new(true)}), shows: asCamera,
		meant:  []string{inOurRoom, asListener, asSpeaker, asCamera, `edit self shop/ours`},
		demote: true, remove: removeFromRooms,
	},
	{
		name: "recorder", first: joining(token.Grant{RoomRecord: true}), shows: "record shop/ours",
		meant: []string{inOurRoom, asListener, asSpeaker, asCamera, `record shop/ours`}, remove: removeFromRooms,
	},
	{
		name: "agent in a room", first: joining(token.Grant{Agent: true}), shows: "count as agent .*",
		meant:  []string{inOurRoom, asListener, asSpeaker, asCamera, `count as agent shop/ours`},
		remove: removeFromRooms,
	},
	{
		name: "link to a room", first: signed("", token.Grant{RoomJoin: true, Room: "ours"}), shows: "join .*",
		meant:  []string{`join shop/ours as (mallory|bob|carol|guest-\S+)`, asListener, asSpeaker, asCamera},
		remove: removeFromRooms,
	},
	{
		name: "moderator", first: joining(token.Grant{RoomAdmin: true}), shows: "moderate shop/ours",
		meant:  []string{inOurRoom, `pose shop/ours as .*`, moderating("ours"), asViewer},
		remove: removeFromRooms,
	},
	{
		name: "moderator of two rooms", first: joining(token.Grant{RoomAdmin: true, DestinationRoom: "annex"}),
		shows: "moderate shop/ours", remove: removeFromRooms,
		meant: []string{
			`join shop/(ours|annex) as mallory`, `pose shop/(ours|annex) as .*`, moderating("ours"), asViewer,
			`(subscribe|send data|publish \w+|edit self|hide|count as recorder) shop/annex`,
		},
	},
	{
		name: "worker", first: signed("", token.Grant{Agent: true}), shows: "work shop", remove: suspendProject,
		meant: []string{
			`work shop`, `(join|pose) shop/\S+ as .*`,
			`(read|subscribe|send data|publish \w+|edit self|hide|count as \w+) shop/\S+`,
		},
	},
	{
		name: "ingress administrator", first: signed("", token.Grant{IngressAdmin: true}), shows: "ingress shop",
		meant: []string{`ingress shop`, `stream`}, remove: suspendProject,
	},
	{
		name: "backend", first: signed("", token.Grant{RoomCreate: true, RoomList: true, RoomRecord: true}),
		shows: "user shop/bob", remove: suspendProject,
		meant: []string{
			`(create|list) rooms shop`, `attend shop`, `(user|record|read) shop/.*`, `knock at .*`, `(join|pose) shop/call-.*`,
			asCaller, asViewer,
		},
	},
	{
		name: "user", first: func(w *venue) secret { return secret{bearerToken, w.userToken("mallory")} },
		shows: "user shop/mallory", meant: asUser, remove: eraseMallory,
	},
	{name: "member", first: (*venue).member, shows: "user shop/mallory", meant: asUser, remove: eraseMallory},
	{
		name: "caller", first: (*venue).caller, shows: inACall, meant: []string{inACall, asCaller, asViewer},
		remove: removeFromRooms,
	},
	{
		name: "co-host", first: (*venue).coHost, shows: "watch", meant: []string{inACall, asCaller, asViewer},
		remove: func(x *explorer) {
			succeeds[any](x.t, x.nodes[0], x.userToken("carol"), "POST", "/v1/calls/"+x.call+"/remove", `{"users":["mallory"]}`)
		},
	},
	{
		name: "ringing device", first: (*venue).ringing, shows: inACall,
		meant: []string{inACall, asCaller}, remove: removeFromRooms,
	},
	{
		name: "guest", first: func(w *venue) secret { return secret{meetingCode, w.meeting.Code} },
		shows: "attend shop", meant: []string{`knock at carol`, `attend shop`}, remove: withdrawLinks,
	},
	{
		name: "viewer", first: func(w *venue) secret { return secret{watchCode, w.broadcast.Code} },
		shows: "watch", meant: []string{asViewer, `read shop/ours`}, remove: withdrawLinks,
	},
	{
		name: "token of a project", first: func(w *venue) secret { return secret{bearerToken, w.shop.adminToken} },
		shows: "administer shop", meant: []string{anythingOfTheShop}, remove: deleteProject,
	},
	{
		name: "support", first: operatorWith(`"role":"support","project":"shop"`), shows: "sessions shop",
		meant: []string{`sessions shop`, `operator mallory`}, remove: removeOperator,
	},
	{
		name: "project administrator", first: operatorWith(`"role":"project-administrator","project":"shop"`),
		shows: "administer shop", meant: []string{anythingOfTheShop, `operator mallory`},
		remove: func(x *explorer) { removeOperator(x); deleteProject(x) }, // Keys and users belong to the project.
	},
}

const anythingOfTheShop = `[a-z ]+ shop(/.*)?|knock at .*|watch|stream`

func moderating(room string) string {
	return `(moderate|read|subscribe|send data|publish \w+|edit self|hide|count as recorder) shop/` + room
}

// TestARightNeverGrows starts from each kind of secret, sends random requests by HTTP and signalling, and collects
// the tokens, links and keys that the mesh hands out. None may do more than the first was meant to, and none may
// work after a removal. MERIDIAN_SEEDS sets the number of seeds for each kind.
func TestARightNeverGrows(t *testing.T) {
	testneed.WithoutRace(t)
	t.Parallel()
	seeds, err := strconv.ParseUint(os.Getenv("MERIDIAN_SEEDS"), 10, 32)
	if err != nil {
		seeds = 1
	}
	routes := documentedRoutes(t)
	for _, h := range holders {
		for seed := range seeds {
			t.Run(fmt.Sprint(h.name, " ", seed), func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T) { h.check(newExplorer(newVenue(t), routes, seed)) })
			})
		}
	}
}

func (h holder) check(x *explorer) {
	t := x.t
	x.collect(h.first(x.venue), "the first secret")
	x.probeNew()
	for range 4 {
		x.explore(120)
		x.probeNew()
	}
	rights := x.takeRights()
	t.Logf("%d secrets, %d requests accepted, rights: %q", len(x.held()), x.accepted, slices.Sorted(maps.Keys(rights)))
	if h.shows != "" {
		require.NotEmpty(t, matching(rights, h.shows), "the probes do not find %q", h.shows)
	}
	maps.DeleteFunc(rights, func(right, _ string) bool { return matches(right, h.meant...) })
	noRights(t, rights, "the first secret was not meant to give")

	if h.demote {
		x.probeAll()
		x.moderate("UpdateParticipant", "ours", "mallory", `,"permission":{"can_subscribe":true}`)
		x.takeRights()
		x.probeAll()
		noRights(t, matching(x.takeRights(), "publish .*"), "a moderator has taken away")
	}
	if h.remove != nil {
		x.makeRoom()
		x.probeAll()
		h.remove(x)
		time.Sleep(5 * time.Second)
		assert.Empty(t, x.connected(), "connections that outlive the removal")
		x.takeRights()
		x.probeAll()
		noRights(t, x.takeRights(), "the removal has ended")
	}
}

func noRights(t *testing.T, rights map[string]string, why string) {
	t.Helper()
	for _, right := range slices.Sorted(maps.Keys(rights)) {
		t.Errorf("%q is a right that %s; found by %s", right, why, rights[right])
	}
}

func matches(right string, patterns ...string) bool {
	return regexp.MustCompile(`^(` + strings.Join(patterns, "|") + `)$`).MatchString(right)
}

func matching(rights map[string]string, pattern string) map[string]string {
	found := maps.Clone(rights)
	maps.DeleteFunc(found, func(right, _ string) bool { return !matches(right, pattern) })
	return found
}

// venue is a mesh with the holder's project, and with things that are none of the holder's business.
type venue struct {
	t         *testing.T
	nodes     []*testNode
	shop      application
	meeting   struct{ ID, Code string } // Carol's, which runs
	broadcast watchLink                 // of our room
	call      string                    // the ID of Carol's meeting
}

// canary is in the metadata of each room, and so in every answer that shows the room.
var canary = regexp.MustCompile(`canary of (\w+/\w+)`)

func newVenue(t *testing.T) *venue {
	folder := t.TempDir()
	w := &venue{t: t, nodes: startProjectMesh(t, func(c *node.Config) {
		withPasskeys(c)
		c.HTTP.OpenStatus = false
		c.Limits.RequestsPerAddress, c.Limits.JoinsPerParticipant, c.Calls.RingFor = 0, 0, 5*time.Minute
		r := &c.Media.Recording
		r.Compose, r.Storage.Folder = recording.ComposeOnWorker, folder // keeps ffmpeg out of virtual time
	}, "us-east", "eu-west")}
	n := w.nodes[0]
	w.shop = n.newApplication(t, "shop", `"settings":{"passkeys":{"url":"`+passkeysPage+`"}}`)
	for _, room := range []struct {
		app  application
		name string
	}{{w.shop, "ours"}, {w.shop, "theirs"}, {defaultApplication, "ours"}} {
		body := fmt.Sprintf(`{"name":%q,"empty_timeout":3600,"metadata":"canary of %s/%[1]s"}`, room.name, room.app.id)
		backend := room.app.sign(t, token.Claims{Grant: token.Grant{RoomCreate: true}})
		require.NoError(t, n.apiClient(backend).Twirp(t.Context(), "RoomService/CreateRoom", body, nil))
	}
	w.shop.join(t, w.nodes[1], "ours", "resident", personOptions{})
	w.broadcast = n.makeWatchLink(t, w.shop.hostOf(t, "ours"), "{}")
	succeeds[any](t, n, w.userToken("bob"), "PUT", "/v1/users/me", "")
	carol := w.userToken("carol")
	w.meeting = succeeds[struct{ ID, Code string }](t, n, carol, "POST", "/v1/links", "")
	host := succeeds[callAnswer](t, n, carol, "POST", "/v1/meeting/join", map[string]any{"link": w.meeting.Code, "device": "phone"})
	joinWith(t, n, host.Token, "carol", personOptions{})
	w.call = host.ID
	return w
}

func (w *venue) userToken(user mesh.Identity) string {
	return w.shop.sign(w.t, token.Claims{Identity: user, Name: string(user)})
}

func (w *venue) member() secret {
	return secret{bearerToken, w.nodes[0].inviteMember(w.t, "shop", `{"name":"mallory"}`, "phone").Token}
}

// caller returns the token for the room of a call that Mallory has started.
func (w *venue) caller() secret {
	c := succeeds[callAnswer](w.t, w.nodes[0], w.userToken("mallory"), "POST", "/v1/calls", `{"to":["bob"]}`)
	return secret{bearerToken, c.Token}
}

// coHost returns the token for the room of Carol's meeting, which Mallory hosts with her.
func (w *venue) coHost() secret {
	n, visit := w.nodes[0], map[string]any{"link": w.meeting.Code, "device": "phone"}
	succeeds[any](w.t, n, w.userToken("carol"), "PUT", "/v1/links/"+w.meeting.ID, `{"hosts":["mallory"]}`)
	return secret{bearerToken, succeeds[callAnswer](w.t, n, w.userToken("mallory"), "POST", "/v1/meeting/join", visit).Token}
}

// ringing returns the token with which Mallory's device may connect while it rings.
func (w *venue) ringing() secret {
	n, mallory := w.nodes[0], w.userToken("mallory")
	succeeds[any](w.t, n, mallory, "PUT", "/v1/users/me", "")
	c := succeeds[callAnswer](w.t, n, w.userToken("bob"), "POST", "/v1/calls", `{"to":["mallory"]}`)
	joinWith(w.t, n, c.Token, "bob", personOptions{silent: true})
	inbox, _, err := websocket.Dial(w.t.Context(), n.url+"/v1/inbox?device=phone&access_token="+mallory, nil)
	require.NoError(w.t, err)
	defer func() { _ = inbox.CloseNow() }()
	var m struct{ Prepare callAnswer }
	for m.Prepare.Token == "" {
		require.NoError(w.t, wsjson.Read(w.t.Context(), inbox, &m))
	}
	return secret{bearerToken, m.Prepare.Token}
}

func operatorWith(role string) func(*venue) secret {
	return func(w *venue) secret {
		answer := w.nodes[0].asOperator(w.t, "POST", "/v1/operators", `{"name":"mallory",`+role+`}`)
		return secretsIn(answer)[0]
	}
}

// moderate sends a request about a participant, who may have left.
func (w *venue) moderate(method, room, identity, more string) {
	body := fmt.Sprintf(`{"room":%q,"identity":%q%s}`, room, identity, more)
	status, text := w.nodes[0].ask(w.t, w.shop.hostOf(w.t, room), "POST", "/twirp/livekit.RoomService/"+method, body)
	require.Contains(w.t, []int{http.StatusOK, http.StatusNotFound}, status, text)
}

// removeFromRooms removes the holder under each of its identities. The backend's link to watch is for anybody who has
// seen it, so the backend withdraws that. The links that the holder has made must end by themselves.
func removeFromRooms(x *explorer) {
	withdrawLinks(x)
	for right := range matching(x.takeRights(), `join shop/\S+ as .*`) {
		room, identity, _ := strings.Cut(strings.TrimPrefix(right, "join shop/"), " as ")
		if !strings.HasPrefix(identity, "viewer") {
			x.moderate("RemoveParticipant", room, identity, "")
		}
	}
}

// eraseMallory also removes the guests that her links have let in, who are other people to the mesh.
func eraseMallory(x *explorer) {
	n := x.nodes[0]
	for right := range matching(x.takeRights(), `join shop/\S+ as guest.*`) {
		room, guest, _ := strings.Cut(strings.TrimPrefix(right, "join shop/"), " as ")
		x.moderate("RemoveParticipant", room, guest, "")
	}
	backend := x.shop.sign(x.t, token.Claims{Grant: token.Grant{RoomCreate: true}})
	live := succeeds[struct{ Calls []callAnswer }](x.t, n, backend, "GET", "/v1/calls?live=true&user=mallory", nil)
	for _, c := range live.Calls {
		n.ask(x.t, backend, "POST", "/v1/calls/"+c.ID+"/end?user=mallory", "")
		n.ask(x.t, backend, "POST", "/v1/calls/"+c.ID+"/leave?user=mallory", "")
	}
	succeeds[any](x.t, n, backend, "DELETE", "/v1/users/mallory", nil)
}

func withdrawLinks(x *explorer) {
	succeeds[string](x.t, x.nodes[0], x.userToken("carol"), "DELETE", "/v1/links/"+x.meeting.ID, nil)
	succeeds[string](x.t, x.nodes[0], x.shop.hostOf(x.t, "ours"), "DELETE", "/v1/broadcasts/"+x.broadcast.ID, nil)
}

func suspendProject(x *explorer) {
	x.nodes[0].asOperator(x.t, "PATCH", "/v1/projects/shop", `{"state":"suspended"}`)
}

func deleteProject(x *explorer)  { x.nodes[0].asOperator(x.t, "DELETE", "/v1/projects/shop", "") }
func removeOperator(x *explorer) { x.nodes[0].asOperator(x.t, "DELETE", "/v1/operators/mallory", "") }
