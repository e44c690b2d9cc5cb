package test

import (
	"net/http"
	"net/http/httputil"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testbubble/pionnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// clientsInLondon puts the machines of a test in virtual time on the map.
func clientsInLondon(c *node.Config) {
	c.Networks = []node.NetworkRule{{
		Addresses: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, Place: &geo.Place{Latitude: 51.5, Longitude: -0.1},
	}}
}

// clientNetwork returns an address of the network that a test's nodes and clients share.
func (n *testNode) clientNetwork() netip.Addr { return n.cfg.Host.Addr() }

// setClientPath sets the round trip and the loss between a node and the machines that the test has added after its nodes, or will add.
func (n *testNode) setClientPath(t *testing.T, nodes []*testNode, rtt time.Duration, loss float64) {
	link := pionnet.Link
	link.Delay, link.Loss = rtt/2+time.Nanosecond, loss
	for a := nodes[len(nodes)-1].cfg.Host.Addr().Next(); a.As4()[3] < 100; a = a.Next() {
		require.NoError(t, testbubble.Switch(t).SetPair(n.cfg.Host.Addr(), a, link))
	}
}

// behindProxy returns the node with the URL of a proxy that changes each request.
func (n *testNode) behindProxy(t *testing.T, change func(*http.Request)) *testNode {
	proxy := testbubble.Serve(t, &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", n.cfg.HTTP.Listen.String()
		change(r.Out)
	}})
	entry := *n
	entry.url = "ws" + proxy.URL[len("http"):]
	return &entry
}

// learned returns what a node knows of the path between a client's network and a region.
func (n *testNode) learned(t *testing.T, client netip.Addr, region mesh.Region) api.Learned {
	t.Helper()
	for _, e := range n.explainEdges(t, "client_ip="+client.String()).Edges {
		if e.Region == region && e.Score.Learned != nil {
			return *e.Score.Learned
		}
	}
	return api.Learned{}
}

func TestEveryKindOfClientGivesOneSample(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, clientsInLondon, "eu-west", "us-east")
		n, calls := nodes[0], 0
		n.setClientPath(t, nodes, 80*time.Millisecond, 0)
		counted := func(who string, after time.Duration) {
			t.Helper()
			time.Sleep(after)
			calls++
			l := n.learned(t, n.clientNetwork(), "eu-west")
			require.InDelta(t, calls, l.Calls, 0.1, who)
			require.InDelta(t, 80, l.RTTMs, 1, who)
		}
		for name, o := range map[string]personOptions{
			"alone": {silent: true}, "publisher": {manual: true}, "listener": {silent: true, listen: true},
		} {
			join(t, n, name, name, o)
			counted(name, 7*time.Second)
		}
		newMover(t, n, mintFor(t, "single", token.Claims{Identity: "single"}))
		counted("one peer connection", 7*time.Second)
		whip, whep := newHTTPPeer(t, "stage", "whip"), newHTTPPeer(t, "stage", "whep")
		whip.send(t, webrtc.MimeTypeOpus, opusFrame, 20*time.Millisecond)
		whip.open(t, n, "/whip/v1")
		counted("WHIP", 7*time.Second)
		_, err := whep.AddTransceiverFromKind(webrtc.RTPCodecTypeAudio, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
		require.NoError(t, err)
		whep.open(t, n, "/whep/v1")
		counted("WHEP", 7*time.Second)
		short := join(t, n, "short", "short", personOptions{silent: true})
		time.Sleep(500 * time.Millisecond)
		short.Disconnect()
		counted("a call of half a second", time.Second)

		time.Sleep(30 * time.Second)
		require.InDelta(t, calls, nodes[1].learned(t, n.clientNetwork(), "eu-west").Calls, 0.1, "at another node, and later")
	})
}

func TestLongCallIsSampledAgain(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, clientsInLondon, "eu-west")
		n := nodes[0]
		n.setClientPath(t, nodes, 160*time.Millisecond, 0)
		join(t, n, "r", "alice", personOptions{silent: true})
		time.Sleep(9 * time.Minute)
		require.InDelta(t, 160, n.learned(t, n.clientNetwork(), "eu-west").RTTMs, 1)
		n.setClientPath(t, nodes, 20*time.Millisecond, 0)
		time.Sleep(70 * time.Second)
		l := n.learned(t, n.clientNetwork(), "eu-west")
		require.InDelta(t, 2, l.Calls, 0.1)
		require.InDelta(t, (160+20)/2, l.RTTMs, 1)
	})
}

func TestNewAddressIsSampled(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMeshWith(t, clientsInLondon, "eu-west")[0]
		m, _, _ := newMover(t, n, mintFor(t, "r", token.Claims{Identity: "alice"}))
		defer m.keepAlive(t)()
		for calls := range 3 {
			if calls == 2 {
				*m.host = *testbubble.NewHost(t) // Pion gathers its candidates there from now on.
			}
			m.negotiate(t, true)
			time.Sleep(15 * time.Second)
			require.InDelta(t, max(calls, 1), n.learned(t, n.clientNetwork(), "eu-west").Calls, 0.1)
		}
	})
}

func TestSampleHasTheLossOfAudio(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, clientsInLondon, "eu-west")
		n := nodes[0]
		n.setClientPath(t, nodes, 200*time.Millisecond, 0)
		join(t, n, "r", "alice", personOptions{})
		n.setClientPath(t, nodes, 200*time.Millisecond, 0.1)
		require.Eventually(t, func() bool { return n.learned(t, n.clientNetwork(), "eu-west").Calls > 0 }, patience(t), time.Second)
		require.InDelta(t, 0.1, n.learned(t, n.clientNetwork(), "eu-west").Loss, 0.08)
	})
}

// A header that names another network of the same family may as well be true, and the media come from a relay. So neither network learns.
func TestForwardingHeaderTeachesNothing(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMeshWith(t, func(c *node.Config) {
			clientsInLondon(c)
			c.HTTP.TrustedProxies = c.Networks[0].Addresses
		}, "eu-west")[0]
		callAs := func(address string) (named, own float64) {
			entry := n.behindProxy(t, func(r *http.Request) { r.Header.Set("X-Forwarded-For", address) })
			p := join(t, entry, "r", "alice", personOptions{silent: true})
			time.Sleep(10 * time.Second)
			p.Disconnect()
			time.Sleep(time.Second)
			require.True(t, n.explainEdges(t, "client_ip="+address).Client.Known)
			return n.learned(t, netip.MustParseAddr(address), "eu-west").Calls, n.learned(t, n.clientNetwork(), "eu-west").Calls
		}
		named, own := callAs("131.111.1.1")
		require.Zero(t, named)
		require.Zero(t, own)
		named, own = callAs("2001:630:210::1") // as a client with both families
		require.Zero(t, named)
		require.InDelta(t, 1, own, 0.1)
	})
}

func TestRelayedClientTeachesNothing(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMeshWith(t, clientsInLondon, "eu-west")[0]
		p := newHTTPPeer(t, "stage", "whip")
		p.rewrite = strings.NewReplacer("typ host", "typ relay raddr 0.0.0.0 rport 0")
		p.send(t, webrtc.MimeTypeOpus, opusFrame, 20*time.Millisecond)
		p.open(t, n, "/whip/v1")
		time.Sleep(20 * time.Second)
		require.Zero(t, n.learned(t, n.clientNetwork(), "eu-west").Calls)
	})
}
