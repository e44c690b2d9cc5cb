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

	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

func TestPut(t *testing.T) {
	tb := newTable()
	for i, step := range []struct {
		record  Record
		want    outcome
		changed bool
	}{
		{Record{"a", 1, "one"}, outcomeOK, true},
		{Record{"a", 1, "one"}, outcomeOK, false},
		{Record{"a", 1, "other"}, outcomeStale, false},
		{Record{"a", 7, "seven"}, outcomeOK, true},
		{Record{"a", 2, "two"}, outcomeStale, false},
		{Record{"b", 1, strings.Repeat("x", MaxRecordBytes)}, outcomeOK, true},
		{Record{"c", 1, strings.Repeat("x", MaxRecordBytes+1)}, outcomeInvalid, false},
		{Record{"c", 0, ""}, outcomeInvalid, false},
		{Record{"", 1, ""}, outcomeInvalid, false},
	} {
		logged, err := encodeCommand(command{kind: opPut, record: step.record})
		require.NoError(t, err)
		c, _ := decodeCommand(logged)
		r := tb.apply(uint64(i+1), c)
		require.Equal(t, step.want, r.outcome, "step %d", i)
		require.Equal(t, step.changed, r.changed, "step %d", i)
	}
	require.Equal(t, Record{"a", 7, "seven"}, tb.records["a"])
	for i := len(tb.records); i < MaxRecords; i++ {
		require.True(t, tb.records.put(Record{fmt.Sprint(i), 1, ""}).changed)
	}
	require.Equal(t, outcomeFull, tb.records.put(Record{"more", 1, ""}).outcome)

	before := tb.clone()
	require.True(t, tb.records.put(Record{"a", 8, ""}).changed, "a full table takes changes")
	var b bytes.Buffer
	require.NoError(t, writeSnapshot(&b, before))
	restored, err := readSnapshot(&b)
	require.NoError(t, err)
	require.Equal(t, before, restored)
	require.EqualValues(t, 7, restored.records["a"].Version)
}

func TestSnapshotWithoutRecordsIsCompatible(t *testing.T) {
	var got, want bytes.Buffer
	require.NoError(t, writeSnapshot(&got, newTable()))
	_, err := protodelim.MarshalTo(&want, &ownershippb.SnapshotHeader{Version: 1})
	require.NoError(t, err)
	require.Equal(t, want.Bytes(), got.Bytes())
}

func requireRecords(t *testing.T, n *testNode, want ...Record) {
	t.Helper()
	eventually(t, "the records at "+string(n.id), func() bool { got, known, _ := n.Records(); return known && slices.Equal(want, got) })
}

func TestRecordsReachWatchersAndOutliveTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, dir := newMemMesh(), t.TempDir()
		one, two, other := Record{"k", 1, "one"}, Record{"k", 2, "two"}, Record{"l", 1, strings.Repeat("x", MaxRecordBytes)}
		a := start(t, m, "a", "us", dir, bootstrap)
		requireOneGroup(t, a)
		require.NoError(t, a.Put(ctx10(t), one))
		require.NoError(t, a.Put(ctx10(t), other))
		b := start(t, m, "b", "eu", dir)
		cluster := requireOneGroup(t, a, b)
		require.Equal(t, RoleWatcher, b.Status().Role)
		requireRecords(t, b, one, other)

		_, _, changed := b.Records()
		require.NoError(t, b.Put(ctx10(t), two))
		<-changed
		require.ErrorIs(t, b.Put(ctx10(t), Record{"k", 2, "late"}), ErrStaleVersion)
		requireRecords(t, a, two, other)

		a.kill(t)
		wipe(t, dir, "a")
		time.Sleep(time.Minute)
		a = start(t, m, "a", "us", dir)
		require.NotEqual(t, cluster, requireOneGroup(t, a, b))
		requireRecords(t, a, two, other)
		require.ErrorIs(t, a.Put(ctx10(t), one), ErrStaleVersion)
	})
}

// One project deletes or revokes as fast as it may, and its entries share a record with those of another.
func TestUpdatesOfOneNodeTakeTurns(t *testing.T) {
	inFleet(t, "follower", "abc", func(t *testing.T, f *fleet) {
		const updates = 100
		n := f.up["b"]
		var writers sync.WaitGroup
		for range updates {
			writers.Go(func() {
				add := func(data string) (string, error) { return data + "x", nil }
				assert.NoError(t, n.Update(t.Context(), "list", add))
			})
		}
		writers.Wait()
		require.Len(t, n.Record("list").Data, updates)
		require.Zero(t, testutil.ToFloat64(f.up["a"].m.commands.WithLabelValues(opPut.String(), outcomeStale.String())))
	})
}
