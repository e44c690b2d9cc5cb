package raft

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// Every node, including watchers, knows the settings of a room, and they survive a restart of all nodes.
func TestSettingsOutliveTheirOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, dir := newMemMesh(), t.TempDir()
		long := strings.Repeat("m", mesh.MaxMetadataBytes)
		snapshots := func(c *Config) { c.SnapshotThreshold = 1 }
		nodes := []*testNode{start(t, m, "a", "us", dir, bootstrap, snapshots)}
		for _, id := range []mesh.NodeID{"b", "c", "d", "e", "f"} {
			nodes = append(nodes, start(t, m, id, mesh.Region(id), dir, snapshots))
		}
		eventually(t, "five voters", func() bool { return len(nodes[5].Status().Voters) == 5 && nodes[5].Status().Ready })
		for i, n := range nodes {
			room := mesh.RoomName("room-" + n.id)
			e, existing, err := n.ClaimFor(ctx10(t), Entry{Room: room, ID: "RM_1", Owner: n.id, Settings: "three people"})
			require.NoError(t, err)
			require.False(t, existing)
			require.Equal(t, "three people", e.Settings)
			shown, ok := n.Lookup(room)
			require.True(t, ok)
			require.Equal(t, e, shown)
			if i%2 == 0 {
				require.NoError(t, n.Describe(ctx10(t), room, e.Epoch, long))
			}
		}
		all := func(n *testNode) bool {
			for i, other := range nodes {
				want := "three people"
				if i%2 == 0 {
					want = long
				}
				if e, _ := n.Lookup("room-" + mesh.RoomName(other.id)); e.Settings != want {
					return false
				}
			}
			return true
		}
		for _, n := range nodes {
			eventually(t, "all settings at "+string(n.id), func() bool { return all(n) })
		}
		e, existing, err := nodes[0].ClaimFor(ctx10(t), Entry{Room: "room-b", Owner: "a", Settings: "mine"})
		require.NoError(t, err)
		require.True(t, existing)
		require.Equal(t, "three people", e.Settings, "an open room keeps its settings")
		require.ErrorIs(t, nodes[0].Describe(ctx10(t), "room-b", e.Epoch+100, "late"), ErrStaleEpoch)
		require.ErrorIs(t, nodes[0].Describe(ctx10(t), "nowhere", 1, "late"), ErrStaleEpoch)
		checkHistories(t, nodes...)

		for _, n := range nodes {
			n.stop(t)
		}
		for i, n := range nodes {
			nodes[i] = start(t, m, n.id, mesh.Region(n.id), dir, snapshots)
		}
		for _, n := range nodes {
			eventually(t, "all settings after the restart at "+string(n.id), func() bool { return all(n) })
		}
	})
}

// The entries of a snapshot stay within the size that the stored format allows.
func TestSnapshotWithShortSettingsIsCompatible(t *testing.T) {
	tb := newTable()
	name := mesh.RoomName(strings.Repeat("r", mesh.MaxNameLength))
	tb.apply(1, command{kind: opClaim, room: name, node: "a", settings: strings.Repeat("s", shortSettings)})
	var b bytes.Buffer
	require.NoError(t, writeSnapshot(&b, tb))
	before := protodelim.UnmarshalOptions{MaxSize: 4 << 10}
	for _, m := range []proto.Message{&ownershippb.SnapshotHeader{}, &ownershippb.Entry{}} {
		require.NoError(t, before.UnmarshalFrom(&b, m))
	}
	require.Zero(t, b.Len())
}

func TestSettingsAreBounded(t *testing.T) {
	tb := newTable()
	long := strings.Repeat("m", MaxSettingsBytes)
	rooms := maxAllSettings/MaxSettingsBytes + 1
	for i := range rooms {
		r := tb.apply(uint64(i+1), command{kind: opClaim, room: mesh.RoomName(rune('a' + i)), node: "a", settings: long})
		require.Equal(t, outcomeOK, r.outcome)
		require.Equal(t, i == rooms-1, r.entry.Settings == "", "room %d", i)
	}
	for i := range MaxSettingsBytes/shortSettings + 1 {
		short := command{kind: opClaim, room: mesh.RoomName(fmt.Sprint("short", i)), node: "a", settings: long[:shortSettings]}
		require.NotEmpty(t, tb.apply(uint64(rooms+1+i), short).entry.Settings)
	}
	require.Equal(t, outcomeOK, tb.apply(9000, release(mesh.RoomName('a'), 1)).outcome)
	r := tb.apply(9001, command{kind: opDescribe, room: mesh.RoomName(rune('a' + rooms - 1)), epoch: uint64(rooms), settings: long})
	require.True(t, r.changed && r.entry.Settings == long, "there is space again")
	require.Equal(t, outcomeInvalid, tb.apply(9002, command{kind: opClaim, room: "z", node: "a", settings: long + "m"}).outcome)
}

func TestOneProjectCannotTakeAllSpaceForSettings(t *testing.T) {
	tb, long := newTable(), strings.Repeat("m", MaxSettingsBytes)
	kept := func(in mesh.Project, i int) bool {
		return tb.apply(tb.index+1, command{kind: opClaim, room: in.Room(fmt.Sprint("r", i)), node: "a", settings: long}).entry.Settings != ""
	}
	const fit = maxOfProject / MaxSettingsBytes
	for i := range fit + 1 {
		require.Equal(t, i < fit, kept("shop", i), "room %d", i)
	}
	tb = tb.clone()
	require.False(t, kept("shop", fit+1))
	require.True(t, kept("radio", 0))
	require.Equal(t, outcomeOK, tb.apply(tb.index+1, release(mesh.Project("shop").Room("r0"), 1)).outcome)
	require.True(t, kept("shop", fit+2), "there is space again")
}
