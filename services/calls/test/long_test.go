//go:build long

package test

import (
	"fmt"
	"math/rand/v2"
	"path"
	"reflect"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestScenariosWithNineNodes(t *testing.T) {
	for _, test := range []func(*testing.T){
		TestNodeCatchesUpBeforeItRefuses, TestNodeThatIsCutOffDoesNotEndACall, TestAcceptingLeavesTheOtherCall, TestRoomOfAnApplicationIsNoCall,
		TestGuestIsNoUserByAnAttribute, TestMilestonesAreSentOnce, TestMetadataGoesWithTheCall, TestRepeatedStartRingsOnce,
		TestRepeatedChangesChangeNothing, TestUnknownNames, TestIDInUpperCase, TestCallsKeepTheTimeOfTheMesh, TestKeeperReturnsWithAnEmptyDisk,
		TestAnyNodeIsKilledWhileItRings, TestRingOfADeadNodeEnds, TestNodeThatIsCutOffEndsNoCalls, TestNodeThatReturnsTakesOverNoCalls,
		TestForgottenCallDoesNotComeBack, TestDatabaseAway, TestDatabaseLocked, TestInboxResumes, TestCallOfAMeshThatStopped,
		TestConnectedUserIsRungBeforeTheDatabaseHasIt, TestRingsAreCountedAcrossNodes, TestUsersWithTheLongestIDs,
		TestErasureFromACallThatGoesOn, TestWhereUsersAreStaysHidden,
		TestLostDeviceStaysOut, TestLostDeviceReturnsWithAnUndatedToken, TestRingOfABlockedCallerEndsOnAllDevices, TestPushRingsAndWithdraws,
		TestPushIsRepeatedOnlyWhileItRings, TestOnlyNodeRestarts, TestCallWithSQLite, TestExactlyOneDeviceAnswers,
		TestTwoWhoCallEachOtherAreInOneCall, TestRingsThatAreNotAnswered, TestUserWhoHangsUpInTheSDKLeaves, TestBadRequests,
		TestInboxEndsWithItsToken, TestOnlyARoomThatIsKnownIsEnded, TestWebPushOutlastsAChangeOfTheAPIKey, TestMetricsTellWhichKeysAreStillShown,
		TestPresence, TestDirectNeedsBothAndTheMesh, TestExportAndErase, TestGuestComesByLink, TestOwnerJoinsAtTwoNodesAtOnce, TestHostsDecide,
		TestMeetingOutlivesItsNodeAndTheDatabase,
	} {
		t.Run(path.Ext(runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name())[1:], test)
	}
}

func TestCallsOutlastManyFaults(t *testing.T) {
	testneed.WithoutRace(t)
	for seed := uint64(10); seed < 20; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) { churn(t, seed, 25) })
		})
	}
}

// share is the mean of the nodes of a mesh.
type share struct{ messages, bytes, requests, calls, users float64 }

// Every node has the same users, with the same calls to users anywhere.
func TestNodeDoesNoMoreInALargerMesh(t *testing.T) {
	testneed.WithoutRace(t)
	var small, large share
	testbubble.Run(t, func(t *testing.T) { small = simulate(t, 30, 3) })
	testbubble.Run(t, func(t *testing.T) { large = simulate(t, 300, 30) })
	t.Logf("%-28s %9s %9s", "mean of a node", "30 nodes", "300 nodes")
	for _, row := range []struct {
		name         string
		small, large float64
	}{
		{"messages sent", small.messages, large.messages},
		{"bytes in them", small.bytes, large.bytes},
		{"requests sent", small.requests, large.requests},
		{"calls kept", small.calls, large.calls},
		{"users kept", small.users, large.users},
	} {
		t.Logf("%-28s %9.1f %9.1f", row.name, row.small, row.large)
		// In the small mesh two roles fall to one node more often, and so does the copy of a call.
		if row.small == 0 || row.large > 1.35*row.small {
			t.Errorf("%s: a node of the large mesh has %.2f times as many", row.name, row.large/row.small)
		}
	}
}

// simulate lets half of each node's users call somebody, who accepts. It counts from the first connection until all calls have ended and are stored.
func simulate(t *testing.T, size, regions int) (mean share) {
	const usersPerNode = 4
	m, random := emptyCluster(t, nil, func(c *calls.Config) { c.DatabaseNode = "n000" }), rand.New(rand.NewPCG(1, 2))
	m.delay = func(a, b mesh.NodeID) testnet.Link {
		var i, j int
		_, _ = fmt.Sscanf(string(a+b), "n%dn%d", &i, &j)
		apart := (i%regions - j%regions + regions) % regions // The regions lie on a circle, whose far side is 100 ms away.
		return testnet.Link{Delay: time.Millisecond + time.Duration(min(apart, regions-apart))*200*time.Millisecond/time.Duration(regions)}
	}
	var nodes []*node
	for i := range size {
		nodes = append(nodes, m.start(mesh.NodeID(fmt.Sprintf("n%03d", i)), t.TempDir()))
	}
	t.Cleanup(func() { // One after the other, each would wait for those that have stopped.
		var all sync.WaitGroup
		for _, n := range nodes {
			all.Go(n.kill)
		}
		all.Wait()
	})
	t.Log(size, "nodes run")
	name := func(i int) calls.Who { return calls.Who{User: fmt.Sprint("u", i)} }
	each := func(users int, f func(i int, at *node)) {
		var all sync.WaitGroup
		for i := range users {
			all.Go(func() {
				time.Sleep(time.Duration(i) * 2 * time.Second / time.Duration(users))
				f(i, nodes[i%size])
			})
		}
		all.Wait()
	}
	users := usersPerNode * size
	_, err := nodes[0].Update(t.Context(), store.Update{User: "first"})
	require.NoError(t, err)
	callees := random.Perm(users / 2)
	each(users, func(i int, at *node) {
		var change user.Change
		if i < users/2 && i%2 == 0 { // Half of the callers have their callee as a contact.
			change.Contacts = &[]string{name(users/2 + callees[i]).User}
		}
		_, err := at.Update(t.Context(), store.Update{User: name(i).User, Change: change})
		require.NoError(t, err)
	})
	before := traffic(nodes)
	t.Log(users, "users exist")

	inboxes, ids := make([]*calls.Inbox, users), make([]string, users/2)
	each(users, func(i int, at *node) {
		var err error
		inboxes[i], err = at.Connect(t.Context(), name(i), "phone")
		require.NoError(t, err)
	})
	expect := func(i int, want call.EventType) {
		ready := make(chan struct{}, 1)
		inboxes[i].Notify(func() {
			select {
			case ready <- struct{}{}:
			default:
			}
		})
		for {
			messages, _ := inboxes[i].Take()
			for _, got := range messages {
				inboxes[i].Acknowledge(got.Event.ID)
			}
			if slices.ContainsFunc(messages, func(got calls.Message) bool { return got.Event.Type == want }) {
				return
			}
			select {
			case <-ready:
			case <-time.After(patience):
				t.Errorf("user %d gets no %s", i, want)
				return
			}
		}
	}
	each(users/2, func(i int, at *node) {
		callee := users/2 + callees[i]
		c, err := at.Start(t.Context(), name(i), calls.Request{To: []string{name(callee).User}})
		require.NoError(t, err)
		ids[i] = c.ID
		expect(callee, call.Ring)
		_, err = nodes[callee%size].Act(t.Context(), name(callee), c.ID, calls.Accept, calls.Request{})
		require.NoError(t, err)
		expect(i, call.Answered)
	})
	for _, n := range nodes {
		mean.calls, mean.users = mean.calls+float64(n.kept("calls"))/float64(size), mean.users+float64(n.kept("users"))/float64(size)
	}
	each(users/2, func(i int, at *node) {
		_, err := at.Act(t.Context(), name(i), ids[i], calls.Leave, calls.Request{})
		require.NoError(t, err)
		expect(users/2+callees[i], call.Over)
	})
	t.Log(len(ids), "calls have ended")
	time.Sleep(5 * time.Second) // A large mesh writes after a second, and takes up to three more to tell the nodes with copies.
	after := traffic(nodes)
	for _, n := range nodes {
		require.Zero(t, n.Database().Waiting)
	}
	mean.messages, mean.bytes, mean.requests = after.messages-before.messages, after.bytes-before.bytes, after.requests-before.requests
	return mean
}

// traffic returns what a node has sent for calls so far. It leaves out probes, which depend on how long the calls last.
func traffic(nodes []*node) (mean share) {
	for _, n := range nodes {
		mean.messages += sum(n.process, "meridian_cluster_messages_total") / float64(len(nodes))
		mean.bytes += sum(n.process, "meridian_cluster_message_bytes_total") / float64(len(nodes))
		mean.requests += sum(n.process, "meridian_cluster_requests_total") / float64(len(nodes))
	}
	return mean
}

func sum(process *clustertest.Node, name string) (total float64) {
	families, _ := process.Metrics.Gather()
	for _, f := range families {
		for _, sample := range f.GetMetric() {
			counts := f.GetName() == name
			for _, label := range sample.GetLabel() {
				counts = counts && label.GetValue() != "in" && label.GetValue() != "cluster"
			}
			if counts {
				total += sample.GetCounter().GetValue()
			}
		}
	}
	return total
}
