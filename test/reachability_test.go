package test

import (
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/reachability"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// Other nodes detect that clients cannot reach a node, and the reason.
func TestUnreachableNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		other := testbubble.Serve(t, http.NotFoundHandler())
		nodes := startMeshWith(t, func(cfg *node.Config) {
			cfg.Checks.Reachability, cfg.Media.TCPPort = 10*time.Millisecond, int(freePort(t))
			if cfg.Region == "eu-west" { // its URL leads to another server, and nothing listens for media at its public address
				cfg.HTTP.ClientURL = strings.Replace(other.URL, "http", "ws", 1)
				cfg.Media.Addresses = []netip.Addr{netip.MustParseAddr("127.0.0.77")}
			}
		}, "us-east", "eu-west", "ap-south")
		problems, sure := nodes[0].reachability.Check(t.Context(), nodes[0].reachability.Addresses())
		require.True(t, sure)
		require.Equal(t, map[string]string{reachability.HTTP: "", reachability.UDP: "", reachability.TCP: ""}, problems)
		problems, _ = nodes[1].reachability.Check(t.Context(), nodes[1].reachability.Addresses())
		require.Contains(t, problems[reachability.HTTP], "("+other.Listener.Addr().String()+") is not a node")
		require.Contains(t, problems[reachability.UDP], "127.0.0.77")
		require.Contains(t, problems[reachability.UDP], "media.addresses")
		metric := func(n *testNode, transport string) float64 {
			res, err := http.Get("http://" + n.cfg.HTTP.Listen.String() + "/metrics")
			require.NoError(t, err)
			defer res.Body.Close()
			var text strings.Builder
			_, err = copyBody(&text, res)
			require.NoError(t, err)
			return sumMetric(t, text.String(), `meridian_node_client_door_open{door="`+transport+`"}`)
		}
		require.Eventually(t, func() bool { return metric(nodes[1], reachability.UDP) == 0 }, patience(t), 10*time.Millisecond)
		require.Zero(t, metric(nodes[1], reachability.HTTP))
		require.Equal(t, 1.0, metric(nodes[0], reachability.UDP))
	})
}

// A node whose URL stops working leaves the edge answers of all nodes, and returns when it works again.
func TestFailingNodeIsNotOffered(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var broken atomic.Bool
		var probes atomic.Int32
		nodes := startMeshWith(t, func(cfg *node.Config) {
			if cfg.Region != "eu-west" {
				return
			}
			forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: cfg.HTTP.Listen.String()})
			proxy := testbubble.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if probes.Add(1); broken.Load() {
					w.WriteHeader(http.StatusBadGateway)
					return
				}
				forward.ServeHTTP(w, r)
			}))
			cfg.Checks.Health, cfg.HTTP.ClientURL = 100*time.Millisecond, strings.Replace(proxy.URL, "http", "ws", 1)
		}, "us-east", "eu-west", "ap-south")
		offered := func(want bool) {
			require.Eventually(t, func() bool {
				_, text := nodes[0].page(t, "/v1/edges")
				return strings.Contains(text, "eu-west") == want
			}, patience(t), 50*time.Millisecond)
		}
		offered(true)
		probes.Store(0)
		require.Eventually(t, func() bool { return probes.Load() > 4 }, patience(t), 10*time.Millisecond, "a whole round has succeeded")
		broken.Store(true)
		offered(false)
		require.Contains(t, strings.Join(nodes[1].NotReady(), ""), "us-east finds that")
		broken.Store(false)
		offered(true)
	})
}

// A node without other nodes detects that its URL leads to another server.
func TestOwnNameLeadsElsewhere(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		other := testbubble.Serve(t, http.NotFoundHandler())
		n := startMesh(t, "us-east")[0]
		problems, sure := n.reachability.Check(t.Context(), n.reachability.Addresses())
		require.False(t, sure)
		require.Equal(t, map[string]string{reachability.HTTP: ""}, problems)
		problems, _ = n.reachability.Check(t.Context(), reachability.Addresses{URL: other.URL})
		require.Contains(t, problems[reachability.HTTP], "correct the DNS record")
	})
}
