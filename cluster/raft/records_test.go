package raft

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

func record(key string, version uint64, data string) kv.Record {
	return kv.Record{Key: key, Version: version, Data: data}
}

func put04(r kv.Record) command { return command{kind: opPut, write: kv.Command{Put04: r}} }

// These are the rules of release 0.4, whose voters must get the same table.
func TestPut04(t *testing.T) {
	tb := newTable()
	for i, step := range []struct {
		record  kv.Record
		want    outcome
		changed bool
	}{
		{record("a", 1, "one"), outcomeOK, true},
		{record("a", 1, "one"), outcomeOK, false},
		{record("a", 1, "other"), outcomeStale, false},
		{record("a", 7, "seven"), outcomeOK, true},
		{record("a", 2, "two"), outcomeStale, false},
		{record("b", 1, strings.Repeat("x", 64<<10)), outcomeOK, true},
		{record("c", 1, strings.Repeat("x", 64<<10+1)), outcomeInvalid, false},
		{record("c", 0, ""), outcomeInvalid, false},
		{record("", 1, ""), outcomeInvalid, false},
	} {
		logged, err := encodeCommand(put04(step.record))
		require.NoError(t, err)
		c, _ := decodeCommand(logged)
		r := tb.apply(uint64(i+1), c)
		require.Equal(t, step.want, r.outcome, "step %d", i)
		require.Equal(t, step.changed, r.changed, "step %d", i)
	}
	for i := tb.records.Len(); i < 4096; i++ {
		require.True(t, tb.apply(10, put04(record(fmt.Sprint(i), 1, ""))).changed)
	}
	require.Equal(t, outcomeFull, tb.apply(11, put04(record("more", 1, ""))).outcome)

	before := tb.clone()
	require.True(t, tb.apply(12, put04(record("a", 8, ""))).changed, "a full table takes changes")
	var b bytes.Buffer
	require.NoError(t, writeSnapshot(&b, before))
	restored, err := readSnapshot(&b)
	require.NoError(t, err)
	require.Equal(t, slices.Collect(before.records.All("")), slices.Collect(restored.records.All("")))
	require.Equal(t, record("a", 7, "seven"), restored.records.Get("a"))
}

func TestSnapshotWithoutRecordsIsCompatible(t *testing.T) {
	var got, want bytes.Buffer
	require.NoError(t, writeSnapshot(&got, newTable()))
	_, err := protodelim.MarshalTo(&want, &ownershippb.SnapshotHeader{Version: 1})
	require.NoError(t, err)
	require.Equal(t, want.Bytes(), got.Bytes())
}

func requireRecords(t *testing.T, n *testNode, want ...kv.Record) {
	t.Helper()
	eventually(t, "the records at "+string(n.id), func() bool {
		return slices.Equal(want, slices.Collect(n.Store().All("")))
	})
}

// upgrade lets nodes announce this release, which those of a memMesh do not by themselves.
func upgrade(nodes ...*testNode) {
	for _, n := range nodes {
		n.mesh.update(n.id, func(i *mesh.NodeInfo) { i.Protocol = mesh.Protocol })
	}
}

func TestRecordsReachWatchersAndOutliveTheLog(t *testing.T) {
	for _, upgraded := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m, dir := newMemMesh(), t.TempDir()
			one, two := record("k", 1, "one"), record("k", 2, "two")
			others := []kv.Record{record("l", 1, strings.Repeat("x", kv.MaxValueBytes))}
			a := start(t, m, "a", "us", dir, bootstrap)
			requireOneGroup(t, a)
			if upgraded {
				upgrade(a)
				eventually(t, "the upgrade", a.Store().Upgraded)
				for i := range 10_000 {
					others = append(others, record(fmt.Sprintf("m/%05d", i), 1, "x"))
				}
			}
			require.NoError(t, a.Store().Put(ctx10(t), one))
			require.NoError(t, a.Store().Put(ctx10(t), others[0]))
			require.NoError(t, a.Store().Put(ctx10(t), others[1:]...))
			b := start(t, m, "b", "eu", dir)
			cluster := requireOneGroup(t, a, b)
			require.Equal(t, RoleWatcher, b.Status().Role)
			requireRecords(t, b, append([]kv.Record{one}, others...)...)

			require.NoError(t, b.Store().Put(ctx10(t), two))
			require.Equal(t, two, b.Store().Get("k"))
			require.ErrorIs(t, b.Store().Put(ctx10(t), record("k", 2, "late")), kv.ErrStale)
			if upgraded {
				require.NoError(t, b.Store().Delete(ctx10(t), others[5000:]...))
				others = others[:5000]
				var err error
				for i := 0; err == nil; i++ {
					err = b.Store().Put(ctx10(t), record(fmt.Sprint("n/", i), 1, others[0].Data))
				}
				require.ErrorIs(t, err, kv.ErrFull)
				require.Equal(t, 15, b.Store().Count("n"))
				others = append(others, slices.Collect(b.Store().All("n/"))...)
			}
			all := append([]kv.Record{two}, others...)
			requireRecords(t, a, all...)

			a.kill(t)
			wipe(t, dir, "a")
			time.Sleep(time.Minute)
			a = start(t, m, "a", "us", dir)
			require.NotEqual(t, cluster, requireOneGroup(t, a, b))
			requireRecords(t, a, all...)
			require.Equal(t, upgraded, a.Store().Upgraded())
			require.ErrorIs(t, a.Store().Put(ctx10(t), one), kv.ErrStale)
		})
	}
}

// One project deletes or revokes as fast as it may, and its entries share a record with those of another.
func TestUpdatesOfOneNodeTakeTurns(t *testing.T) {
	inFleet(t, "follower", "abc", func(t *testing.T, f *fleet) {
		const updates = 100
		n := f.up["b"].Store()
		var writers sync.WaitGroup
		for range updates {
			writers.Go(func() {
				add := func(data string) (string, error) { return data + "x", nil }
				assert.NoError(t, n.Update(t.Context(), "list", add))
			})
		}
		writers.Wait()
		require.Len(t, n.Get("list").Data, updates)
		require.Zero(t, testutil.ToFloat64(f.up["a"].m.commands.WithLabelValues(opPut.String(), outcomeStale.String())))
	})
}
