package nearest

import (
	"fmt"
	"math"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

type counts = map[mesh.Region]int

func TestLearnsTheFastestCandidateAndFollowsIt(t *testing.T) {
	for seed := range uint64(500) {
		w, p := newWorld(t, seed), detour()
		p["milan"] = []time.Duration{100 * ms, 160 * ms, 300 * ms}[seed%3]
		require.EqualValues(t, "dubai", w.first(client, true))
		w.joins(50, client, p)
		require.Equal(t, counts{"frankfurt": 50}, w.joins(50, client, p), "seed %d", seed)
		p["dubai"], p["frankfurt"] = p["frankfurt"], p["dubai"]
		w.joins(50, client, p)
		require.Equal(t, counts{"dubai": 50}, w.joins(50, client, p), "seed %d", seed)
		p["dubai"], p["frankfurt"] = p["frankfurt"], p["dubai"]
		w.joins(50, client, p)
		require.Equal(t, counts{"frankfurt": 50}, w.joins(50, client, p), "seed %d", seed)
	}
}

func TestNobodyTriesWhereTheMapIsRight(t *testing.T) {
	w := newWorld(t, 1)
	require.Equal(t, counts{"dubai": 1000}, w.joins(1000, client, paths{"dubai": 55 * ms}))
}

func TestSlowAccessIsNoReasonToLeave(t *testing.T) {
	w, p := newWorld(t, 1), paths{"dubai": 250 * ms, "milan": 260 * ms, "frankfurt": 270 * ms}
	require.Equal(t, counts{"dubai": 198, "milan": 1, "frankfurt": 1}, w.joins(200, client, p))
}

func TestOneSlowCallChangesNothing(t *testing.T) {
	w := newWorld(t, 1)
	w.joins(50, client, detour())
	for range 5 {
		w.calls(1, client, "frankfurt", 3*time.Second)
		require.Equal(t, counts{"frankfurt": 20}, w.joins(20, client, detour()))
	}
	w = newWorld(t, 1)
	w.calls(3, client, "dubai", 80*ms)
	w.calls(3, client, "frankfurt", 55*ms)
	w.Learn(w.now, Sample{Client: client, Region: "frankfurt", RTT: 55 * ms, Loss: 1}, w.edges)
	require.EqualValues(t, "frankfurt", w.first(client, false))
}

func TestClientWithManyNetworksCountsOnceForItsProvider(t *testing.T) {
	w := newWorld(t, 1)
	address := func(block, network int) netip.Addr {
		return netip.AddrFrom16([16]byte{0x2c, 0x0f, 0xfc, 0x88, byte(block), byte(network), 15: 1})
	}
	for i := range 60 {
		w.join(address(i, 0), detour())
	}
	for i := range 256 {
		w.Learn(w.now, Sample{Client: address(100, i), Region: "frankfurt", RTT: 4 * time.Second, Loss: 1}, w.edges)
	}
	require.EqualValues(t, "frankfurt", w.first(address(200, 0), true))
}

func TestRepairedPathIsFoundAgain(t *testing.T) {
	w, p := newWorld(t, 1), detour()
	p["frankfurt"] = 90 * ms
	w.joins(50, client, p)
	elsewhere := 0
	for range 1000 {
		if w.now = w.now.Add(2 * time.Hour); w.join(client, p) != "frankfurt" {
			elsewhere++
		}
	}
	require.Positive(t, elsewhere)
	require.Less(t, elsewhere, 80)
	p["dubai"] = 45 * ms
	for range 500 {
		w.now = w.now.Add(10 * time.Minute)
		w.join(client, p)
	}
	require.EqualValues(t, "dubai", w.first(client, false))
}

func TestUnreachableCandidateIsTriedEverMoreRarely(t *testing.T) {
	w, lost := newWorld(t, 1), 0
	for range 4000 {
		if r := w.join(client, paths{"dubai": 172 * ms, "milan": -time.Second, "frankfurt": -time.Second}); r != "dubai" {
			lost++
		}
	}
	require.Less(t, lost, 120)
}

func TestLossCounts(t *testing.T) {
	w := newWorld(t, 1)
	w.calls(3, client, "milan", 60*ms)
	for range 3 {
		w.Learn(w.now, Sample{Client: client, Region: "dubai", RTT: 45 * ms, Loss: 0.05}, w.edges)
	}
	require.EqualValues(t, "milan", w.first(client, false))
}

func TestFiguresDecay(t *testing.T) {
	w := newWorld(t, 1)
	w.calls(4, client, "dubai", 172*ms)
	w.calls(4, client, "frankfurt", 51*ms)
	require.EqualValues(t, "frankfurt", w.first(client, false))
	w.now = w.now.Add(halfLife)
	p := w.plan(client, false)
	require.InDelta(t, 2, p.Learned("frankfurt").Calls, 0.01)
	require.EqualValues(t, "dubai", w.first(client, false))

	w.calls(4000, client, "frankfurt", 51*ms)
	w.table.sweep(unix(w.now.Add(maxAge)))
	require.Equal(t, 1, w.table.Len())
	w.table.sweep(unix(w.now.Add(maxAge + time.Second)))
	require.Zero(t, w.table.Len())
}

func TestLiarStaysWithinItsNetworkAndCandidates(t *testing.T) {
	for seed := range uint64(50) {
		w := newWorld(t, seed)
		liar, neighbour := netip.MustParseAddr("197.1.1.1"), netip.MustParseAddr("197.1.2.1")
		for range 200 {
			rtt := []time.Duration{-1, 0, 1, ms, 4 * time.Second, time.Hour, math.MaxInt64}[w.rand.IntN(7)]
			loss := []float64{0, 1, -1, 2, math.NaN()}[w.rand.IntN(5)]
			w.Learn(w.now, Sample{liar, w.edges[w.rand.IntN(len(w.edges))].Region, rtt, loss}, w.edges)
			w.now = w.now.Add(time.Minute)
			require.Contains(t, []mesh.Region{"dubai", "milan", "frankfurt"}, w.first(liar, true))
			require.EqualValues(t, "dubai", w.first(neighbour, true))
		}
	}
}

// Half of the people behind the NAT are near each of two regions, and the one that the map names is the better on average.
func TestCarrierNATIsNoWorseThanTheMap(t *testing.T) {
	people := []paths{{"dubai": 20 * ms, "milan": 130 * ms, "frankfurt": 140 * ms}, {"dubai": 100 * ms, "milan": 30 * ms, "frankfurt": 40 * ms}}
	for _, measuring := range []float64{0, 0.5} { // These clients go to their own best edge, which makes each look good.
		w := newWorld(t, 1)
		var learned, byMap time.Duration
		for range 20000 {
			i := w.rand.IntN(2)
			if w.rand.Float64() < measuring {
				best := []mesh.Region{"dubai", "milan"}[i]
				w.calls(1, client, best, people[i][best])
				continue
			}
			learned, byMap = learned+people[i][w.join(client, people[i])], byMap+people[i]["dubai"]
		}
		require.Less(t, float64(learned)/float64(byMap), 1.02, "%.0f %% measure", 100*measuring)
	}
}

func TestNewNetworkStartsFromItsProvider(t *testing.T) {
	for name, address := range map[string]func(i int) netip.Addr{
		"AS":   func(i int) netip.Addr { return netip.AddrFrom4([4]byte{197, 1, byte(i), 1}) },
		"IPv6": func(i int) netip.Addr { return netip.AddrFrom16([16]byte{0x2c, 0x0f, 0xfc, 0x88, byte(i), 15: 1}) },
	} {
		w := newWorld(t, 1)
		for i := range 60 {
			w.join(address(i), detour())
		}
		p := w.plan(address(200), false)
		require.True(t, p.Learned("frankfurt").OfProvider, name)
		require.EqualValues(t, "frankfurt", w.first(address(200), true), name)
		require.EqualValues(t, "dubai", w.first(client, true), name)

		w.joins(60, address(200), paths{"dubai": 45 * ms, "milan": 150 * ms, "frankfurt": 150 * ms})
		require.EqualValues(t, "dubai", w.first(address(200), false), "%s: its own figures count more", name)
	}
}

func TestOneNetworkDoesNotDecideForAWiderSubnet(t *testing.T) {
	w := newWorld(t, 1)
	w.joins(50, client, detour())
	for prefix, want := range map[string]mesh.Region{
		"41.33.0.0/24": "frankfurt", "::ffff:41.33.0.9/128": "frankfurt", "64:ff9b::2921:9/128": "frankfurt", "41.33.0.0/16": "dubai",
	} {
		e, _ := geo.Best(w.Plan(w.now, Request{Client: netip.MustParsePrefix(prefix)}, w.edges).Query, w.edges)
		require.Equal(t, want, e.Region, prefix)
	}
}

func TestWithoutTableOrPlaceNothingIsLearned(t *testing.T) {
	w := newWorld(t, 1)
	for _, a := range []netip.Addr{netip.MustParseAddr("10.0.0.1"), {}} {
		require.False(t, w.Learn(w.now, Sample{Client: a, Region: "dubai", RTT: ms}, w.edges))
		require.False(t, w.plan(a, true).Query.Known)
	}
	w.table = nil
	require.Equal(t, counts{"dubai": 100}, w.joins(100, client, detour()))
}

func prefixes(list ...string) (out []netip.Prefix) {
	for _, s := range list {
		out = append(out, netip.MustParsePrefix(s))
	}
	return out
}

func TestRules(t *testing.T) {
	w := newWorld(t, 1,
		Rule{Addresses: prefixes("10.0.0.0/8", "41.33.0.0/16"), Region: "milan"},
		Rule{Addresses: prefixes("10.9.0.1/16"), Place: &cairo},
		Rule{Addresses: prefixes("10.9.9.9/32", "fd00::/8"), Region: "virginia"},
		Rule{Addresses: prefixes("197.0.0.0/8"), Region: "mars"},
	)
	for address, want := range map[string]mesh.Region{
		"10.1.1.1": "milan", "::ffff:10.1.1.1": "milan", "10.9.1.1": "dubai", "10.9.9.9": "virginia", "fd00::1": "virginia", "197.1.1.1": "dubai",
	} {
		require.Equal(t, want, w.first(netip.MustParseAddr(address), true), address)
	}
	require.Equal(t, counts{"milan": 100}, w.joins(100, client, detour()))
	require.Zero(t, w.table.Len())
	p := w.plan(client, true)
	require.Empty(t, p.Probes(w.edges, geo.Rank(p.Query, w.edges)))

	office := netip.MustParseAddr("10.9.1.1")
	w.joins(50, office, detour())
	require.EqualValues(t, "frankfurt", w.first(office, true))

	w.edges[1].Healthy = false
	require.EqualValues(t, "frankfurt", w.first(client, true), "the neighbour of its region")
}

func TestBadRules(t *testing.T) {
	ten := prefixes("10.0.0.0/8")
	for want, list := range map[string][]Rule{
		"entry 1: give either a region":             {{Addresses: ten}},
		"entry 2: give either a region":             {{Addresses: ten, Region: "a"}, {Addresses: prefixes("::/0"), Region: "a", Place: &cairo}},
		"entry 1: it has no addresses":              {{Region: "a"}},
		"entry 1: 91, 0 is not a place":             {{Addresses: ten, Place: &geo.Place{Latitude: 91}}},
		"entry 2: 10.0.0.0/8 is in an earlier entr": {{Addresses: ten, Region: "a"}, {Addresses: prefixes("10.1.2.3/8"), Region: "b"}},
		"EU West": {{Addresses: ten, Region: "EU West"}},
	} {
		require.ErrorContains(t, CheckRules(list), want)
	}
}

func TestProbes(t *testing.T) {
	w := newWorld(t, 1)
	twin := w.edges[0]
	twin.ID, twin.Load.CPU = "dubai-2", 0.4
	w.edges = append(w.edges, twin)
	probes := func(r Request) []mesh.NodeID {
		p := w.Plan(w.now, r, w.edges)
		return p.Probes(w.edges, geo.Rank(p.Query, w.edges))
	}
	for i := range 9 {
		e, name := w.edges[0], mesh.Region(fmt.Sprint("far-", i))
		e.ID, e.Region, e.Latitude, e.Longitude = mesh.NodeID(name), name, -30, 150+3*float64(i)
		w.edges = append(w.edges, e)
	}
	marked := probes(Request{Client: Host(client)})
	require.Len(t, marked, 12)
	require.Subset(t, marked, []mesh.NodeID{"dubai-1", "milan-1", "frankfurt-1", "mumbai-1", "far-6"})
	require.Len(t, probes(Request{}), 12, "without a place")
	require.Empty(t, probes(Request{Client: Host(client), Region: "mumbai"}))
	w.edges[1].Draining = true
	marked = probes(Request{Client: Host(client)})
	require.NotContains(t, marked, mesh.NodeID("milan-1"))
	require.Contains(t, marked, mesh.NodeID("far-7"))
}

func TestBetter(t *testing.T) {
	w := newWorld(t, 1)
	better := func(at mesh.NodeID, rtt time.Duration) mesh.NodeID {
		p := w.plan(client, false)
		if e, ok := p.Better(at, rtt, w.edges); ok {
			return e.ID
		}
		return ""
	}
	w.calls(3, client, "dubai", 172*ms)
	w.calls(2, client, "frankfurt", 51*ms)
	require.Empty(t, better("dubai-1", 172*ms), "two calls are too few")
	w.calls(1, client, "frankfurt", 51*ms)
	require.EqualValues(t, "frankfurt-1", better("dubai-1", 172*ms))
	require.EqualValues(t, "frankfurt-1", better("virginia-1", 140*ms))
	require.Empty(t, better("dubai-1", 80*ms), "this client does well")
	require.Empty(t, better("frankfurt-1", 600*ms), "its own access is slow")
	require.Empty(t, better("milan-1", 160*ms), "nothing says that others do badly there")
	w.calls(1, client, "milan", 160*ms)
	require.EqualValues(t, "frankfurt-1", better("milan-1", 160*ms), "its trial has failed")
	w.edges[2].Load.CPU = 0.9
	require.Empty(t, better("dubai-1", 172*ms))
}

func TestExplain(t *testing.T) {
	w := newWorld(t, 1, Rule{Name: "VPN", Addresses: prefixes("10.8.0.0/16"), Region: "milan"})
	check := func(p Plan, reason Reason, text string) {
		t.Helper()
		r, s := p.Explain(geo.Rank(p.Query, w.edges))
		require.Equal(t, reason, r, s)
		require.Contains(t, s, text)
	}
	w.edges = append(w.edges[:1], w.edges[2:]...)
	check(w.plan(client, false), ByDistance, "dubai is the nearest on the map, 2423 km away.")
	check(w.Plan(w.now, Request{Client: Host(client), Region: "mumbai"}, w.edges), ByRequest, "asked for mumbai")

	p := w.plan(netip.MustParseAddr("10.0.0.1"), false)
	p.Query.Asked = w.edges[1].NodeInfo
	check(p, ByAsking, "so it gets frankfurt")

	p = w.plan(client, false)
	p.Query.Room = []mesh.NodeInfo{w.edges[3].NodeInfo}
	check(p, ByRoom, "dubai is nearer to the client, but frankfurt has less delay")

	w.edges[0].Load.CPU = 0.8
	check(w.plan(client, false), ByLoad, "dubai-1 would be better, but has a load of 80 %.")
	w.edges[0].Load.CPU, w.edges[0].Draining = 0, true
	check(w.plan(client, false), ByLoad, "dubai-1 would be better, but is draining.")
	w.edges[0].Draining = false

	w.calls(3, client, "dubai", 172*ms)
	for w.first(client, true) == "dubai" {
		w.now = w.now.Add(time.Minute)
	}
	check(w.plan(client, true), ByTrial, "try frankfurt")
	w.calls(14, client, "frankfurt", 51*ms)
	check(w.plan(client, false), ByLearning,
		"frankfurt answers in 51 ms (14 calls from this network). dubai is nearer on the map, but answers in 172 ms (3 calls from this network).")

	w.edges = edges()
	check(w.plan(netip.MustParseAddr("10.8.0.1"), false), ByRule, `The rule "VPN" of geo.networks sends this address to milan.`)
}
