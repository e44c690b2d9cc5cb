//go:build linux

package machines

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/netns"
)

// Each machine is alone in its subnet. As in a VPC, the first address is the router and the second the resolver.
const (
	subnet          = "10.0.0.0/24"
	routerAddress   = "10.0.0.1"
	resolverAddress = "10.0.0.2"
	metadataAddress = "169.254.169.254"
)

// connect creates the network namespaces of the machine and of its gateway. Both are new, and linked only to each other and to the
// isolated namespace of the test.
func (m *Machine) connect(serial int) {
	c, t := m.cloud, m.cloud.t
	public, err := netip.ParseAddr(m.PublicIP)
	require.True(t, err == nil && public.IsGlobalUnicast(), "%s needs a public address, and has %q", m.Name, m.PublicIP)
	m.privateIP, m.mac = fmt.Sprintf("10.0.0.%d", 10+serial), fmt.Sprintf("02:00:00:00:00:%02x", serial)
	gateway := m.namespace("gateway")
	m.network = m.namespace("machine")

	link := fmt.Sprintf("gateway%d", serial)
	c.run("ip", "link", "add", link, "up", "type", "veth", "peer", "name", "wan", "netns", gateway.Name())
	m.atEnd(func() { c.run("ip", "link", "del", link) }) // the kernel removes a namespace's links only later
	c.run("ip", "route", "add", m.PublicIP, "dev", link, "src", Internet)
	require.NoError(t, gateway.IP(strings.Join([]string{
		"link set wan up",
		"address add " + m.PublicIP + "/32 dev wan",
		"route add default via " + Internet + " dev wan onlink",
		"link add lan up type veth peer name eth0 address " + m.mac + " netns " + m.network.Name(),
		"address add " + routerAddress + "/24 dev lan",
		"address add " + resolverAddress + "/32 dev lo",
		"address add " + metadataAddress + "/32 dev lo",
	}, "\n")))
	require.NoError(t, gateway.Do(forward))
	nft := gateway.Command(t.Context(), "nft", "-f", "-")
	nft.Stdin = strings.NewReader(m.firewall())
	out, err := nft.CombinedOutput()
	require.NoError(t, err, "%s", out)

	var listener net.Listener
	require.NoError(t, gateway.Do(func() (err error) {
		listener, err = new(net.ListenConfig).Listen(t.Context(), "tcp4", metadataAddress+":80")
		return err
	}))
	m.atEnd(serveHTTP(listener, m.metadata()))
	c.serveDNS(gateway.Do, resolverAddress+":53", m.atEnd)

	ctx, cancel := context.WithCancel(context.Background())
	dhcp := gateway.Command(ctx, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--interface=lan", "--leasefile-ro", "--no-ping",
		"--dhcp-authoritative", "--dhcp-range="+m.privateIP+","+m.privateIP+",1h", "--dhcp-host="+m.mac+","+m.privateIP,
		"--dhcp-option=option:dns-server,"+resolverAddress)
	require.NoError(t, dhcp.Start())
	m.atEnd(func() {
		cancel()
		_ = dhcp.Wait()
	})
}

func (m *Machine) namespace(label string) *netns.Namespace {
	n, err := netns.New(label)
	require.NoError(m.cloud.t, err)
	m.atEnd(func() { require.NoError(m.cloud.t, n.Close()) })
	return n
}

// firewall returns the gateway's rules for nft: a 1:1 NAT, and the security groups, which keep state.
func (m *Machine) firewall() string {
	var allowed strings.Builder
	for _, rule := range m.Ingress {
		ports := fmt.Sprintf("%s dport %d-%d", rule.Protocol, rule.From, rule.To)
		if rule.Protocol == "-1" {
			ports = ""
		}
		for _, source := range rule.Sources {
			fmt.Fprintf(&allowed, "ip saddr %s %s accept\n", source, ports)
		}
	}
	return fmt.Sprintf(`table ip gateway {
	chain in {
		type nat hook prerouting priority dstnat
		ip daddr %[1]s dnat to %[2]s
	}
	chain out {
		type nat hook postrouting priority srcnat
		ip saddr %[2]s snat to %[1]s
	}
	chain groups {
		type filter hook forward priority filter; policy drop
		oifname "wan" accept
		ct state established,related accept
		%[3]s
	}
}
`, m.PublicIP, m.privateIP, &allowed)
}
