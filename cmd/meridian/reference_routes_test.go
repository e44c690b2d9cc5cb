package main

import (
	"cmp"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/certificate"
	"github.com/meridian-sfu/meridian/node/reachability"
	"github.com/meridian-sfu/meridian/services/agents"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/reference"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

// routeMethods ends with DELETE, which ends a session of WHIP.
var routeMethods = []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete}

// possibleRoutes returns the routes that a node may have, as "POST /v1/edge". The node's answers decide which of them it has.
func possibleRoutes(t *testing.T) []string {
	// These handlers look at the path themselves, so no table has their routes.
	routes := []string{
		"GET /rtc", "GET /rtc/v1", "GET /rtc/check", "GET /rtc/validate", "POST /rtc/validate", "GET /rtc/v1/validate", "POST /rtc/v1/validate",
		"GET " + agents.Path, "GET " + certificate.Path + "{token}", "GET " + reachability.Path + "{token}",
	}
	paths := []string{"/", "/console", "/whip/v1", "/whip/v1/{session}", "/whep/v1", "/whep/v1/{session}"}

	api := sourceOf(t, "node/api")
	for _, use := range api.Uses() {
		if use.Of == "handle" && !strings.HasPrefix(api.Text(use.Args[0]), "/twirp/") {
			paths = append(paths, api.Text(use.Args[0]))
		}
	}
	// A test in services/calls/api compares this description with the routes of the calls API.
	description, err := os.ReadFile(filepath.Join(repository, "services/calls/api/openapi.yaml"))
	require.NoError(t, err)
	for _, m := range regexp.MustCompile(`(?m)^  (/\S+):$`).FindAllStringSubmatch(string(description), -1) {
		paths = append(paths, m[1])
	}
	for _, path := range paths {
		for _, method := range routeMethods {
			routes = append(routes, method+" "+path)
		}
	}

	protoregistry.GlobalFiles.RangeFilesByPackage("livekit", func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			service := f.Services().Get(i)
			for j := range service.Methods().Len() {
				routes = append(routes, "POST /twirp/"+string(service.FullName())+"/"+string(service.Methods().Get(j).Name()))
			}
		}
		return true
	})
	return routes
}

// routeProbe sends requests to a running node.
type routeProbe struct {
	t           *testing.T
	base        string
	client      *http.Client
	key, secret string            // sign its tokens; empty for the key of the configuration
	sessions    map[string]string // the paths of a session of WHIP and one of WHEP, by their patterns
}

func (p *routeProbe) send(method, path string, claims token.Claims, contentType, body string) (*http.Response, string) {
	jwt, err := token.Mint(cmp.Or(p.key, devmesh.Key), cmp.Or(p.secret, devmesh.Secret), claims, time.Hour, time.Now())
	require.NoError(p.t, err)
	return p.sendWith(jwt, method, path, contentType, body)
}

// sendWith is send with a given token, which may be empty.
func (p *routeProbe) sendWith(jwt, method, path, contentType, body string) (*http.Response, string) {
	r, err := http.NewRequestWithContext(p.t.Context(), method, p.base+path, strings.NewReader(body))
	require.NoError(p.t, err)
	if jwt != "" {
		r.Header.Set("Authorization", "Bearer "+jwt)
	}
	r.Header.Set("Content-Type", contentType)
	r.Header.Set("Upgrade", "websocket") // some routes answer 404 without it
	response, err := p.client.Do(r)
	require.NoError(p.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(p.t, err)
	return response, string(text)
}

// sessionOffer has no candidates, so the node sends nothing.
var sessionOffer = strings.Join([]string{
	"v=0", "o=- 1 1 IN IP4 127.0.0.1", "s=-", "t=0 0", "a=group:BUNDLE 0",
	"m=audio 9 UDP/TLS/RTP/SAVPF 111", "c=IN IP4 0.0.0.0", "a=mid:0", "a=sendrecv", "a=rtcp-mux", "a=rtpmap:111 opus/48000/2",
	"a=ice-ufrag:test", "a=ice-pwd:" + strings.Repeat("p", 22), "a=setup:actpass", "a=fingerprint:sha-256 AB" + strings.Repeat(":AB", 31), "",
}, "\r\n")

var wildcard = regexp.MustCompile(`\{[^}]*\}`)

// has reports whether the node has a route. The token has no grants, so most routes show themselves by refusing it.
func (p *routeProbe) has(route string) bool {
	method, pattern, _ := strings.Cut(route, " ")
	path, claims := wildcard.ReplaceAllString(pattern, "x"), token.Claims{}
	if endpoint, ok := strings.CutSuffix(pattern, "/{session}"); ok { // only its owner learns which methods a session has
		claims = token.Claims{Identity: "alice", Grant: token.Grant{RoomJoin: true, Room: endpoint}}
		if p.sessions[pattern] == "" {
			response, text := p.send(http.MethodPost, endpoint, claims, "application/sdp", sessionOffer)
			require.Equal(p.t, http.StatusCreated, response.StatusCode, "POST %s: %s", endpoint, text)
			p.sessions[pattern] = response.Header.Get("Location")
		}
		path = p.sessions[pattern]
	}
	response, text := p.send(method, path, claims, "application/json", "{}")
	switch response.StatusCode {
	case http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return false
	case http.StatusNotFound:
		return strings.Contains(text, "no such challenge") || strings.Contains(text, "no such demo user") || strings.Contains(text, "no_invitation") ||
			strings.Contains(text, "no such broadcast") || strings.Contains(text, "no such playlist")
	}
	return true
}

func TestReleaseRoutes(t *testing.T) {
	s := newNode(t, testnode.NewCA(t), "us-east", func(*node.Config) {})
	s.Start(t)
	require.Eventually(t, func() bool { return len(s.NotReady()) == 0 }, onlyAHang, 20*time.Millisecond)
	p := &routeProbe{t: t, base: "http://" + s.Config.HTTP.Listen.String(), sessions: map[string]string{}}
	p.client = &http.Client{Transport: &http.Transport{}, Timeout: onlyAHang}
	defer p.client.CloseIdleConnections()
	for _, route := range []string{"GET /nothing", "GET /v1/nothing", "GET /v1/calls/x/nothing", "PUT /v1/edge", "POST /twirp/livekit.Egress/Nothing"} {
		require.False(t, p.has(route), "the probe cannot tell that there is no %s", route)
	}

	routes := possibleRoutes(t)
	released, _ := reference.ReadListing(releaseListing("routes")) // CheckListing reports the error
	for _, route := range released {
		if !slices.Contains(routes, route) { // the source may spell it differently today
			routes = append(routes, route)
		}
	}
	routes = slices.DeleteFunc(routes, func(route string) bool { return !p.has(route) })
	require.NoError(t, reference.CheckListing(releaseListing("routes"), routes))
}
