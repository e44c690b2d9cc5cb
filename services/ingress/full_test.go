package ingress

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// memoryTable is a Table for one goroutine.
type memoryTable map[string]string

func (memoryTable) Sync(context.Context) error { return nil }

func (m memoryTable) Update(_ context.Context, key string, change func(string) (string, error)) error {
	data, err := change(m[key])
	if err == nil {
		m[key] = data
	}
	return err
}

func (m memoryTable) Read(each func(key, data string)) (bool, <-chan struct{}) {
	for key, data := range m {
		each(key, data)
	}
	return true, nil
}

// fillStore puts large entries into all shards until each has a number of bytes. The store's view stays as it is.
func fillStore(t *testing.T, s *Service, bytes int, ended int64) {
	t.Helper()
	info := &livekit.IngressInfo{ParticipantMetadata: strings.Repeat("x", 5<<10)}
	var used [shards]int
	var entries [shards][]*entry
	for full := 0; full < shards; {
		id := mesh.NewID("IN_")
		if i := shardOf(id); used[i] < bytes {
			e, err := s.store.keys.seal(entry{ID: id, Ended: ended}, info)
			require.NoError(t, err)
			if entries[i], used[i] = append(entries[i], e), used[i]+e.size(); used[i] >= bytes {
				full++
			}
		}
	}
	for i := range shards {
		require.NoError(t, s.store.change(t.Context(), i, func(sh *shard) (bool, error) {
			sh.Entries = entries[i]
			return true, nil
		}))
	}
}

func TestCreateWhenTheStoreIsFull(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		peer := clustertest.New(t).Add("a")
		s := &Service{deps: Deps{
			Cluster: peer.Cluster, Table: memoryTable{}, Dir: t.TempDir(), SealKeys: []string{strings.Repeat("k", 32)},
			CaughtUp: func() bool { return true },
		}}
		var err error
		s.store, err = newStore(&s.deps, peer.Service("ingress", cluster.Limits{RequestBytes: 1 << 10, AnswerBytes: 1 << 10, Parallel: 1}), make(chan struct{}, 1))
		require.NoError(t, err)
		s.store.refresh()
		e := func() *livekit.IngressInfo {
			return &livekit.IngressInfo{IngressId: mesh.NewID("IN_"), ParticipantMetadata: strings.Repeat("x", 9<<10)}
		}

		t.Log("other nodes have just filled it")
		fillStore(t, s, 52<<10, 0)
		s.store.inRaft, s.store.parsed = [shards]string{}, [shards]shard{}
		_, err = s.add(t.Context(), mesh.DefaultProject, e())
		require.ErrorContains(t, err, "delete some")

		t.Log("pulls that are over take no room")
		fillStore(t, s, 52<<10, time.Now().Unix())
		s.store.refresh()
		added, err := s.add(t.Context(), mesh.DefaultProject, e())
		require.NoError(t, err)
		s.store.refresh()
		require.NotNil(t, s.store.get(added.ID))
	})
}
