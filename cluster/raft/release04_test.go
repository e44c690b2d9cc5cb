package raft

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// answers04 reports whether a node answers a request of release 0.4.
func answers04(t *testing.T, from, to *testNode, req *ownershippb.Request) bool {
	t.Helper()
	s, err := from.deps.Net.OpenService(ctx10(t), to.id, serviceName)
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	req.Version, req.ClusterId = wireVersion, to.clusterID()
	require.NoError(t, meshnet.WriteMessage(s, req))
	_, err = s.Read(make([]byte, 1))
	return err == nil
}

func TestUpgradeWaitsForTheLastNodeOf04AndThenRefusesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, dir := newMemMesh(), t.TempDir()
		leader, rest := leaderOf(t, startThree(t, m, dir))
		old := mesh.NodeInfo{ID: "old", Protocol: mesh.MinProtocol}
		hello04 := &ownershippb.RaftHello{Version: wireVersion}
		require04 := func(works bool, n *testNode) {
			t.Helper()
			require.Equal(t, !works, n.Store().Upgraded())
			require.Equal(t, works, n.CheckRelease(old) == nil)
			require.Equal(t, works, n.layer.fence.admits(hello04))
			require.Equal(t, works, n.layer.fence.stamp(new(ownershippb.RaftHello)).GetVersion() != 0)
			from := rest[0]
			require.Equal(t, works, answers04(t, from, n, &ownershippb.Request{Body: &ownershippb.Request_Watch{
				Watch: new(ownershippb.Watch),
			}}))
			require.Equal(t, works, answers04(t, from, n, &ownershippb.Request{Body: &ownershippb.Request_Command{
				Command: commandToProto(barrier),
			}}))
		}
		upgrade(leader, rest[0])
		time.Sleep(10 * time.Second)
		require04(true, leader)
		rest[1].kill(t)
		time.Sleep(10 * time.Second)
		require04(true, leader)

		t.Log("the last voter returns with this release, under writes")
		var writers sync.WaitGroup
		for i := range 200 {
			writers.Go(func() {
				time.Sleep(time.Duration(i) * 20 * time.Millisecond)
				r := record(fmt.Sprintf("revoked/%021dA", i), 5, "")
				assert.NoError(t, rest[0].Store().Put(ctx10(t), r))
			})
		}
		time.Sleep(time.Second)
		last := start(t, m, rest[1].id, "again", dir)
		upgrade(last)
		writers.Wait()
		time.Sleep(5 * time.Second)
		for _, n := range []*testNode{leader, last} {
			require04(false, n)
			require.Equal(t, 200, n.Store().Count("revoked"))
		}
		old.RaftCluster = "RC_other"
		require.NoError(t, leader.CheckRelease(old), "two groups that meet decide by themselves")

		last.kill(t)
		last = start(t, m, last.id, "again", dir)
		time.Sleep(5 * time.Second)
		f := newFSM(nil)
		require.NoError(t, last.currentStore().restore(f))
		require.EqualValues(t, upgradedVersion, snapshotVersion(f.table), "release 0.4 refuses to start with it")
	})
}

func TestANodeThatMissedTheUpgradeStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, newMemMesh(), "a", "us", t.TempDir(), bootstrap)
		requireOneGroup(t, n)
		write := command{kind: opPut, write: kv.Command{Changes: []kv.Change{{Record: record("k", 1, "")}}}}
		_, err := n.call(ctx10(t), write)
		require.ErrorIs(t, err, ErrInvalid, "a leader keeps it out of the log")
		time.Sleep(5 * time.Second)
		require.True(t, n.Status().Ready)
		n.fsm.apply(n.fsm.index()+1, write)
		<-n.done
		require.ErrorIs(t, n.err, errMissedUpgrade)
	})
}
