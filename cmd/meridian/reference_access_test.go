package main

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/reference"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

const (
	accessAdminToken = "the-admin-token-of-this-test"
	joinByLink       = "POST /v1/meeting/join"
)

// tokenKind is a column of the table in docs/reference/authorization.md. All its tokens have to get the same answers.
type tokenKind struct {
	name   string
	tokens func(p *accessProbe) []string
}

func signedKind(name string, identity mesh.Identity, g token.Grant) tokenKind {
	return tokenKind{name, func(p *accessProbe) []string { return []string{p.sign(token.Claims{Identity: identity, Grant: g})} }}
}

var tokenKinds = []tokenKind{
	{"none", func(*accessProbe) []string { return []string{""} }},
	{"void", (*accessProbe).voidTokens},
	{"admin", func(*accessProbe) []string { return []string{accessAdminToken} }},
	{"project", func(p *accessProbe) []string { return []string{p.administrator} }},
	operatorKind("named admin", "administrator", false),
	operatorKind("named project", "project-administrator", true),
	operatorKind("support", "support", false),
	signedKind("backend", "", backendGrant),
	signedKind("moderator", "", token.Grant{RoomAdmin: true, Room: "r", DestinationRoom: "other"}),
	signedKind("worker", "", token.Grant{Agent: true}),
	signedKind("user", "carol", token.Grant{}),
	{"passkey", func(p *accessProbe) []string { return []string{p.signInUser(member)} }},
	{"guest", func(p *accessProbe) []string { return []string{p.knock()} }},
	signedKind("link", "", token.Grant{RoomJoin: true, Room: "r"}),
	signedKind("participant", "carol", token.Grant{RoomJoin: true, Room: "r"}),
	signedKind("recorder", "carol", token.Grant{RoomJoin: true, Room: "r", RoomRecord: true}),
	{"in call", func(p *accessProbe) []string { return []string{p.ring().Token} }},
	{"ringing", func(p *accessProbe) []string { return []string{p.ring().prepare} }},
	{"declined", func(p *accessProbe) []string {
		c := p.ring()
		p.asUser(c.callee, http.MethodPost, "/v1/calls/"+c.ID+"/decline", "")
		return []string{c.prepare}
	}},
	{"ended", func(p *accessProbe) []string {
		c := p.ring()
		p.asUser(c.caller, http.MethodPost, "/v1/calls/"+c.ID+"/leave", "")
		return []string{c.Token}
	}},
}

// accessProbe finds out which routes of a node accept a token.
type accessProbe struct {
	*routeProbe
	calls         int
	administrator string // the token of its project's administrators
}

func newAccessProbe(t *testing.T, anyoneRecords bool) *accessProbe {
	s := newNode(t, testnode.NewCA(t), "us-east", func(c *node.Config) {
		c.HTTP.AdminToken, c.Media.Recording.Anyone, c.Calls.RingFor = accessAdminToken, anyoneRecords, 5*time.Minute
		c.HTTP.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")} // No request counts as private.
		c.Checks.Health = cli.Day                                                     // The call by which a node checks itself has a room.
		c.Projects.SealKey, c.Calls.Directory = testSealKey, true
		c.Auth.Passkeys.URL = passkeysOrigin
		l := &c.Limits
		l.Joins, l.JoinsPerAddress, l.JoinsPerRoom, l.JoinsPerParticipant, l.RequestsPerAddress = 0, 0, 0, 0, 0
	})
	s.Start(t)
	require.Eventually(t, func() bool { return len(s.NotReady()) == 0 }, onlyAHang, 20*time.Millisecond)
	p := &routeProbe{t: t, base: "http://" + s.Config.HTTP.Listen.String(), sessions: map[string]string{}}
	p.client = &http.Client{Transport: &http.Transport{}, Timeout: onlyAHang}
	t.Cleanup(p.client.CloseIdleConnections)
	return &accessProbe{routeProbe: p}
}

func (p *accessProbe) sign(c token.Claims) string {
	jwt, err := token.Mint(cmp.Or(p.key, devmesh.Key), cmp.Or(p.secret, devmesh.Secret), c, time.Hour, time.Now().Add(-time.Minute))
	require.NoError(p.t, err)
	return jwt
}

func (p *accessProbe) voidTokens() []string {
	all := token.Claims{Identity: "mallory", Grant: token.Grant{RoomJoin: true, RoomCreate: true, RoomList: true, RoomRecord: true, RoomAdmin: true, IngressAdmin: true, Agent: true, Room: "r"}}
	expired, err := token.Mint(devmesh.Key, devmesh.Secret, all, time.Hour, time.Now().Add(-2*time.Hour))
	require.NoError(p.t, err)
	forged, err := token.Mint(devmesh.Key, "another secret", all, time.Hour, time.Now())
	require.NoError(p.t, err)
	revoked := p.sign(all)
	response, text := p.sendWith(revoked, http.MethodPost, "/twirp/livekit.RoomService/RemoveParticipant", "application/json",
		fmt.Sprintf(`{"room":"r","identity":"mallory","revoke_token_ts":%d}`, time.Now().Add(time.Hour).Unix()))
	require.Equal(p.t, http.StatusOK, response.StatusCode, text)
	return append(p.signedOutTokens(), expired, forged, revoked, p.sign(token.Claims{SHA256: "digest"}))
}

func (p *accessProbe) asUser(user, method, path, body string) string {
	response, text := p.send(method, path, token.Claims{Identity: mesh.Identity(user)}, "application/json", body)
	require.Less(p.t, response.StatusCode, 300, "%s %s: %s", method, path, text)
	return text
}

// ringingCall is a call that rings for two users, so that it goes on if one declines.
type ringingCall struct {
	ID                      string
	Token                   string `json:"participant_token"`
	caller, callee, prepare string
}

func (p *accessProbe) ring() (c ringingCall) {
	p.calls++
	c.caller, c.callee = fmt.Sprint("alice", p.calls), fmt.Sprint("bob", p.calls)
	third := fmt.Sprint("chandra", p.calls)
	p.asUser(c.callee, http.MethodPut, "/v1/users/me", "")
	p.asUser(third, http.MethodPut, "/v1/users/me", "")
	inbox, _, err := websocket.Dial(p.t.Context(), p.base+"/v1/inbox?device=phone&access_token="+p.sign(token.Claims{Identity: mesh.Identity(c.callee)}), nil)
	require.NoError(p.t, err)
	defer func() { _ = inbox.CloseNow() }()
	require.NoError(p.t, json.Unmarshal([]byte(p.asUser(c.caller, http.MethodPost, "/v1/calls", fmt.Sprintf(`{"to":[%q,%q]}`, c.callee, third))), &c))
	for c.prepare == "" {
		var m struct{ Prepare ringingCall }
		require.NoError(p.t, wsjson.Read(p.t.Context(), inbox, &m))
		c.prepare = m.Prepare.Token
	}
	return c
}

// knock starts a meeting, and returns the token of a guest who waits there.
func (p *accessProbe) knock() string {
	var answer struct {
		Code  string
		Token string `json:"guest_token"`
	}
	require.NoError(p.t, json.Unmarshal([]byte(p.asUser("host", http.MethodPost, "/v1/links", "")), &answer))
	visit := fmt.Sprintf(`{"link":%q,"name":"Gus","device":"phone"}`, answer.Code)
	p.asUser("host", http.MethodPost, "/v1/meeting/join", visit)
	_, text := p.sendWith("", http.MethodPost, "/v1/meeting/join", "application/json", visit)
	require.NoError(p.t, json.Unmarshal([]byte(text), &answer))
	require.NotEmpty(p.t, answer.Token, text)
	return answer.Token
}

const eraseUser = "DELETE /v1/users/{id}"

// accepts sends a token to a route. Where a request would start something that lasts, it has a mistake that only an accepted one is told of.
func (p *accessProbe) accepts(route, jwt string) bool {
	method, pattern, _ := strings.Cut(route, " ")
	path, contentType, body := wildcard.ReplaceAllString(pattern, "carol"), "application/json", "{}"
	room, query := "r", url.Values{"user": {"carol"}}
	if route == eraseUser { // An erasure would end the tokens of carol.
		path, query = wildcard.ReplaceAllString(pattern, "erika"), url.Values{"user": {"erika"}}
	}
	if c, err := token.Verify(token.Keys{devmesh.Key: devmesh.Secret}, jwt, time.Now()); err == nil {
		if room = cmp.Or(c.Grant.Room, room); call.IsGuest(string(c.Identity)) {
			query = url.Values{"live": {"true"}}
		} else if c.Identity == member {
			path, query = wildcard.ReplaceAllString(pattern, member), url.Values{"user": {member}}
		}
	}
	switch endpoint, isSession := strings.CutSuffix(pattern, "/{session}"); {
	case isSession:
		response, _ := p.sendWith(jwt, http.MethodPost, endpoint, "application/sdp", sessionOffer)
		if response.StatusCode != http.StatusCreated {
			response, _ = p.send(http.MethodPost, endpoint, token.Claims{Identity: "dave", Grant: token.Grant{RoomJoin: true, Room: "r"}}, "application/sdp", sessionOffer)
		}
		require.Equal(p.t, http.StatusCreated, response.StatusCode, endpoint)
		path = response.Header.Get("Location")
	case pattern == "/whip/v1" || pattern == "/whep/v1":
		contentType, body = "application/sdp", sessionOffer
	case strings.HasPrefix(pattern, "/rtc"):
		query.Set("join_request", p.joinRequest())
	case strings.HasPrefix(pattern, "/twirp/"):
		body = p.twirpBody(pattern, room)
	case route == joinByLink && jwt == "": // A guest acts for no user.
		query.Del("user")
	case strings.HasPrefix(pattern, "/v1/projects/"):
		path, query = wildcard.ReplaceAllString(pattern, "default"), nil
		if strings.HasSuffix(pattern, "/keys") || strings.HasSuffix(pattern, "/admin-token") {
			body = "[]"
		}
	case strings.HasSuffix(pattern, "/sign-in/refresh"): // It refuses a body without a refresh token.
		body = "[]"
	case pattern == "/v1/drain":
		query.Set("within", "never")
	case pattern == "/v1/recordings":
		body = `{"layout":"none"}`
	}
	response, text := p.sendWith(jwt, method, path+"?"+query.Encode(), contentType, body)
	status := response.StatusCode
	require.NotEqual(p.t, http.StatusTooManyRequests, status, "%s: %s", route, text)
	if pattern == "/v1/inbox" && response.Header.Get("Content-Type") != "application/json" {
		return false // Without a device, the node begins the handshake only to say by a close code that the token is signed out.
	}
	return status != http.StatusUnauthorized && status != http.StatusForbidden && !strings.Contains(text, "identity cannot be empty")
}

func (p *accessProbe) joinRequest() string {
	inner, err := proto.Marshal(&livekit.JoinRequest{ClientInfo: &livekit.ClientInfo{Protocol: 16}})
	require.NoError(p.t, err)
	outer, err := proto.Marshal(&livekit.WrappedJoinRequest{JoinRequest: inner})
	require.NoError(p.t, err)
	return base64.URLEncoding.EncodeToString(outer)
}

// twirpBody returns a request that names the rooms, and nothing else.
func (p *accessProbe) twirpBody(path, room string) string {
	d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(strings.TrimPrefix(path, "/twirp/"), "/", ".")))
	require.NoError(p.t, err)
	body := map[protoreflect.Name]string{}
	for name, value := range map[protoreflect.Name]string{"room": room, "room_name": room, "destination_room": "other"} {
		if d.(protoreflect.MethodDescriptor).Input().Fields().ByName(name) != nil {
			body[name] = value
		}
	}
	text, err := json.Marshal(body)
	require.NoError(p.t, err)
	return string(text)
}

// table returns for each route whether it accepts each of tokenKinds.
func (p *accessProbe) table(routes []string) map[string][]bool {
	accepted := map[string][]bool{}
	for column, kind := range tokenKinds {
		for n, jwt := range kind.tokens(p) {
			for _, route := range routes {
				if kind.name == "user" && route == eraseUser {
					jwt = p.sign(token.Claims{Identity: "erika"})
				}
				if got := p.accepts(route, jwt); n == 0 {
					accepted[route] = append(accepted[route], got)
				} else {
					assert.Equal(p.t, accepted[route][column], got, "%s: token %d of the kind %q differs from the first", route, n+1, kind.name)
				}
				if (kind.name == "passkey" || kind.name == "user") && route == eraseUser { // She has erased herself.
					jwt = kind.tokens(p)[0]
				}
			}
		}
	}
	return accepted
}

func TestReferenceAccess(t *testing.T) {
	strict, open := newAccessProbe(t, false).of(mesh.DefaultProject), newAccessProbe(t, true).of(mesh.DefaultProject)
	routes := slices.Compact(slices.Sorted(slices.Values(possibleRoutes(t))))
	possible := slices.Clone(routes)
	routes = slices.DeleteFunc(routes, func(route string) bool { return !strict.has(route) })
	for _, route := range possible {
		_, path, _ := strings.Cut(route, " ")
		found := slices.ContainsFunc(routes, func(r string) bool { return strings.HasSuffix(r, " "+path) })
		require.True(t, found || strings.HasPrefix(path, "/twirp/"), "%s answers no method: if its 404 is its own, tell routeProbe.has", path)
	}
	slices.SortStableFunc(routes, func(a, b string) int {
		_, pathA, _ := strings.Cut(a, " ")
		_, pathB, _ := strings.Cut(b, " ")
		return strings.Compare(pathA, pathB)
	})
	always, withAnyone := strict.table(routes), open.table(routes)

	header := []string{"routes"}
	for _, kind := range tokenKinds {
		header = append(header, kind.name)
	}
	var rows [][]string
	for _, route := range routes {
		if route == joinByLink {
			assert.Equal(t, []bool{true, false}, always[route][:2], "a user whose token is void does not become a guest")
		} else {
			assert.Equal(t, always[route][0], always[route][1], "%s: a void token is not the same as none", route)
		}
		if path, ok := strings.CutPrefix(route, "HEAD "); ok {
			assert.Equal(t, always["GET "+path], always[route], route)
			continue
		}
		row := []string{reference.Code(strings.TrimPrefix(route, "POST /twirp/livekit."))}
		for column := range tokenKinds {
			switch {
			case always[route][column]:
				row = append(row, "✓")
			case withAnyone[route][column]:
				row = append(row, "R")
			default:
				row = append(row, "")
			}
		}
		if same := slices.IndexFunc(rows, func(r []string) bool { return slices.Equal(r[1:], row[1:]) }); same >= 0 {
			rows[same][0] += "<br>" + row[0]
		} else {
			rows = append(rows, row)
		}
	}
	page, err := reference.Open(filepath.Join(repository, "docs/reference/authorization.md"))
	require.NoError(t, err)
	page.Fill("tokens and routes", reference.Table(header, rows))
	require.NoError(t, page.Check())
}
