package ingress

import (
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/kvtest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func serviceIn(t *testing.T, g *kvtest.Group) *Service {
	t.Helper()
	peer := clustertest.New(t).Add("a")
	s := &Service{deps: Deps{
		Cluster: peer.Cluster, Store: kvtest.Start(t, "").Join(g).Store, SealKeys: []string{strings.Repeat("k", 32)},
	}}
	var err error
	limits := cluster.Limits{RequestBytes: 1 << 10, AnswerBytes: 1 << 10, Parallel: 1}
	s.store, err = newStore(&s.deps, peer.Service("ingress", limits), make(chan struct{}, 1))
	require.NoError(t, err)
	time.Sleep(time.Second)
	return s
}

func addLarge(t *testing.T, s *Service) (*entry, error) {
	return s.add(t.Context(), mesh.DefaultProject, &livekit.IngressInfo{
		IngressId: mesh.NewID("IN_"), ParticipantMetadata: strings.Repeat("x", 9<<10),
		RoomName: "r", ParticipantIdentity: "camera", Reusable: true,
	})
}

func TestCreateWhenTheStoreIsFull(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		s := serviceIn(t, kvtest.NewGroup())
		first, err := addLarge(t, s)
		for err == nil {
			_, err = addLarge(t, s)
		}
		require.ErrorContains(t, err, "delete some")
		require.Len(t, s.store.all(), maxBytes/first.size())

		require.NoError(t, s.KeepOut(t.Context(), "r", "camera"), "that makes each a little larger")
		for _, e := range s.store.all() {
			require.False(t, e.enabled())
		}

		t.Log("pulls that are over take no room")
		require.NoError(t, s.store.rewrite(t.Context(), func(*entry) bool { return true }, func(e *entry) (*entry, error) {
			next := *e
			next.Ended = 1
			return &next, nil
		}))
		added, err := addLarge(t, s)
		require.NoError(t, err)
		require.NotNil(t, s.store.get(added.ID))
	})
}

func TestNewIngressFindsAShardOf04WithRoom(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		g := kvtest.NewGroup04()
		s := serviceIn(t, g)
		var last *entry
		for range 300 { // Each shard takes four.
			var err error
			last, err = addLarge(t, s)
			require.NoError(t, err)
		}
		shard := s.store.shards04([]string{last.ID})[0]
		stored, _ := s.deps.Store.Shard04(recordPrefix + last.ID)
		require.Equal(t, stored.Version, shard.Version)
		require.NoError(t, g.Commit(kv.Command{Upgrade: true}))
		s.store.refresh()
		require.Len(t, s.store.all(), 300)
	})
}
