package cluster

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestFewObserversAreAsked(t *testing.T) {
	members := []mesh.NodeInfo{{ID: "self", Region: "here", MeshAddr: netip.MustParseAddrPort("203.0.113.1:7946"), Incarnation: 1}}
	var seeds []netip.AddrPort
	o := &Observers{
		cluster: &Cluster{self: "self", deps: Deps{Members: func() []mesh.NodeInfo { return members }}},
		deps:    ObserverDeps{Absent: func() []Contact { return nil }},
	}
	add := func(kind, network string, region mesh.Region) {
		for i := range 100 {
			addr := netip.MustParseAddrPort(fmt.Sprintf("%s.%d:7946", network, 100+i))
			members = append(members, mesh.NodeInfo{ID: mesh.NodeID(fmt.Sprint(kind, i)), Region: region, MeshAddr: addr})
			seeds = append(seeds, addr)
		}
	}
	add("private", "10.0.0", "far")
	chosen, few := o.choose()
	require.True(t, few)
	require.Empty(t, append(chosen, o.unlisted(seeds, nil)...), "they would see a private address")

	add("near", "203.0.113", "here")
	add("far", "198.51.100", "far")
	chosen, few = o.choose()
	require.False(t, few)
	require.Len(t, chosen, observers)
	for _, c := range chosen {
		require.Contains(t, c.Node, "far")
	}

	members = members[:1]
	_, few = o.choose()
	require.True(t, few)
	require.Len(t, o.unlisted(seeds, nil), strangers, "a node that is no member yet asks seeds")
}

func FuzzObserve(f *testing.F) {
	f.Add([]byte(`{"Knock":"203.0.113.1:7882","Token":"AAAAAAAAAAAAAAAA"}`))
	f.Add([]byte(`{"Seen":"2001:db8::1","Others":["203.0.113.1:7946"]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if q, err := decode[observeQuestion](b); err == nil {
			require.LessOrEqual(t, len(q.Token), len(b))
		}
		if a, err := decode[observeAnswer](b); err == nil {
			require.LessOrEqual(t, len(a.Others), len(b))
		}
	})
}
