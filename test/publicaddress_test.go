package test

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/stun/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// followsWithin is the time from a change of a node's public address until new calls work.
const followsWithin = 30 * time.Second

// natMesh is a mesh in virtual time whose nodes are each behind a 1:1 NAT. Clients reach their HTTP ports at the inner addresses, and their media
// ports only at the public ones.
type natMesh struct {
	t     *testing.T
	ca    *meshnet.CA
	dir   string
	nodes []*testNode
	seed  string
}

func newNATMesh(t *testing.T) *natMesh {
	ca, err := meshnet.NewCA("test mesh", time.Hour)
	require.NoError(t, err)
	m := &natMesh{t: t, ca: ca, dir: t.TempDir()}
	require.NoError(t, ca.Save(m.dir))
	return m
}

func publicIP(i byte) netip.Addr { return netip.AddrFrom4([4]byte{203, 0, 113, i}) }

// start runs a node with mesh.advertise: public and the timings of production. The first node is the seed of the others.
func (m *natMesh) start(region mesh.Region, nat testnet.NAT, changes ...func(*node.Config)) *testNode {
	cfg := testConfig(m.t, m.ca, m.dir, region, mesh.NodeID(region))
	cfg.Mesh.Listen, cfg.Mesh.PublicPort, cfg.Mesh.Profile = netip.AddrPortFrom(netip.IPv4Unspecified(), 7946), 7946, "wan"
	testbubble.Switch(m.t).SetNAT(cfg.Host.Addr(), nat)
	if cfg.Mesh.Bootstrap = m.seed == ""; cfg.Mesh.Bootstrap {
		m.seed = netip.AddrPortFrom(nat.Public, 7946).String()
	} else {
		cfg.Mesh.Seeds = []string{m.seed}
	}
	for _, change := range changes {
		change(&cfg)
	}
	n := runNode(m.t, cfg)
	n.url = "ws://" + cfg.HTTP.Listen.String()
	m.nodes = append(m.nodes, n)
	return n
}

// await waits until all nodes are ready, and know each other at these addresses.
func (m *natMesh) await(addrs ...netip.Addr) {
	m.t.Helper()
	for _, n := range m.nodes {
		for i, other := range m.nodes {
			require.Eventually(m.t, func() bool {
				info, _ := n.gossip.Lookup(other.cfg.ID)
				return len(n.NotReady()) == 0 && info.MeshAddr.Addr() == addrs[i] && info.IPv4 == addrs[i]
			}, patience(m.t), 100*time.Millisecond, "%s does not know %s at %s:\n%s\n%s", n.cfg.ID, other.cfg.ID, addrs[i], n.log, other.log)
		}
	}
}

// call has one person at each node, and waits until all see and hear each other.
func (m *natMesh) call(room string, nodes ...*testNode) {
	m.t.Helper()
	var people []*person
	for i, n := range nodes {
		people = append(people, join(m.t, n, room, fmt.Sprint("person", i), personOptions{}))
	}
	for i, p := range people {
		p.gets(m.t, slices.Delete(slices.Clone(people), i, i+1)...)
	}
	for _, p := range people {
		p.Disconnect()
	}
}

// move changes the NAT of a node. A call that begins when the node has noticed must work in time.
func (m *natMesh) move(n *testNode, nat testnet.NAT, call ...*testNode) {
	m.t.Helper()
	testbubble.Switch(m.t).SetNAT(n.cfg.Host.Addr(), nat)
	changed := time.Now()
	require.Eventually(m.t, func() bool { return n.status(m.t).PublicAddresses[0].Address == nat.Public.String() }, followsWithin, 100*time.Millisecond, n.log)
	noticed := time.Since(changed)
	m.call("at-"+nat.Public.String(), call...)
	m.t.Logf("noticed after %s, and all in a new call have had seconds of media after %s", noticed, time.Since(changed))
	require.Less(m.t, time.Since(changed), followsWithin)
}

// stunServer runs a STUN server that names the sender's address, or else a lie.
func (m *natMesh) stunServer(addr string, lie netip.Addr) string {
	c, err := testbubble.Switch(m.t).Host(netip.MustParseAddr(addr)).ListenUDP(3478)
	require.NoError(m.t, err)
	go func() {
		for packet := make([]byte, 1500); ; {
			n, from, err := c.ReadFrom(packet)
			request := &stun.Message{Raw: packet[:n]}
			if err != nil || request.Decode() != nil {
				return
			}
			seen := &stun.XORMappedAddress{IP: from.(*net.UDPAddr).IP, Port: 9}
			if lie.IsValid() {
				seen.IP = lie.AsSlice()
			}
			_, _ = c.WriteTo(stun.MustBuild(request, stun.BindingSuccess, seen).Raw, from)
		}
	}()
	return addr + ":3478"
}

func withSTUN(servers ...string) func(*node.Config) {
	return func(cfg *node.Config) { cfg.Media.STUNServers = servers }
}

// No node of the mesh knows its address, and there is no STUN server. The node that moves is the one that founded the mesh.
func TestPublicAddressFromOtherNodes(t *testing.T) {
	testneed.WithoutRace(t)
	inVirtualTime(t, func(t *testing.T) {
		m := newNATMesh(t)
		a := m.start("us-east", testnet.NAT{Public: publicIP(1)})
		require.Eventually(t, func() bool { return len(a.NotReady()) == 0 }, patience(t), 100*time.Millisecond)
		require.Contains(t, strings.Join(a.status(t).Warnings, ""), "the public address of this machine is not known")
		b := m.start("eu-west", testnet.NAT{Public: publicIP(2)})
		m.await(publicIP(1), publicIP(2))
		m.call("two", a, b)
		m.move(b, testnet.NAT{Public: publicIP(12)}, a, b)

		c := m.start("ap-south", testnet.NAT{Public: publicIP(3)})
		m.await(publicIP(1), publicIP(12), publicIP(3))
		m.call("three", a, b, c)
		m.move(a, testnet.NAT{Public: publicIP(11)}, a, b, c)
		m.await(publicIP(11), publicIP(12), publicIP(3))
		require.Contains(t, a.status(t).PublicAddresses[0].Source, "reported by node")
		require.InDelta(t, 1, a.metric(t, "meridian_node_public_address_changes_total"), 0)

		step(t, "the mesh settles", func(t *testing.T) {
			time.Sleep(followsWithin)
			for _, n := range m.nodes {
				require.NotContains(t, strings.Join(n.status(t).Warnings, ""), "address")
				require.Equal(t, a.ownership.Status().Applied, n.ownership.Status().Applied)
			}
		})

		step(t, "the whole mesh restarts, and one node has another address by then", func(t *testing.T) {
			kill(t, m.nodes...)
			testbubble.Switch(t).SetNAT(c.cfg.Host.Addr(), testnet.NAT{Public: publicIP(13)})
			for i, n := range m.nodes {
				m.nodes[i] = runNode(t, n.cfg)
			}
			m.await(publicIP(11), publicIP(12), publicIP(13))
			m.call("restarted", m.nodes...)
		})
	})
}

// A node without others follows one STUN server if its NAT lets it test the address, and otherwise two that agree.
func TestPublicAddressFromSTUNAlone(t *testing.T) {
	testneed.SlowWithRace(t)
	for name, hairpin := range map[string]bool{"one server": true, "two servers": false} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				m := newNATMesh(t)
				servers := []string{m.stunServer("192.0.2.1", netip.Addr{})}
				if !hairpin {
					servers = append(servers, m.stunServer("192.0.2.2", netip.Addr{}))
				}
				n := m.start("us-east", testnet.NAT{Public: publicIP(1), Hairpin: hairpin}, withSTUN(servers...))
				m.await(publicIP(1))
				m.call("before", n, n)
				m.move(n, testnet.NAT{Public: publicIP(11), Hairpin: hairpin}, n, n)
				if hairpin {
					other := m.start("eu-west", testnet.NAT{Public: publicIP(2), Hairpin: true}, withSTUN(servers...), func(cfg *node.Config) {
						cfg.Mesh.Seeds = []string{"203.0.113.11:7946"}
					})
					m.await(publicIP(11), publicIP(2))
					m.move(n, testnet.NAT{Public: publicIP(21), Hairpin: true}, n, other)
				}
			})
		})
	}
}

// The URL, the relay and the addresses that other nodes test follow a change. A STUN server that names a third party changes none of them, and that
// party gets few packets.
func TestPublicAddressDespiteALie(t *testing.T) {
	testneed.WithoutRace(t)
	inVirtualTime(t, func(t *testing.T) {
		m, victim := newNATMesh(t), netip.MustParseAddr("198.51.100.99")
		liar := m.stunServer("192.0.2.66", victim)
		a := m.start("us-east", testnet.NAT{Public: publicIP(1)})
		m.start("eu-west", testnet.NAT{Public: publicIP(2)})
		m.await(publicIP(1), publicIP(2))
		n := m.start("ap-south", testnet.NAT{Public: publicIP(3)}, withSTUN(liar), func(cfg *node.Config) {
			cfg.HTTP.ClientURL, cfg.TURN.Enabled = fmt.Sprint("ws://{public}:", cfg.HTTP.Listen.Port()), new(true)
		})
		jwt, err := token.Mint(testKey, testSecret, token.Claims{Identity: "alice", Grant: token.Grant{RoomJoin: true, Room: "standup"}}, time.Hour, time.Now())
		require.NoError(t, err)
		for _, public := range []netip.Addr{publicIP(3), publicIP(13)} {
			testbubble.Switch(t).SetNAT(n.cfg.Host.Addr(), testnet.NAT{Public: public})
			m.await(publicIP(1), publicIP(2), public)
			at := netip.AddrPortFrom(public, n.cfg.HTTP.Listen.Port()).String()
			var edges struct{ Edges []struct{ URL string } }
			a.get(t, "/v1/edges", &edges)
			require.Contains(t, edges.Edges, struct{ URL string }{"ws://" + at})
			require.Equal(t, []string{"turn:" + at + "?transport=tcp"}, n.signalAs(t, jwt).joined.GetIceServers()[0].GetUrls())
			addresses := n.reachability.Addresses()
			require.Equal(t, public, addresses.UDP[0].Addr())
			time.Sleep(followsWithin / 2)
			problems, _ := n.reachability.Check(t.Context(), addresses)
			require.Equal(t, map[string]string{"http": "", "udp": ""}, problems)
		}
		require.Contains(t, strings.Join(n.status(t).Warnings, ""), "STUN server "+liar+" reports the address "+victim.String())
		var packets uint64
		for _, from := range m.nodes {
			packets += testbubble.Switch(t).LinkStats(from.cfg.Host.Addr(), victim).Unreachable
		}
		require.Less(t, packets, uint64(30))
	})
}
