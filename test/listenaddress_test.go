package test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testhosts"
)

// A node that starts right after boot waits until IPv6 has checked its listen address (RFC 4862 §5.4). The error names an address that another
// machine already has.
func TestListenAddressDuringDuplicateDetection(t *testing.T) {
	t.Parallel()
	n := testhosts.New(t)
	n.Host("rival", "eth0@lan fd01::78/64")
	host := n.Host("node", "eth0@lan fd01::5/64")
	require.NoError(t, host.Meridian(t.Context(), "version").Run(), "it is built now, and starts within the three seconds that the check takes")
	host.Sysctl("ipv6/conf/eth0/dad_transmits", "3")
	host.IP("addr add fd01::77/64 dev eth0", "addr add fd01::78/64 dev eth0")
	at := func(addr string) testhosts.Settings {
		return testhosts.Settings{"mesh.listen": addr + ":7946", "http.listen": addr + ":7880", "http.url": "ws://" + addr + ":7880"}
	}
	node := host.Start(at("[fd01::77]"))
	require.NoError(t, node.Stop())

	second := host.Launch(at("[fd01::78]"))
	require.Error(t, second.Wait())
	require.Contains(t, second.Log(), "mesh.listen: the system does not allow the use of fd01::78: another machine in its network has the same address")
}
