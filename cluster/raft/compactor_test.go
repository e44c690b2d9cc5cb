package raft

import (
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// rewrite changes the settings of a new room at a node, by about so many bytes in all.
func rewrite(t *testing.T, n *testNode, bytes int) {
	t.Helper()
	e := openRooms(t, n, mesh.DefaultProject, 1)[0]
	for i := range bytes / 500_000 {
		require.NoError(t, n.Describe(ctx10(t), e.Room, e.Epoch, settingsNo(i, 500_000)))
	}
	synctest.Wait()
}

// breakSnapshots makes the snapshots of a node fail, until fix is called.
func (f *fleet) breakSnapshots(id mesh.NodeID) (fix func()) {
	dir := filepath.Join(f.dir, string(id), snapshotsDir)
	require.NoError(f.t, os.Remove(dir))
	require.NoError(f.t, os.WriteFile(dir, nil, 0o600))
	return func() { require.NoError(f.t, os.Remove(dir)) }
}

func TestALogThatCannotBeCompactedStopsGrowing(t *testing.T) {
	testneed.WithoutRace(t)
	for _, id := range letters("ab") { // the leader, a follower
		inFleet(t, string(id), "abc", func(t *testing.T, f *fleet) {
			fix := f.breakSnapshots(id)
			rewrite(t, f.up["c"], holdAt+8<<20)
			require.Less(t, f.up[id].currentStore().bolt.bytes(), int64(holdAt+2<<20))
			require.Equal(t, 1, f.up[id].logged.Count("could not be compacted"))
			fix()
			time.Sleep(30 * time.Second)
			f.kill("c")
			f.requireAll() // This needs its log.
		})
	}
}

// A leader repeats requests whose answers it has missed. Meanwhile the follower may have compacted its log.
func TestRequestsFromBeforeTheSnapshotSucceed(t *testing.T) {
	testneed.WithoutRace(t)
	inFleet(t, "follower", "abc", func(t *testing.T, f *fleet) {
		a := f.up["a"]
		var early raft.Log
		require.NoError(t, a.currentStore().logs.GetLog(3, &early))
		rewrite(t, a, compactAt+2<<20)
		first, err := f.up["b"].currentStore().logs.FirstIndex()
		require.NoError(t, err)
		require.Greater(t, first, early.Index)

		transport := raft.NewNetworkTransport(dialOnly{a.layer, make(chan struct{})}, 1, time.Second, io.Discard)
		defer func() { require.NoError(t, transport.Close()) }()
		from, term := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a"), Addr: []byte("a")}, a.Status().Term
		var appended raft.AppendEntriesResponse
		require.NoError(t, transport.AppendEntries("b", "b", &raft.AppendEntriesRequest{
			RPCHeader: from, Term: term, PrevLogEntry: 2, PrevLogTerm: early.Term, Entries: []*raft.Log{&early}, LeaderCommitIndex: 3,
		}, &appended))
		require.True(t, appended.Success)
		var installed raft.InstallSnapshotResponse
		require.NoError(t, transport.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{
			RPCHeader: from, SnapshotVersion: 1, Term: term, LastLogIndex: 3, LastLogTerm: early.Term, Size: 3,
		}, &installed, strings.NewReader("old")))
		require.True(t, installed.Success)
		f.kill("c")
		f.requireAll()
	})
}

// dialOnly lends a node's connections to a second transport.
type dialOnly struct {
	*streamLayer
	closed chan struct{}
}

func (d dialOnly) Accept() (net.Conn, error) { <-d.closed; return nil, net.ErrClosed }
func (d dialOnly) Close() error              { close(d.closed); return nil }

func TestATransferKeepsNoReplacedSnapshot(t *testing.T) {
	testneed.WithoutRace(t)
	inFleet(t, "one node", "a", func(t *testing.T, f *fleet) {
		snapshots := f.up["a"].currentStore().snapshots
		rewrite(t, f.up["a"], compactAt+2<<20)
		list, err := snapshots.List()
		require.NoError(t, err)
		require.Len(t, list, 1)
		_, transfer, err := snapshots.Open(list[0].ID)
		require.NoError(t, err)
		rewrite(t, f.up["a"], compactAt)
		_, err = io.Copy(io.Discard, transfer)
		require.ErrorIs(t, err, os.ErrClosed)
		require.NoError(t, transfer.Close())
	})
}

func TestLogSizesMatchAList(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var sizes logSizes
	var list []int // of the entries from first on
	first := uint64(1)
	for range 2000 {
		next, some := first+uint64(len(list)), rng.IntN(len(list)+1)
		switch rng.IntN(12) {
		case 0: // compaction
			sizes.remove(0, first+uint64(some)-1)
			first, list = first+uint64(some), list[some:]
		case 1: // another leader's entries
			sizes.remove(first+uint64(some), next)
			list = list[:some]
		case 2: // a leader's snapshot
			first, list = next+5, []int{7}
			sizes.add(first, 7)
		default:
			list = append(list, 1+rng.IntN(9000))
			sizes.add(next, list[len(list)-1])
		}
		last, tail := first+uint64(len(list))-1, int64(0)
		for i := len(list) - 1; i >= 0; i-- {
			tail += diskBytes(list[i])
			require.Equal(t, tail, sizes.between(first+uint64(i)-1, last+9))
			require.Equal(t, first+uint64(i), sizes.cut(last, tail-1))
		}
		require.Equal(t, tail, sizes.between(0, last+9))
	}
}
