package mesh

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestURLs(t *testing.T) {
	var zone URLs
	for _, r := range []Region{"eu", "ch", "us"} {
		zone = append(zone, NodeInfo{
			ID: NodeID(r + "-1"), Region: r, Protocol: Protocol,
			ClientURL: "wss://" + string(r) + "-1.z", SharedURL: "wss://z", RegionNames: true,
		})
	}
	with := func(change func(*NodeInfo)) URLs {
		all := slices.Clone(zone)
		for i := range all {
			change(&all[i])
		}
		return all
	}
	noShared := with(func(n *NodeInfo) { n.SharedURL, n.RegionNames = "", false })
	balanced := with(func(n *NodeInfo) { n.RegionNames = false })
	regional := with(func(n *NodeInfo) { n.SharedURL, n.RegionNames = "wss://lb-"+string(n.Region), false })
	upgrading := append(slices.Clone(zone), NodeInfo{ID: "old", Region: "us", Protocol: MinProtocol})
	long := Pin(strings.Repeat("a", 60))
	for name, c := range map[string]struct {
		all        URLs
		pin        Pin
		edge, link string
	}{
		"a zone":                     {zone, "", "wss://z/edge/eu-1", "https://z"},
		"no shared URL":              {noShared, "", "wss://eu-1.z", "https://eu-1.z"},
		"a pin in a zone":            {zone, "ch,eu", "wss://eu--ch.z/edge/eu-1", "https://eu--ch.z"},
		"a pin longer than a label":  {zone, long + ",ch,eu", "wss://eu--ch.z/edge/eu-1", "https://eu--ch.z"},
		"a balancer leaves the pin":  {balanced, "ch,eu", "wss://eu-1.z", "https://eu-1.z"},
		"a balancer inside the pin":  {balanced, "ch,eu,us", "wss://z/edge/eu-1", "https://z"},
		"a balancer for each region": {regional, "eu", "wss://lb-eu/edge/eu-1", "https://lb-eu"},
		"a node of release 0.4":      {upgrading, "", "wss://eu-1.z", "https://z"},
		"the same with a pin":        {upgrading, "eu", "wss://eu-1.z", "https://eu-1.z"},
	} {
		require.Equal(t, c.edge, c.all.Edge(&c.all[0], c.pin), name)
		require.Equal(t, c.link, c.all.Link("eu-1", c.pin), name)
	}
	require.Equal(t, "https://eu-1.z", noShared.Link("gone", ""))
	require.Equal(t, "https://ch-1.z", noShared.Link("us-1", "ch"))
	require.Empty(t, URLs{}.Link("gone", ""))
}
