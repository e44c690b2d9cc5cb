package transport

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func Addrs(list ...string) (out []netip.Addr) {
	for _, a := range list {
		out = append(out, netip.MustParseAddr(a))
	}
	return out
}

// Offered addresses on a server with containers, a VPN and both address families, for several configurations.
func TestOffer(t *testing.T) {
	one := func(device, addr string) localAddress {
		return localAddress{addr: netip.MustParseAddr(addr), device: device}
	}
	own := []localAddress{
		one("lo", "127.0.0.1"), one("lo", "::1"),
		{addr: netip.MustParseAddr("172.17.0.1"), device: "docker0", hostOnly: true},
		{addr: netip.MustParseAddr("10.1.0.10"), device: "eth0", preferred: true},
		one("eth0", "2001:db8::10"), one("eth0", "fe80::1"),
		one("wg0", "10.8.0.1"),
		{addr: netip.MustParseAddr("10.9.0.1"), device: "eth9", down: true},
		{addr: netip.MustParseAddr("fd00::5"), device: "eth0", unready: true},
	}
	for _, c := range []struct {
		name    string
		cfg     Config
		own     []localAddress
		want    []netip.Addr
		leftOut string
	}{
		{"all that somebody may reach", Config{}, own, Addrs("10.1.0.10", "2001:db8::10", "10.8.0.1"), "172.17.0.1 (docker0): only containers"},
		{"an interface excluded", Config{Exclude: []string{"wg*"}}, own, Addrs("10.1.0.10", "2001:db8::10"), "10.8.0.1 (wg0): it is excluded"},
		{"networks excluded", Config{Exclude: []string{"10.8.0.0/16", "2001:db8::10"}}, own, Addrs("10.1.0.10"), "2001:db8::10 (eth0): it is excluded"},
		{"loopback as well", Config{IncludeLoopback: true}, own[:2], Addrs("127.0.0.1", "::1"), ""},
		{"a bridge that leads outside", Config{}, []localAddress{{addr: own[2].addr, hostOnly: true, preferred: true}}, Addrs("172.17.0.1"), ""},
		{"containers where nobody else has the family", Config{}, []localAddress{own[2], own[4]}, Addrs("2001:db8::10", "172.17.0.1"), ""},
		{"only what is named", Config{Advertised: Addrs("10.1.0.10")}, own, Addrs("10.1.0.10"), ""},
		{"office and outside", Config{Advertised: Addrs("10.1.0.10", "203.0.113.9", "10.1.0.10")}, own, Addrs("10.1.0.10", "203.0.113.9"), ""},
		{"a container named", Config{Advertised: Addrs("172.17.0.1")}, own, Addrs("172.17.0.1"), ""},
		{"named and loopback", Config{Advertised: Addrs("203.0.113.9"), IncludeLoopback: true}, own, Addrs("203.0.113.9", "127.0.0.1", "::1"), ""},
		{"named, of a family the machine lacks", Config{Advertised: Addrs("203.0.113.9", "2001:db8::9")}, own[3:4], Addrs("203.0.113.9"), "2001:db8::9: this machine has no address of its family"},
		{"named, not ready", Config{Advertised: Addrs("fd00::5", "10.1.0.10")}, own, Addrs("10.1.0.10"), "fd00::5 (eth0): the system does not let it be used yet"},
		{"loopback named, and nothing else is there", Config{Advertised: Addrs("127.0.0.1")}, own[:1], Addrs("127.0.0.1"), ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := c.cfg.choose(c.own)
			require.Equal(t, c.want, o.Addresses)
			require.Contains(t, fmt.Sprint(o.LeftOut), c.leftOut)
		})
	}
}

// On a host with hundreds of addresses, some of each interface are offered, because a client checks every one.
func TestOfferHasABound(t *testing.T) {
	var own []localAddress
	for i := range 300 {
		own = append(own, localAddress{addr: netip.AddrFrom4([4]byte{203, 0, byte(113 + i/256), byte(i)}), device: "eth0", preferred: i == 200})
	}
	own = append(own, localAddress{addr: netip.MustParseAddr("10.0.0.1"), device: "eth1"})
	o := Config{}.choose(own)
	require.Len(t, o.Addresses, maxOffered)
	require.Len(t, o.LeftOut, len(own)-maxOffered)
	require.Subset(t, o.Addresses, Addrs("203.0.113.200", "203.0.113.0", "10.0.0.1"))
}

func TestExcludeIsChecked(t *testing.T) {
	var cfg Config
	cfg.Exclude = []string{"docker0", "wg*", "10.8.0.0/16", "fd00::/8", "192.168.1.1"}
	require.NoError(t, cfg.Validate())
	for _, bad := range []string{"", "10.8.0.0/99", "eth[", "two words", "10.8.0.0:7882"} {
		cfg.Exclude = []string{bad}
		require.ErrorContains(t, cfg.Validate(), fmt.Sprintf("%q is no interface and no network", bad))
	}
}

// Changes of the machine's addresses are offered and logged once.
func TestOfferFollowsTheMachine(t *testing.T) {
	var text strings.Builder
	own := []localAddress{{addr: netip.MustParseAddr("10.1.0.10"), device: "eth0"}, {addr: netip.MustParseAddr("fd00::5"), device: "eth0", unready: true}}
	o := &offeredAddresses{log: slog.New(slog.NewTextHandler(&text, nil)), list: func() ([]localAddress, error) { return own, nil }}
	again := func() []netip.Addr {
		o.validUntil = o.validUntil.Add(-time.Hour)
		return o.now()
	}
	require.Equal(t, Addrs("10.1.0.10"), o.now())
	require.Equal(t, Addrs("10.1.0.10"), again())
	require.Equal(t, 2, strings.Count(text.String(), "\n"), text.String())
	require.Contains(t, text.String(), "not offered to clients yet")
	own = []localAddress{{addr: netip.MustParseAddr("10.1.0.99"), device: "eth0"}, {addr: netip.MustParseAddr("fd00::5"), device: "eth0"}}
	require.Equal(t, Addrs("10.1.0.99", "fd00::5"), again())
	require.True(t, o.isLocal(own[0].addr))
	require.False(t, o.isLocal(netip.MustParseAddr("10.1.0.10")))
	require.Equal(t, 3, strings.Count(text.String(), "\n"), text.String())
}

// A found address is offered from the moment at which it is found: beside the machine's own, or with HideOwn in their place.
func TestFoundAddressIsOffered(t *testing.T) {
	own, named, found := netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3"), netip.MustParseAddr("203.0.113.1")
	for _, c := range []struct {
		cfg  Config
		want []netip.Addr
	}{
		{Config{}, []netip.Addr{found, own}},
		{Config{HideOwn: true}, []netip.Addr{found}},
		{Config{HideOwn: true, Advertised: []netip.Addr{named, found}}, []netip.Addr{found, named}},
	} {
		var public []netip.Addr
		c.cfg.Public = func() []netip.Addr { return public }
		o := offeredAddresses{cfg: c.cfg, log: slog.New(slog.DiscardHandler), list: func() ([]localAddress, error) { return []localAddress{{addr: own}}, nil }}
		o.now()
		public = []netip.Addr{found}
		require.Equal(t, c.want, o.now())
	}
}
