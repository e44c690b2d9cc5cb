package test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// sharedMesh is a mesh behind a load balancer.
type sharedMesh struct {
	url   string
	nodes []*testNode
	order atomic.Pointer[[]*testNode] // in which the balancer tries them
}

func startSharedMesh(t *testing.T, change func(*node.Config), regions ...mesh.Region) *sharedMesh {
	m := new(sharedMesh)
	m.url = balancerOf(t, func() []*testNode { return *m.order.Load() })
	m.nodes = startRTMPMesh(t, func(c *node.Config) {
		c.HTTP.SharedURL = m.url
		change(c)
	}, regions...)
	m.leadTo(m.nodes...)
	time.Sleep(time.Second) // for the nodes' lists of edges
	return m
}

func (m *sharedMesh) leadTo(nodes ...*testNode) { m.order.Store(&nodes) }

// at returns a stand-in for a node, whose clients use a URL.
func at(url string) *testNode { return &testNode{url: url} }

// serverURL returns the URL that the token source gives a client who prefers a region.
func (n *testNode) serverURL(t *testing.T, jwt string, region mesh.Region) string {
	t.Helper()
	var grant api.TokenResponse
	require.NoError(t, n.apiClient(jwt).Call(t.Context(), http.MethodPost, "/v1/edge?region="+string(region), "", &grant))
	return grant.ServerURL
}

var (
	anyURL = regexp.MustCompile(`\b(wss?|https?|rtmps?|srt)://[^" ]+`)
	// ownURLs are the fields by which a client measures nodes, or chooses among them by itself.
	ownURLs = regexp.MustCompile(`"http":"[^"]*"|"nodes":\[[^]]*]`)
)

// The invariant of mesh.URLs, over every answer and event that has a URL of the mesh.
func TestEveryURLOutlivesItsNode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		var events roomEventLog
		folder, hooks := t.TempDir(), events.serve(t)
		m := startSharedMesh(t, func(c *node.Config) {
			hooks(c)
			r := &c.Media.Recording
			r.Storage.Folder, r.Anyone = folder, true
			if c.ID != "ap-south" { // The others record the HLS, and keep ffmpeg out of virtual time.
				r.Compose = recording.ComposeOnWorker
			}
			r.Storage.Key = strings.Repeat("5e", 32) // so that only nodes serve the files
		}, "us-east", "eu-west", "ap-south")
		victim, app := m.nodes[2], defaultApplication
		texts := map[string]string{}
		ask := func(jwt, method, path, body, want string) {
			t.Helper()
			require.Eventually(t, func() bool {
				_, texts[path] = victim.ask(t, jwt, method, path, body)
				return strings.Contains(texts[path], want)
			}, patience(t), 100*time.Millisecond, "%s has no %s", path, want)
		}
		note := func(name string, v any) {
			text, err := json.Marshal(v)
			require.NoError(t, err)
			texts[name] = string(text)
		}

		jwt := app.tokenFor(t, "r", "carol")
		ask(jwt, http.MethodPost, "/v1/edge", "", "server_url")
		ask(jwt, http.MethodGet, "/v1/edges", "", "edges")
		ask(jwt, http.MethodGet, "/settings/regions", "", "regions")

		ask(userToken(t, "bob"), http.MethodPut, "/v1/users/me", "", "bob")
		delete(texts, "/v1/users/me")
		inbox, _, err := websocket.Dial(t.Context(), victim.url+"/v1/inbox?device=d&access_token="+userToken(t, "bob"), nil)
		require.NoError(t, err)
		ask(userToken(t, "ada"), http.MethodPost, "/v1/calls", `{"to":["bob"]}`, "server_url")
		for !strings.Contains(texts["ring"], "prepare") {
			_, text, err := inbox.Read(t.Context())
			require.NoError(t, err)
			texts["ring"] = string(text)
		}
		require.NoError(t, inbox.CloseNow())

		egress, id := app.recordAlice(t, victim)
		time.Sleep(3 * time.Second)
		_, err = egress.StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: id})
		require.NoError(t, err)
		ask(app.sign(t, token.Claims{Grant: token.Grant{RoomRecord: true}}), http.MethodGet, "/v1/recordings", "", "://")
		listed, err := egress.ListEgress(t.Context(), &livekit.ListEgressRequest{})
		require.NoError(t, err)
		note("ListEgress", listed.GetItems()[0].GetFileResults()[0].GetLocation())
		require.Eventually(t, func() bool {
			events.mu.Lock()
			defer events.mu.Unlock()
			for _, e := range events.events {
				if e.GetEvent() == "egress_ended" {
					note("webhook", e.GetEgressInfo().GetFileResults()[0].GetLocation())
				}
			}
			return texts["webhook"] != ""
		}, patience(t), 100*time.Millisecond)

		join(t, m.nodes[0], "stage", "alice", personOptions{})
		host := app.hostOf(t, "stage")
		victim.showsViewers(t, victim.makeWatchLink(t, host, `{"webrtc_viewers":0}`), "hls_url")
		ask(host, http.MethodGet, "/v1/broadcasts", "", `"hls_url":"http`)
		live, err := egress.ListEgress(t.Context(), &livekit.ListEgressRequest{Active: true})
		require.NoError(t, err)
		note("live HLS", live.GetItems()[0].GetSegmentResults()[0].GetLivePlaylistLocation())

		_, page := new(httpPeer).request(t, http.MethodGet, victim.http(), "", "", "Accept", "text/html")
		texts["the web app's links"] = regexp.MustCompile(`<link rel="canonical"[^>]*`).FindString(page)

		note("RTMP", app.newStreamKey(t, victim, "r").GetUrl())
		whip, err := app.ingressClient(victim).CreateIngress(t.Context(), &livekit.CreateIngressRequest{
			InputType: livekit.IngressInput_WHIP_INPUT, RoomName: "r", ParticipantIdentity: "obs",
		})
		require.NoError(t, err)
		note("WHIP", whip.GetUrl())

		m.leadTo(m.nodes[:2]...)
		kill(t, victim)
		shared, err := url.Parse(m.url)
		require.NoError(t, err)
		for _, name := range slices.Sorted(maps.Keys(texts)) {
			found := anyURL.FindAllString(ownURLs.ReplaceAllString(texts[name], ""), -1)
			require.NotEmpty(t, found, "%s: %s", name, texts[name])
			for _, text := range found {
				u, err := url.Parse(strings.ReplaceAll(text, `\u0026`, "&"))
				require.NoError(t, err)
				require.Equal(t, shared.Hostname(), u.Hostname(), "%s: %s", name, text)
				switch {
				case u.Scheme == "ws":
					joinWith(t, at(text), jwt, "carol", personOptions{silent: true}).Disconnect()
				case strings.HasPrefix(u.Path, "/v1/recordings/"), u.Path == "/":
					require.Eventually(t, func() bool {
						status, _ := at("ws://"+u.Host).ask(t, "", http.MethodGet, u.RequestURI(), "")
						return status == http.StatusOK
					}, patience(t), 100*time.Millisecond, "%s: %s", name, text)
				}
			}
		}
	})
}

// A client is served by its edge whichever node the shared URL leads to, and comes back when either is lost.
func TestSharedURLLeadsToTheEdge(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		m := startSharedMesh(t, func(*node.Config) {}, "us-east", "eu-west", "ap-south", "us-east", "sa-east")
		us, eu, ap, us2, sa := m.nodes[0], m.nodes[1], m.nodes[2], m.nodes[3], m.nodes[4]
		bob := join(t, us, "r", "bob", personOptions{})
		jwt := defaultApplication.tokenFor(t, "r", "alice")
		edge := at(us.serverURL(t, jwt, "eu-west"))
		require.Equal(t, m.url+"/edge/eu-west", edge.url)

		m.leadTo(sa)
		alice := joinWith(t, edge, jwt, "alice", personOptions{})
		bob.gets(t, alice)
		require.Equal(t, 1, eu.rooms.Attached())

		step(t, "WHIP", func(t *testing.T) {
			p := newHTTPPeer(t, "w", "obs")
			p.send(t, webrtc.MimeTypeOpus, opusFrame, 20*time.Millisecond)
			p.open(t, edge, "/whip/v1")
			require.Equal(t, 2, eu.rooms.Attached())
			require.True(t, strings.HasPrefix(p.session, "/whip/v1/"), "the session is at the same host: %s", p.session)
			res, _ := p.request(t, http.MethodDelete, at(m.url).http()+p.session, "", "")
			require.Equal(t, http.StatusOK, res.StatusCode)
		})
		step(t, "a probe measures the edge itself", func(t *testing.T) {
			res, _ := new(httpPeer).request(t, http.MethodGet, edge.http()+"/readyz", "", "")
			require.Equal(t, eu.http()+"/readyz", res.Request.URL.String())
			status, _ := at(m.url+"/edge/nobody").ask(t, "", http.MethodGet, "/readyz", "")
			require.Equal(t, http.StatusServiceUnavailable, status)
		})
		step(t, "a node of the edge's region saves the hop; an unknown edge is no obstacle", func(t *testing.T) {
			m.leadTo(us2)
			for i, path := range []string{"/edge/us-east", "/edge/nobody", "/edge"} {
				join(t, at(m.url+path), "other", fmt.Sprint("carol-", i), personOptions{silent: true})
				require.Equal(t, i+1, us2.rooms.Attached(), path)
			}
		})

		m.leadTo(ap)
		kill(t, sa)
		time.Sleep(30 * time.Second)
		bob.gets(t, alice)
		require.EqualValues(t, "eu-west", us.regionOf(t, "r", "alice"), "after the loss of the node that forwards")

		kill(t, eu)
		require.Eventually(t, func() bool { return us.regionOf(t, "r", "alice") == "ap-south" }, patience(t), time.Second)
		bob.gets(t, alice)
		alice.gets(t, bob)
	})
}

// DNS may give a client a far node as its spare. That node forwards it to its nearest edge.
func TestZoneLeadsToTheNearestEdge(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		client := testbubble.NewHost(t)
		nodes := startMeshWith(t, func(c *node.Config) {
			c.DNS.Zone = testZone
			office := []netip.Prefix{nearest.Host(client.Addr())}
			c.Networks = []nearest.Rule{{Name: "office", Addresses: office, Region: "eu-west"}}
		}, "us-east", "eu-west", "ap-south")
		us, eu := nodes[0], nodes[1]
		time.Sleep(time.Second)
		connect := func(host string, who mesh.Identity) {
			to := us.url + "/rtc?protocol=16&sdk=js&version=2.0.0&access_token=" + defaultApplication.tokenFor(t, "r", who)
			ws, _, err := websocket.Dial(t.Context(), to, &websocket.DialOptions{
				Host: host, HTTPClient: &http.Client{Transport: &http.Transport{DialContext: client.DialContext}},
			})
			require.NoError(t, err)
			t.Cleanup(func() { _ = ws.CloseNow() })
			_, _, err = ws.Read(t.Context())
			require.NoError(t, err)
		}
		connect(testZone+":443", "alice")
		require.Equal(t, []int{0, 1}, []int{us.rooms.Attached(), eu.rooms.Attached()})
		connect("us-east."+testZone, "bob")
		require.Equal(t, []int{1, 1}, []int{us.rooms.Attached(), eu.rooms.Attached()}, "by the node's own name")

		port := ":" + portText(eu.cfg.HTTP.Listen)
		jwt := defaultApplication.tokenFor(t, "r", "c")
		require.Equal(t, "ws://"+testZone+port+"/edge/eu-west", us.serverURL(t, jwt, "eu-west"))
		require.Equal(t, "ws://eu-west--ap-south."+testZone+port+"/edge/eu-west",
			us.serverURL(t, pinnedToken(t, "board", "c", "eu-west,ap-south"), "eu-west"), "a name inside the pin")
	})
}
