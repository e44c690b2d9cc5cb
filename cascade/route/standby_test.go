package route

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestStandby(t *testing.T) {
	known := links{
		"us1 eu1": {RTT: 80 * ms}, "us1 eu2": {RTT: 80 * ms}, "us1 eu3": {RTT: 80 * ms}, "eu1 eu2": {RTT: ms}, "eu1 eu3": {RTT: ms},
		"eu2 eu3": {RTT: ms}, "us1 as1": {RTT: 100 * ms}, "as1 eu1": {RTT: 50 * ms}, "us1 sa1": {RTT: 90 * ms}, "sa1 eu1": {RTT: 55 * ms},
		"us1 us2": {RTT: ms}, "us2 eu1": {RTT: 80 * ms},
	}
	q := Query{Self: "eu1", Origin: "us1"}
	direct := NextHop{From: "us1", Kind: Direct, Cost: 80 * ms}
	spare := func(q Query, first, current NextHop, change links, names ...string) (NextHop, bool) {
		all := links{}
		maps.Copy(all, known)
		maps.Copy(all, change)
		return NewSnapshot(nodes(names...), all.get).Standby(q, first, current)
	}

	w, ok := spare(q, direct, NextHop{}, nil, "us1", "us2", "eu1", "as1", "sa1")
	require.True(t, ok)
	require.Equal(t, NextHop{From: "sa1", Kind: ViaDetour, Cost: 149 * ms}, w, "over a third region, not over that of the origin")
	require.True(t, ShouldDuplicate(direct, w, false))
	w, _ = spare(q, direct, NextHop{From: "as1", Kind: ViaDetour}, nil, "us1", "eu1", "as1", "sa1")
	require.Equal(t, mesh.NodeID("as1"), w.From, "a small gain does not change the standby")
	w, _ = spare(q, direct, NextHop{From: "as1", Kind: ViaDetour}, links{"us1 as1": {RTT: 200 * ms}}, "us1", "eu1", "as1", "sa1")
	require.Equal(t, mesh.NodeID("sa1"), w.From)
	w, ok = spare(q, direct, NextHop{}, links{"us1 as1": {RTT: 114 * ms}}, "us1", "eu1", "as1")
	require.True(t, ok && !ShouldDuplicate(direct, w, false) && ShouldDuplicate(direct, w, true), "within the higher limit for existing duplicates")
	_, ok = spare(q, direct, NextHop{}, links{"us1 as1": {RTT: ms, Down: true}}, "us1", "eu1", "as1")
	require.False(t, ok, "the only detour is down")
	_, ok = spare(q, direct, NextHop{}, nil, "us1", "us2", "eu1", "eu2")
	require.False(t, ok, "there is no third region")
	_, ok = spare(Query{Self: "eu1", Origin: "us1", Role: Detour}, direct, NextHop{}, nil, "us1", "eu1", "as1")
	require.False(t, ok, "a detour has no standby")
	_, ok = spare(Query{Self: "us2", Origin: "us1"}, NextHop{From: "us1", Kind: Direct, Cost: ms}, NextHop{}, nil, "us1", "us2", "as1")
	require.False(t, ok, "a node in the origin's region has no standby")

	names := []string{"us1", "eu1", "eu2", "eu3", "as1"}
	q.Source = "TR_x"
	for i := range 100 { // a source with another gateway
		q.Source = mesh.SourceID(string(rune('a' + i)))
		if g, _ := NewSnapshot(nodes(names...), known.get).Gateway(q.Source, "eu"); g == "eu2" {
			break
		}
	}
	gateway := NextHop{From: "eu2", Kind: ViaGateway, Cost: ms}
	w, ok = spare(q, gateway, NextHop{}, nil, names...)
	require.True(t, ok)
	require.NotEqual(t, mesh.NodeID("eu2"), w.From)
	if w.Kind == ViaGateway {
		require.Equal(t, mesh.NodeID("eu3"), w.From)
	}
	w, _ = spare(q, gateway, NextHop{}, nil, "us1", "eu1", "eu2", "as1")
	require.Equal(t, direct, w, "the next gateway would be this node itself")
	require.False(t, ShouldDuplicate(gateway, w, false))
	w, _ = spare(q, gateway, NextHop{}, links{"us1 eu1": {Down: true}}, "us1", "eu1", "eu2", "as1")
	require.Equal(t, ViaDetour, w.Kind)

	w, _ = spare(q, NextHop{From: "sa1", Kind: ViaDetour}, NextHop{}, links{"us1 eu1": {Down: true}}, "us1", "eu1", "as1", "sa1")
	require.Equal(t, mesh.NodeID("as1"), w.From, "another detour, because the direct path is down")
	w, _ = spare(q, NextHop{From: "sa1", Kind: ViaDetour}, NextHop{}, nil, "us1", "eu1", "as1", "sa1")
	require.Equal(t, direct, w)
}

// A link is up for 8 s and down for 4 s, for ten minutes. Each time the route stays longer on the detour.
func TestRouteWithFlappingLink(t *testing.T) {
	down := false
	all := nodes("us1", "eu1", "as1")
	table := func(from, to mesh.NodeID) (Link, bool) {
		l, ok := links{"us1 eu1": {RTT: 80 * ms}, "us1 as1": {RTT: 100 * ms}, "eu1 as1": {RTT: 50 * ms}}.get(from, to)
		l.Down = down && from != "as1" && to != "as1"
		return l, ok
	}
	q := Query{Self: "eu1", Origin: "us1"}
	var r Route
	changes, onDead := 0, time.Duration(0)
	const step = 100 * ms
	at := time.Duration(0)
	for ; at < 10*time.Minute; at += step {
		down = at%(12*time.Second) >= 8*time.Second
		before := r.From
		r = r.Update(at, NewSnapshot(all, table), q)
		if before != "" && r.From != before {
			changes++
		}
		if down && r.Kind == Direct {
			onDead += step
		}
	}
	require.Zero(t, onDead, "the route leaves the failed link immediately")
	require.LessOrEqual(t, changes, 8, "without hold-down there would be 100")
	down = false
	for end := at + failureMemory + MaxHoldDown; at < end; at += step {
		r = r.Update(at, NewSnapshot(all, table), q)
	}
	require.Equal(t, Direct, r.Kind, "direct after the link is stable")
	require.Equal(t, HoldDown, r.holdDown(), "earlier failures no longer count")
}
