package gossip

import (
	"net/netip"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// certifiedIn returns the network of a node whose certificate has a region.
func certifiedIn(t *testing.T, ca *meshnet.CA, id mesh.NodeID, region mesh.Region) *meshnet.Network {
	t.Helper()
	issuer, err := ca.NewIssuer("test issuer", time.Hour)
	require.NoError(t, err)
	key, err := meshnet.NewKey()
	require.NoError(t, err)
	request, err := meshnet.NewRequest(key)
	require.NoError(t, err)
	chain, err := issuer.Sign(id, region, request, time.Hour)
	require.NoError(t, err)
	return testNetworkWith(t, ca, chain, key, netip.MustParseAddrPort("127.0.0.1:0"))
}

func TestMemberInAnotherRegionIsRefused(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		ca := testCA(t)
		a := startNode(t, ca, "a")
		b := startOn(t, certifiedIn(t, ca, "b", "eu-west"), a.addr.String())
		liar := startOn(t, certifiedIn(t, ca, "c", "us-east"), a.addr.String()) // all announce eu-west
		for _, n := range []*node{a, b} {
			require.Eventually(t, func() bool { return n.logged.Count("member refused") > 0 }, patience, tick)
		}
		requireMembers(t, []mesh.NodeID{"a", "b"}, a, b)

		refusals := func() float64 { return testutil.ToFloat64(a.metrics.claims.WithLabelValues(claimRegion)) }
		before := refusals()
		liar.UpdateSelf(func(n *mesh.NodeInfo) { n.Region = "ap-south" })
		require.Eventually(t, func() bool { return refusals() > before }, patience, tick)
		require.Equal(t, 1, a.logged.Count("member refused", "node=c", "certified=us-east"))

		liar.UpdateSelf(func(n *mesh.NodeInfo) { n.Region = "us-east" })
		requireMembers(t, []mesh.NodeID{"a", "b", "c"}, a, b)
	})
}

// unconnected returns gossip that does not run, with the member b.
func unconnected(t *testing.T) *node {
	t.Helper()
	n := new(node)
	var err error
	n.Gossip, err = New(testConfig(), testNetwork(t, testCA(t), "a"), info("a"), n.logged.Logger(), nil)
	require.NoError(t, err)
	n.admit(info("b"), Joined)
	return n
}

func TestRegionIsCheckedWithEachCertificate(t *testing.T) {
	a := unconnected(t)
	for _, step := range []struct {
		region mesh.Region
		member bool
	}{{"eu-west", true}, {"us-east", false}, {"ap-south", false}, {"eu-west", true}, {"us-east", false}, {"", true}} {
		a.noteCertificate("b", step.region)
		_, member := a.Lookup("b")
		require.Equal(t, step.member, member, step.region)
	}
}

func TestUnderstatedLoadIsCorrected(t *testing.T) {
	a := unconnected(t)
	observe := func(seen, rounds int) uint32 {
		for range rounds {
			a.Observe(map[mesh.NodeID]int{"a": 500, "b": seen, "stranger": 500})
		}
		b, _ := a.Lookup("b")
		require.Contains(t, a.Members(), b)
		return b.Load.Participants
	}
	require.Zero(t, observe(80, understatedRounds-1), "its report may be on the way")
	require.Zero(t, observe(loadSlack, 20))
	require.Zero(t, a.logged.Count("refused"))
	require.EqualValues(t, 80, observe(80, 20))
	require.Zero(t, observe(0, 1))
	require.EqualValues(t, 90, observe(90, understatedRounds))
	require.Equal(t, 1, a.logged.Count("load of a member refused"))
	require.Equal(t, 1, a.logged.Count("node=b", "reported=0", "seen=80"))
	require.Equal(t, 2.0, testutil.ToFloat64(a.metrics.claims.WithLabelValues(claimLoad)))
}
