package test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testhosts"
)

// A node with several interfaces behind a 1:1 NAT receives media at all its addresses, over UDP and TCP, from outside and from its own network. It
// follows changes of its addresses while it runs.
func TestMediaByEveryAddress(t *testing.T) {
	if url := os.Getenv(tcpTo); url != "" { // this process runs on a client's host
		dataNetworks = []webrtc.NetworkType{webrtc.NetworkTypeUDP4, webrtc.NetworkTypeTCP4, webrtc.NetworkTypeTCP6}
		joinForData(t, &testNode{url: url}, "standup", "alice")
		return
	}
	t.Parallel()
	n := testhosts.New(t)
	nat := n.Host("nat", "eth0@world 203.0.113.10/24", "eth1@cloud 10.2.0.1/24")
	nat.Sysctl("ipv4/ip_forward", "1")
	nat.NFT(`table ip one {
	chain in { type nat hook prerouting priority -100; ip daddr 203.0.113.10 dnat to 10.2.0.2; }
	chain out { type nat hook postrouting priority 100; ip saddr 10.2.0.2 snat to 203.0.113.10; }
}`)
	sfu := n.Host("sfu", "vpn0@elsewhere 10.9.0.5/24", "eth0@cloud 10.2.0.2/24")
	sfu.IP("route add default via 10.2.0.1")
	outside := n.Host("outside", "eth0@world 203.0.113.30/24")
	office := n.Host("office", "eth0@cloud 10.2.0.30/24 fd02::30/64")

	node := sfu.Start(testhosts.Settings{"media.addresses": []string{"10.2.0.2", "203.0.113.10"}})
	outside.CallAt("ws://203.0.113.10:7880")
	office.CallAt("ws://10.2.0.2:7880")
	for _, client := range []*testhosts.Host{outside, office} {
		client.NFT("table inet f { chain out { type filter hook output priority 0; meta l4proto udp drop; }; }")
	}
	outside.Test(t.Name(), tcpTo+"=ws://203.0.113.10:7880")
	office.Test(t.Name(), tcpTo+"=ws://10.2.0.2:7880")
	office.NFT("flush ruleset")
	outside.NFT("flush ruleset")

	// Only the public address of the NAT is offered.
	require.NoError(t, node.Stop())
	node.Restart(testhosts.Settings{"media.addresses": []string{"203.0.113.10"}})
	outside.CallAt("ws://203.0.113.10:7880")

	// Without configured addresses the current ones are used. An address that another machine has is omitted until it is free.
	require.NoError(t, node.Stop())
	rival := n.Host("rival", "eth0@cloud fd02::2/64")
	sfu.IP("addr add fd02::2/64 dev eth0")
	node.Restart(testhosts.Settings{"media.addresses": nil, "media.exclude": []string{"vpn*"}})
	require.Contains(t, node.Log(), "not offered to clients yet")
	sfu.IP("addr del 10.2.0.2/24 dev eth0", "addr add 10.2.0.77/24 dev eth0")
	offered := func(addresses string) {
		t.Helper()
		require.Eventually(t, func() bool { return strings.Contains(node.Log(), "addresses="+addresses) }, patience(t), 10*time.Millisecond)
	}
	offered("[10.2.0.77]")
	office.CallAt("ws://10.2.0.77:7880")
	rival.IP("link set eth0 down")
	sfu.IP("addr del fd02::2/64 dev eth0", "addr add fd02::2/64 dev eth0 nodad")
	office.IP("addr del 10.2.0.30/24 dev eth0")
	offered(`"[10.2.0.77 fd02::2]"`)
	office.CallAt("ws://[fd02::2]:7880")
}

// Containers without a route to other networks can connect although the address of their bridge is not offered. A node works with hundreds of addresses.
func TestMediaOfContainersAndOverIPv6(t *testing.T) {
	t.Parallel()
	n := testhosts.New(t)
	sfu := n.Host("sfu", "eth0@lan fd01::10/64 10.4.0.10/24", "veth0@containers")
	lines := []string{"link add name docker0 type bridge forward_delay 0", "link set veth0 master docker0", "addr add 172.17.0.1/16 dev docker0", "link set docker0 up"}
	for i := range 300 {
		lines = append(lines, fmt.Sprintf("addr add fd01::1:%x/64 dev eth0 nodad", i))
	}
	sfu.IP(lines...)
	container := n.Host("container", "eth0@containers 172.17.0.2/16")
	outside := n.Host("outside", "eth0@lan fd01::30/64")
	node := sfu.Start(nil)
	require.NotContains(t, node.Log(), "172.17.0.1")
	outside.Call(node)
	container.CallAt("ws://172.17.0.1:7880")
	_, metrics := node.Get("/metrics")
	require.Contains(t, string(metrics), "meridian_sfm_udp_segmentation 1")
}

// tcpTo names the environment variable that makes TestMediaByEveryAddress a client whose network blocks UDP. It holds the node's URL.
const tcpTo = "MERIDIAN_TEST_TCP_TO"
