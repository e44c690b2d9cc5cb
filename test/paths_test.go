package test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testhosts"
)

// A tunnel (WireGuard, Tailscale, 6in4) carries packets of 1280 bytes. Two nodes connect through it and forward a call, whether the tunnel ends on their
// machines, or between them without ICMP errors for packets that are too large.
func TestNodesConnectThroughTunnels(t *testing.T) {
	for _, family := range []struct {
		name        string
		left, right string // network prefixes, without the host part
		bits        int
		icmp        string
		forward     string
	}{
		{"IPv4", "10.1.0.", "10.2.0.", 24, "ip protocol icmp drop", "ipv4/ip_forward"},
		{"IPv6", "fd01::", "fd02::", 64, "icmpv6 type packet-too-big drop", "ipv6/conf/all/forwarding"},
	} {
		t.Run(family.name+" on the nodes", func(t *testing.T) {
			t.Parallel()
			n := testhosts.New(t)
			at := func(device, network string, host int) string {
				return fmt.Sprintf("%s %s%d/%d", device, network, host, family.bits)
			}
			eu := n.Host("eu", at("wg0@tunnel", family.left, 10)+" mtu 1280")
			us := n.Host("us", at("wg0@tunnel", family.left, 20)+" mtu 1280")
			alice := n.Host("alice", at("eth0@tunnel", family.left, 2)+" mtu 1280")
			alice.Call(eu.Start(nil), us.Start(nil))
		})
		t.Run(family.name+" between them", func(t *testing.T) {
			t.Parallel()
			n := testhosts.New(t)
			at := func(device, network string, host int) string {
				return fmt.Sprintf("%s %s%d/%d", device, network, host, family.bits)
			}
			gateway := n.Host("gateway", at("eth0@left", family.left, 1), at("wg0@right", family.right, 1)+" mtu 1280")
			gateway.Sysctl(family.forward, "1")
			gateway.NFT("table inet f { chain out { type filter hook output priority 0; " + family.icmp + "; }; }")
			eu := n.Host("eu", at("eth0@left", family.left, 10))
			us := n.Host("us", at("eth0@right", family.right, 20))
			eu.IP(fmt.Sprintf("route add %s0/%d via %s1", family.right, family.bits, family.left))
			us.IP(fmt.Sprintf("route add %s0/%d via %s1", family.left, family.bits, family.right))
			alice := n.Host("alice", at("eth0@left", family.left, 2), at("eth1@right", family.right, 2))
			r := alice.Call(eu.Start(nil), us.Start(nil))
			require.Equal(t, 2, r.SubscribersConnected)
		})
	}
}

// The route between two running nodes changes to a tunnel, without ICMP errors for packets that are now too large. Control messages and a call still work.
func TestRouteChangesToTunnel(t *testing.T) {
	t.Parallel()
	n := testhosts.New(t)
	gateway := n.Host("gateway", "eth0@left 10.1.0.1/24", "eth1@right 10.2.0.1/24")
	gateway.Sysctl("ipv4/ip_forward", "1")
	gateway.NFT("table inet f { chain out { type filter hook output priority 0; ip protocol icmp drop; }; }")
	eu, us := n.Host("eu", "eth0@left 10.1.0.10/24"), n.Host("us", "eth0@right 10.2.0.20/24")
	eu.IP("route add 10.2.0.0/24 via 10.1.0.1")
	us.IP("route add 10.1.0.0/24 via 10.2.0.1")
	alice := n.Host("alice", "eth0@left 10.1.0.2/24", "eth1@right 10.2.0.2/24")
	first, second := eu.Start(nil), us.Start(nil)
	create := func(at *testhosts.Node, name string) {
		status, body := at.API("CreateRoom", map[string]any{"name": name, "metadata": strings.Repeat("m", 50_000)}, name)
		require.Equal(t, http.StatusOK, status, "%s at %s: %.200s", name, at.ID, body)
	}
	for i := range 20 { // enough for QUIC to search for a larger packet size
		create(second, fmt.Sprint("before-", i))
	}
	gateway.IP("link set eth1 mtu 1280")
	create(first, "one")
	create(second, "two")
	alice.Call(first, second)
}

// A mesh with IPv6 only keeps http.listen at 0.0.0.0, which accepts both families. Its DNS gives the IPv6 addresses.
func TestDNSOfMeshOnIPv6(t *testing.T) {
	t.Parallel()
	n := testhosts.New(t)
	eu := n.Host("eu", "eth0@lan fd01::10/64")
	us := n.Host("us", "eth0@lan fd01::20/64")
	alice := n.Host("alice", "eth0@lan fd01::2/64")
	first := eu.Start(testhosts.Settings{"dns.listen": "[::]:53", "dns.zone": "call.example.org"})
	second := us.Start(testhosts.Settings{"dns.zone": "call.example.org"})
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		err = alice.Do(func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, network, "[fd01::10]:53")
			return err
		})
		return conn, err
	}}
	for name, want := range map[string]netip.Addr{"eu": eu.Addr(), "us": us.Addr()} {
		found, err := resolver.LookupNetIP(t.Context(), "ip6", name+".call.example.org.")
		require.NoError(t, err)
		require.Equal(t, []netip.Addr{want}, found)
	}
	found, err := resolver.LookupNetIP(t.Context(), "ip6", "call.example.org.")
	require.NoError(t, err)
	require.Contains(t, found, eu.Addr())
	alice.Call(first, second)
}
