package test

import (
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/test/support/testbubble/pionnet"
)

// The view and the metrics of a node follow its present clients. They need no learning.
func TestNodesSayWhereTheirClientsComeFrom(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) {
			c.Geo.NoLearning = true
			c.Networks = []node.NetworkRule{{Name: "Cairo office", Addresses: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}, Place: &geo.Place{Latitude: 30.04, Longitude: 31.24}}}
		}, "us-east", "eu-west")
		alice, bob := join(t, nodes[1], "standup", "alice", personOptions{}), join(t, nodes[1], "standup", "bob", personOptions{})
		origins := func() []api.Origin {
			var m api.Mesh
			nodes[0].get(t, "/v1/mesh", &m)
			for _, a := range m.Views {
				if a.Node == "eu-west" && a.View != nil {
					return a.View.Origins.Places
				}
			}
			return []api.Origin{{}}
		}
		metric := func(name string) float64 {
			_, text := nodes[1].ask(t, "", http.MethodGet, "/metrics", "")
			return sumMetric(t, text, name)
		}
		var places []api.Origin
		require.Eventually(t, func() bool { places = origins(); return len(places) == 1 && places[0].Measured == 2 }, patience(t), time.Second)
		require.Equal(t, "Cairo office", places[0].Rule)
		require.Equal(t, 2, places[0].Clients)
		require.InDelta(t, 3975, *places[0].DistanceKM, 1)
		require.InDelta(t, (2 * pionnet.Link.Delay).Seconds(), places[0].RTTMs/1000, 0.002)
		require.InDelta(t, 2, metric("meridian_edge_clients"), 0)
		require.InDelta(t, 3975e3, metric("meridian_edge_country_distance_meters"), 1000)
		require.InDelta(t, (2 * pionnet.Link.Delay).Seconds(), metric("meridian_edge_country_rtt_seconds"), 0.002)
		require.GreaterOrEqual(t, metric("meridian_edge_rtt_seconds_count"), 2.0)

		alice.Disconnect()
		require.Eventually(t, func() bool { return metric("meridian_edge_clients") == 1 }, patience(t), time.Second)
		bob.Disconnect()
		require.Eventually(t, func() bool { return len(origins()) == 0 && metric("meridian_edge_clients") == 0 }, patience(t), time.Second)
		require.NotNil(t, origins(), "an idle node differs from one whose release reports no origins")
	})
}

// A request for an explanation is mostly an operator's, and does not count.
func TestReasonsForEdgesAreCounted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east", "eu-west")[0]
		for _, query := range []string{inLondon, inLondon + "&explain=1", inLondon + "&region=us-east", inLondon} {
			n.get(t, "/v1/edges?"+query, new(api.Edges))
			time.Sleep(time.Second)
		}
		_, text := n.ask(t, "", http.MethodGet, "/metrics", "")
		require.Contains(t, text, `meridian_edge_choices_total{reason="distance"} 2`)
		require.Contains(t, text, `meridian_edge_choices_total{reason="requested"} 1`)
		require.InDelta(t, 3, sumMetric(t, text, "meridian_edge_choices_total"), 0)
	})
}

func TestExplanationSaysThatAnAddressWasIgnored(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMeshWith(t, func(c *node.Config) { c.HTTP.AllowFakeAddress = false }, "us-east")[0]
		require.True(t, n.explainEdges(t, inLondon).Why.AddressIgnored)
		require.False(t, n.explainEdges(t, "").Why.AddressIgnored)
		_, text := n.ask(t, testAdminToken, http.MethodGet, "/v1/edges?explain=1&"+inLondon, "")
		require.Contains(t, text, "131.111.1.0/24")
		require.NotContains(t, text, "client_ip_ignored")
	})
}
