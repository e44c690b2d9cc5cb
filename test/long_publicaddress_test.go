//go:build long

package test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// oneToOneNAT translates between a public address and 10.2.0.2 without keeping state, so that a change takes effect at once. The node reaches itself at
// the public address.
const oneToOneNAT = `flush ruleset
table ip one {
	chain in { type filter hook prerouting priority raw; iifname eth0 ip daddr 10.2.0.0/24 drop; ip daddr %[1]s ip daddr set 10.2.0.2; }
	chain out { type filter hook postrouting priority 100; ip saddr 10.2.0.2 ip saddr set %[1]s; }
}`

// homeNetwork has a host behind a NAT, whose public addresses are 198.51.100.x.
type homeNetwork struct {
	*testhosts.Net
	t         *testing.T
	nat, home *testhosts.Host
}

func newHomeNetwork(t *testing.T) homeNetwork {
	n := homeNetwork{Net: testhosts.New(t), t: t}
	n.nat, n.home = n.Host("nat", "eth0@world 203.0.113.1/24", "eth1@home 10.2.0.1/24"), n.Host("home", "eth0@home 10.2.0.2/24")
	n.home.IP("route add default via 10.2.0.1")
	n.nat.Sysctl("ipv4/ip_forward", "1")
	n.nat.Sysctl("ipv4/conf/all/send_redirects", "0")
	n.nat.Sysctl("ipv4/conf/eth1/send_redirects", "0")
	n.move("198.51.100.1")
	return n
}

// outside adds a host at 203.0.113.x.
func (n homeNetwork) outside(name string, x int) *testhosts.Host {
	h := n.Host(name, fmt.Sprintf("eth0@world 203.0.113.%d/24", x))
	h.IP("route add 198.51.100.0/24 via 203.0.113.1")
	return h
}

// move changes the public address, and returns the time.
func (n homeNetwork) move(public string) time.Time {
	n.nat.NFT(fmt.Sprintf(oneToOneNAT, public))
	return time.Now()
}

// start runs the node at home.
func (n homeNetwork) start(stunServers ...string) *testhosts.Node {
	return n.home.Start(testhosts.Settings{
		"mesh.listen": "0.0.0.0:7946", "mesh.advertise": "public", "mesh.profile": "wan", "http.url": nil, "media.stun_servers": stunServers,
	})
}

// awaitURL waits until a node offers the node at home at an address, and returns that URL.
func (n homeNetwork) awaitURL(asked *testhosts.Node, public string) string {
	n.t.Helper()
	url := "ws://" + public + ":7880"
	require.Eventually(n.t, func() bool {
		_, body := asked.Get("/v1/edges")
		return strings.Contains(string(body), url)
	}, testneed.Patience, 100*time.Millisecond)
	return url
}

// A node behind a 1:1 NAT learns its address from coturn, and follows it: alone, and then in a mesh with another node. The test logs how long each
// change took, and leaves judging that to the tests in virtual time.
func TestPublicAddressBehindRealNAT(t *testing.T) {
	testneed.Programs(t, "turnserver")
	n := newHomeNetwork(t)
	stun, far, clients, home := n.outside("stun", 3), n.outside("far", 20), n.outside("clients", 30), n.home
	dir := t.TempDir()
	coturn := stun.Command(t.Context(), "turnserver", "-n", "--stun-only", "--no-cli", "--no-tls", "--no-dtls", "--listening-ip", "203.0.113.3",
		"--log-file", "stdout", "--pidfile", filepath.Join(dir, "pid"), "--userdb", filepath.Join(dir, "users"))
	require.NoError(t, coturn.Start())
	t.Cleanup(func() { _ = coturn.Wait() })

	node := n.start("203.0.113.3:3478")
	clients.CallAt(n.awaitURL(node, "198.51.100.1"))

	changed := n.move("198.51.100.2")
	clients.CallAt(n.awaitURL(node, "198.51.100.2"))
	t.Logf("with STUN alone, a new call had pictures %.1f s after the change", time.Since(changed).Seconds())

	other := far.Start(testhosts.Settings{"mesh.seeds": []string{"198.51.100.2:7946"}, "mesh.profile": "wan"})
	clients.CallAt(n.awaitURL(other, "198.51.100.2"), other.URL)
	changed = n.move("198.51.100.3")
	url := n.awaitURL(other, "198.51.100.3")
	clients.CallAt(url, other.URL)
	t.Logf("in a mesh, a new call across the cascade had pictures %.1f s after the change", time.Since(changed).Seconds())
	clients.CallAt(other.URL, url)

	var status api.Status
	_, body := node.Get("/v1/status")
	require.NoError(t, json.Unmarshal(body, &status))
	require.Contains(t, status.PublicAddresses[0].Source, "STUN server 203.0.113.3:3478")
	out, err := home.Meridian(t.Context(), "doctor", node.Config()).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "the public address is 198.51.100.3")
	require.Contains(t, string(out), "media over UDP arrives at 198.51.100.3:7882")

	clients.NFT("table inet f { chain out { type filter hook output priority 0; meta l4proto udp drop; }; }")
	clients.Test("TestMediaByEveryAddress", tcpTo+"="+url)

	require.NoError(t, node.Stop())
	for _, servers := range [][]string{{"203.0.113.3:3478"}, nil} {
		node.Configure(testhosts.Settings{"media.stun_servers": servers, "mesh.seeds": []string{"203.0.113.20:7946"}})
		out, err = home.Meridian(t.Context(), "doctor", node.Config()).CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), "the public address is 198.51.100.3")
		require.Contains(t, string(out), "other nodes reach this one at 198.51.100.3:7946")
	}
}

// A node of the last release has calls with a node that has found its address, and follows it to another.
func TestPublicAddressBesideTheLastRelease(t *testing.T) {
	n, wan := newHomeNetwork(t), testhosts.Settings{"mesh.profile": "wan"}
	old := n.outside("old", 10).LaunchProgram(testneed.Release(t), wan)
	old.Ready()
	other, clients := n.outside("far", 20).Start(wan), n.outside("clients", 30)
	n.start()
	clients.CallAt(n.awaitURL(old, "198.51.100.1"), old.URL, other.URL)

	changed := n.move("198.51.100.2")
	clients.CallAt(n.awaitURL(other, "198.51.100.2"), other.URL)
	t.Logf("with another node as the witness, a new call across the cascade had pictures %.1f s after the change", time.Since(changed).Seconds())
	clients.CallAt(n.awaitURL(old, "198.51.100.2"), old.URL)
}
