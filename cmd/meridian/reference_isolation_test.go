package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// private is in all that a neighbour has stored.
const private = "the neighbour's own"

var backendGrant = token.Grant{RoomCreate: true, RoomList: true, RoomRecord: true, RoomAdmin: true, IngressAdmin: true, Room: "r"}

// of returns a probe of the same node whose tokens are those of a project, which it creates.
func (p *accessProbe) of(id mesh.Project) *accessProbe {
	var made struct {
		Key        struct{ ID, Secret string }
		AdminToken string `json:"admin_token"`
	}
	path, body := "/v1/projects", fmt.Sprintf(`{"id":%q,"settings":{"passkeys":{"url":%q}}}`, id, passkeysOrigin)
	if id == mesh.DefaultProject {
		path, body = "/v1/projects/default/admin-token", "{}"
	}
	require.NoError(p.t, json.Unmarshal([]byte(p.must(accessAdminToken, http.MethodPost, path, body)), &made))
	own := *p.routeProbe
	own.key, own.secret = made.Key.ID, made.Key.Secret
	return &accessProbe{routeProbe: &own, administrator: made.AdminToken}
}

func (p *accessProbe) must(jwt, method, path, body string) string {
	response, text := p.sendWith(jwt, method, path, "application/json", body)
	require.Less(p.t, response.StatusCode, 300, "%s %s: %s", method, path, text)
	return text
}

func (p *accessProbe) asBackend(method, body string) string {
	return p.must(p.sign(token.Claims{Grant: backendGrant}), http.MethodPost, "/twirp/livekit."+method, body)
}

// neighbour is a project with one of everything, under the names that the tokens of tokenKinds use too.
type neighbour struct {
	*accessProbe
	id                                                                  mesh.Project
	call, callRoom, link, code, recording, session, dispatched, ingress string
}

func newNeighbour(node *accessProbe, id mesh.Project) *neighbour {
	n, t := &neighbour{accessProbe: node.of(id), id: id}, node.t
	var made struct {
		ID, Room, Code string
		Ingress        string `json:"ingress_id"`
	}
	read := func(text string) { require.NoError(t, json.Unmarshal([]byte(text), &made)) }
	for _, user := range []string{"alice", "carol"} {
		n.asUser(user, http.MethodPut, "/v1/users/me", fmt.Sprintf(`{"name":%q}`, private))
	}
	read(n.asUser("alice", http.MethodPost, "/v1/calls", fmt.Sprintf(`{"to":["carol"],"metadata":%q}`, private)))
	n.call, n.callRoom = made.ID, made.Room
	read(n.asUser("carol", http.MethodPost, "/v1/links", fmt.Sprintf(`{"title":%q}`, private)))
	n.link, n.code = made.ID, made.Code
	n.asBackend("RoomService/CreateRoom", fmt.Sprintf(`{"name":"r","metadata":%q,"empty_timeout":3600,"departure_timeout":3600}`, private))
	read(n.asBackend("AgentDispatchService/CreateDispatch", fmt.Sprintf(`{"room":"r","agent_name":"helper","metadata":%q}`, private)))
	n.dispatched, n.session = made.ID, n.stayInRoom()
	read(n.must(n.sign(token.Claims{Identity: "alice", Grant: token.Grant{RoomJoin: true, Room: "r", RoomRecord: true}}), http.MethodPost, "/v1/recordings", "{}"))
	n.recording = made.ID
	read(n.asBackend("Ingress/CreateIngress", fmt.Sprintf(`{"input_type":"WHIP_INPUT","room_name":"r","participant_identity":"obs","name":%q}`, private)))
	n.ingress = made.Ingress
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, text := n.sendWith(n.administrator, http.MethodGet, "/v1/sessions?user=alice", "", "")
		assert.Contains(c, text, n.session)
	}, onlyAHang, 100*time.Millisecond)
	return n
}

// stayInRoom keeps alice in the room r, and returns her first ID. The test fails if she is put out or moved.
func (n *neighbour) stayInRoom() string {
	ctx, stop := context.WithCancel(context.Background())
	address := n.base + "/rtc?protocol=16&access_token=" + n.sign(token.Claims{Identity: "alice", Name: private, Grant: token.Grant{RoomJoin: true, Room: "r"}})
	joined := make(chan string, 1)
	var wg sync.WaitGroup
	wg.Go(func() {
		defer close(joined)
		for ctx.Err() == nil { // Without media her node gives her up after a while.
			ws, _, err := websocket.Dial(ctx, address, nil)
			if err != nil {
				assert.Error(n.t, ctx.Err(), "alice cannot join: %v", err)
				return
			}
			for _, raw, err := ws.Read(ctx); err == nil; _, raw, err = ws.Read(ctx) {
				var m livekit.SignalResponse
				assert.NoError(n.t, proto.Unmarshal(raw, &m))
				assert.NotContains(n.t, []livekit.DisconnectReason{livekit.DisconnectReason_PARTICIPANT_REMOVED, livekit.DisconnectReason_ROOM_DELETED}, m.GetLeave().GetReason())
				assert.Nil(n.t, m.GetRoomMoved())
				if m.GetJoin() != nil && len(joined) == 0 {
					joined <- m.GetJoin().GetParticipant().GetSid()
				}
			}
			_ = ws.CloseNow()
		}
	})
	n.t.Cleanup(func() { stop(); wg.Wait() })
	return <-joined
}

// checkUntouched fails unless the neighbour still has all that it has made.
func (n *neighbour) checkUntouched() {
	assert.Contains(n.t, n.asBackend("RoomService/ListRooms", "{}"), private)
	assert.Contains(n.t, n.asBackend("AgentDispatchService/ListDispatch", `{"room":"r"}`), n.dispatched)
	assert.Contains(n.t, n.asBackend("Egress/ListEgress", `{"active":true}`), n.recording)
	assert.Contains(n.t, n.asBackend("Ingress/ListIngress", "{}"), private)
	assert.Contains(n.t, n.asUser("alice", http.MethodGet, "/v1/calls/"+n.call, ""), private)
	assert.Contains(n.t, n.asUser("carol", http.MethodGet, "/v1/links", ""), n.link)
	for _, user := range []string{"alice", "carol"} {
		assert.Contains(n.t, n.asUser(user, http.MethodGet, "/v1/users/me", ""), private)
	}
	assert.Contains(n.t, n.must(n.administrator, http.MethodGet, "/v1/sessions?user=alice", ""), n.session)
}

// namesFor returns the neighbour's names that may stand in a path. A path of a new kind gets all of them.
func (n *neighbour) namesFor(pattern string) (all []string) {
	for prefix, names := range map[string][]string{
		"/v1/calls/": {n.call}, "/v1/links/": {n.link}, "/v1/recordings/": {n.recording}, "/v1/sessions/": {n.session}, "/v1/projects/": {n.id.String()},
		"/v1/users/": {"alice", "carol", n.id.Qualify("alice")}, "/debug/rooms/": {"r"},
		"/v1/accounts/": {"alice"}, "/v1/console/": {"alice"}, "/v1/operators/": {"alice"},
	} {
		if strings.HasPrefix(pattern, prefix) {
			return names
		}
		all = append(all, names...)
	}
	return all
}

// attempt is a request to a route that aims at something of a neighbour.
type attempt struct{ path, query, contentType, body string }

// attempts returns the requests to a route. They put the neighbour's names into each place that takes one, so a new route needs no entry here.
func (n *neighbour) attempts(method, pattern string) (all []attempt) {
	rooms := []string{"r", n.callRoom, string(n.id.Room("r")), ""}
	switch endpoint, isSession := strings.CutSuffix(pattern, "/{session}"); {
	case isSession:
		response, text := n.send(http.MethodPost, endpoint, token.Claims{Identity: "carol", Grant: token.Grant{RoomJoin: true, Room: "r"}}, "application/sdp", sessionOffer)
		require.Equal(n.t, http.StatusCreated, response.StatusCode, text)
		return []attempt{{path: response.Header.Get("Location"), contentType: "application/trickle-ice-sdpfrag"}}
	case pattern == "/whip/v1" || pattern == "/whep/v1":
		return []attempt{{path: pattern, contentType: "application/sdp", body: sessionOffer}}
	case strings.HasPrefix(pattern, "/rtc"):
		return []attempt{{path: pattern, query: "join_request=" + url.QueryEscape(n.joinRequest())}}
	case strings.HasPrefix(pattern, "/twirp/"):
		for _, room := range rooms {
			all = append(all, attempt{pattern, "", "application/json", n.twirpRequest(pattern, room)})
		}
		return append(all, attempt{pattern, "", "application/json", "{}"})
	}
	paths := []string{pattern}
	if wildcard.MatchString(pattern) {
		paths = nil
		for _, name := range n.namesFor(pattern) {
			paths = append(paths, wildcard.ReplaceAllLiteralString(pattern, url.PathEscape(name)))
		}
	}
	for _, path := range paths {
		all = append(all, attempt{path, "", "application/json", "{}"}, attempt{path, "user=carol", "application/json", "{}"})
	}
	switch {
	case wildcard.MatchString(pattern):
	case method == http.MethodGet:
		for _, query := range []string{"room=r", "user=alice", "call=" + n.call, "id=" + n.recording, "project=" + n.id.String(), "users=alice", "q=the"} {
			if pattern != "/v1/app" { // It tells anybody, without a token, where the users of a project sign in.
				all = append(all, attempt{path: pattern, query: query})
			}
		}
	default:
		for _, body := range []string{`{"to":["alice"]}`, fmt.Sprintf(`{"call":%q}`, n.call), fmt.Sprintf(`{"link":%q,"device":"phone"}`, n.code)} {
			if !strings.Contains(body, n.code) || pattern != "/v1/meeting/check" { // Whoever has a link may ask about it, without any token.
				all = append(all, attempt{pattern, "user=carol", "application/json", body})
			}
		}
	}
	return all
}

// twirpRequest returns a request whose fields name a room, and the neighbour's other things.
func (n *neighbour) twirpRequest(path, room string) string {
	d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(strings.TrimPrefix(path, "/twirp/"), "/", ".")))
	require.NoError(n.t, err)
	body := map[protoreflect.Name]any{}
	for name, value := range map[protoreflect.Name]any{
		"room": room, "room_name": room, "name": room, "names": []string{room}, "destination_room": "other", "identity": "alice", "destination_identity": "alice",
		"egress_id": n.recording, "dispatch_id": n.dispatched, "ingress_id": n.ingress, "metadata": "changed", "method": "greet", "track_sid": "TR_x",
	} {
		if d.(protoreflect.MethodDescriptor).Input().Fields().ByName(name) != nil {
			body[name] = value
		}
	}
	text, err := json.Marshal(body)
	require.NoError(n.t, err)
	return string(text)
}

// varying matches what differs between two nodes by chance: IDs, tokens, QR codes, times, ports and measurements.
var varying = regexp.MustCompile(`"qr":"[^"]*"|\d{4}-\d\d-\d\dT[\d:.]+Z|"load":[\d.e-]+|[\w.-]{12,}|\d{4,}|\d+\.\d+`)

// answer returns the status and the body of a request's answer. It fails if they tell of a neighbour.
func (p *accessProbe) answer(jwt, method string, a attempt) (status int, text string) {
	if a.path == "/rtc" || a.path == "/rtc/v1" {
		if ws, _, err := websocket.Dial(p.t.Context(), p.base+a.path+"?"+a.query+"&access_token="+jwt, nil); err == nil {
			return http.StatusSwitchingProtocols, p.roomOf(ws)
		}
	}
	response, text := p.sendWith(jwt, method, a.path+"?"+a.query, a.contentType, a.body)
	require.NotContains(p.t, text, private, "%s %v", method, a)
	if response.Header.Get("Content-Type") == "application/sdp" {
		text = ""
	}
	return response.StatusCode, text
}

// roomOf returns the name of the room that a client has joined, and closes its connection. It fails if that is a neighbour's room.
func (p *accessProbe) roomOf(ws *websocket.Conn) string {
	defer func() { _ = ws.CloseNow() }()
	_, raw, err := ws.Read(p.t.Context())
	require.NoError(p.t, err)
	require.NotContains(p.t, string(raw), private)
	var m livekit.SignalResponse
	require.NoError(p.t, proto.Unmarshal(raw, &m))
	return m.GetJoin().GetRoom().GetName()
}

// lasting returns a text without what varies by chance.
func lasting(text string) string {
	return varying.ReplaceAllStringFunc(text, func(word string) string {
		if word == strings.ToLower(word) && !strings.ContainsAny(word, "0123456789") && len(word) != 26 { // A random ID of that length may lack digits.
			return word
		}
		return "*"
	})
}

// operatorRoutes tell about the node as a whole, to anybody.
var operatorRoutes = []string{"GET /metrics", "GET /readyz"}

// TestProjectsDoNotSeeEachOther sends the same requests, with each kind of token of a project, to a node that has only that project and to one that
// has neighbours with the same names. Both have to give the same answers.
func TestProjectsDoNotSeeEachOther(t *testing.T) {
	testneed.WithoutRace(t)
	for id, others := range map[mesh.Project][]mesh.Project{"shop": {mesh.DefaultProject, "blog"}, mesh.DefaultProject: {"blog"}} {
		t.Run(id.String(), func(t *testing.T) {
			t.Parallel()
			lonely, shared := newAccessProbe(t, true), newAccessProbe(t, true)
			routes := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(possibleRoutes(t)))), func(route string) bool {
				return strings.HasPrefix(route, "HEAD ") || slices.Contains(operatorRoutes, route) || !lonely.has(route)
			})
			lonely = newAccessProbe(t, true) // The search for routes has left sessions behind.
			slices.SortStableFunc(routes, func(a, b string) int { return strings.Compare(turnOf(a), turnOf(b)) })
			var neighbours []*neighbour
			kinds := slices.DeleteFunc(slices.Clone(tokenKinds), func(k tokenKind) bool {
				return slices.Contains([]string{"none", "void", "admin", "named admin", "support"}, k.name) // They belong to no project.
			})
			kinds = append(kinds, operatorKind("support of the project", "support", true))
			for _, other := range others {
				n := newNeighbour(shared, other)
				neighbours = append(neighbours, n)
				for _, room := range []string{n.callRoom, string(other.Room("r"))} {
					kinds = append(kinds, signedKind("in a neighbour's name", "alice", token.Grant{RoomJoin: true, RoomAdmin: true, RoomRecord: true, Room: room}))
				}
			}
			alone, beside := lonely.of(id), shared.of(id)
			var tokens [][2]string
			for _, kind := range kinds {
				tokens = append(tokens, [2]string{kind.tokens(alone)[0], kind.tokens(beside)[0]})
			}
			compared := 0
			for _, route := range routes {
				method, pattern, _ := strings.Cut(route, " ")
				for _, n := range neighbours {
					attempts := n.attempts(method, pattern)
					for k, jwt := range tokens {
						if strings.HasSuffix(kinds[k].name, "project") && strings.HasSuffix(pattern, "/{session}") {
							continue // It is no access token, and without one a session's secret URL is all that counts.
						}
						for _, a := range attempts {
							compared++
							if sameAnswer(alone, beside, jwt, method, a, kinds[k].name) == http.StatusUnauthorized && !strings.HasPrefix(pattern, "/twirp/") {
								break
							}
						}
					}
				}
			}
			for _, n := range neighbours {
				n.checkUntouched()
			}
			t.Logf("%d routes, %d kinds of token, %d requests to each node", len(routes), len(kinds), compared)
		})
	}
}

// turnOf sorts routes by their paths. Joins come last, because it is chance whether the room of a short visit stays open.
func turnOf(route string) string {
	_, path, _ := strings.Cut(route, " ")
	return strings.Replace(path, "/rtc", "/~rtc", 1)
}

// sameAnswer fails unless two nodes answer alike, and returns their status. One may lag behind the other, as when a room has just ended, so the
// request is repeated. What that could hide, the removal of a neighbour's thing, is found by checkUntouched.
func sameAnswer(alone, beside *accessProbe, jwt [2]string, method string, a attempt, kind string) int {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		status, want := alone.answer(jwt[0], method, a)
		got, text := beside.answer(jwt[1], method, a)
		if status == got && (want == text || lasting(want) == lasting(text)) && status != http.StatusTooManyRequests {
			return status
		}
		require.True(alone.t, time.Now().Before(deadline), "%s %v with the token %q\nalone: %d %s\nbeside: %d %s", method, a, kind, status, want, got, text)
	}
}
