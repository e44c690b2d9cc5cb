package recording

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// A request to a node that is cut off would take seconds, and make the asking node give it up.
func TestRequestsAboutARoomOrARecordingLeaveOtherNodesAlone(t *testing.T) {
	inMeshOf(t, "abcdefghijklmnop", nil, func(t *testing.T, m *testMesh) {
		ended := m.b.recordFor(time.Second, to("ada", "x.webm")).ID
		open := m.b.record(ofAda())
		time.Sleep(time.Second)
		needed := slices.Concat(m.a.cluster.Homes("r", copies+1), m.a.cluster.Homes(ended, 2), m.a.cluster.Homes(open, 2), []mesh.NodeID{"a"})
		var bystanders []*node
		for _, n := range m.nodes {
			if !slices.Contains(needed, n.id) {
				require.False(t, n.knows(open) || n.knows(ended), n.id)
				bystanders = append(bystanders, n)
			}
		}
		asker := bystanders[0]
		for _, n := range bystanders[1:] {
			n.cutOff()
		}
		began := time.Now()
		require.Equal(t, Active, asker.find(open).State)
		require.Equal(t, Complete, asker.find(ended).State)
		require.Len(t, asker.List(t.Context(), Query{Room: "r"}), 2)
		require.Equal(t, map[mesh.RoomName]bool{"r": true}, asker.RecordedAmong(t.Context(), []mesh.RoomName{"r"}))
		_, err := asker.Start(t.Context(), ofAda())
		require.ErrorIs(t, err, ErrExists)
		_, err = asker.Stop(t.Context(), open)
		require.NoError(t, err)
		require.NoError(t, asker.Delete(t.Context(), ended))
		require.Less(t, time.Since(began), time.Second)
		require.Len(t, asker.cluster.Live(), len(m.nodes))
	})
}

func TestSameRequestAtAllNodesMakesOneRecording(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		m.net.Delay(40 * time.Millisecond)
		var wg sync.WaitGroup
		for _, n := range m.nodes {
			wg.Go(func() { _, _ = n.Start(t.Context(), ofAda()) })
		}
		wg.Wait()
		time.Sleep(time.Second)
		require.Len(t, m.c.List(t.Context(), Query{}), 1)
		require.Equal(t, 1, m.recording())
	})
}

func TestRecordingIsFoundAfterItsHomesHaveChanged(t *testing.T) {
	inMeshOf(t, "abc", nil, func(t *testing.T, m *testMesh) {
		ended := m.b.recordFor(time.Second, to("ada", "x.webm")).ID
		open := m.b.record(ofAda())
		for _, letter := range "defghijklm" {
			m.start(mesh.NodeID(letter), t.TempDir())
		}
		time.Sleep(2 * time.Second)
		for _, n := range m.nodes {
			require.Len(t, n.List(t.Context(), Query{Room: "r"}), 2, n.id)
			require.True(t, n.recorded()["r"], n.id)
			_, err := n.Start(t.Context(), ofAda())
			require.ErrorIs(t, err, ErrExists)
		}
		require.NoError(t, m.c.Delete(t.Context(), ended))
		m.a.kill()
		time.Sleep(3 * time.Second)
		require.Equal(t, 2, m.c.find(open).Leg)
		require.Equal(t, 1, m.recording())
	})
}

func TestNodeThatOthersHearKeepsItsRecording(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(time.Second)
		heir := m.heirOfA()
		heir.peer.Cut(m.a.peer)
		time.Sleep(20 * time.Second)
		require.True(t, heir.cluster.Gone("a"))
		require.Equal(t, 1, m.a.find(id).Leg)
		require.Equal(t, 1, m.recording())
	})
}

func TestSuccessorIsInTheRegionsAndDoesNotDrain(t *testing.T) {
	for _, last := range []mesh.NodeID{"b", "c", "d"} {
		t.Run(string(last), func(t *testing.T) {
			inCluster(t, func(c *Config) { c.Regions = []mesh.Region{"a", "b", "c", "d"} }, func(t *testing.T, m *testMesh) {
				id := m.b.record(ofAda())
				for _, other := range []mesh.NodeID{"b", "c", "d"} {
					if other != last {
						m.drain(other)
					}
				}
				time.Sleep(time.Second)
				m.a.kill()
				time.Sleep(6 * time.Second)
				require.Equal(t, last, m.c.find(id).Node)
				require.Equal(t, 1, m.recording())
			})
		})
	}
}

func TestRecordingGoesToAnotherNodeIfItsOwnHasJustFailed(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		require.NotEqualValues(t, "a", m.a.coordinator("r", ""))
		m.a.kill()
		require.NotEqualValues(t, "a", m.b.find(m.b.record(ofAda())).Node)
	})
}

// Only the index knows the first recording, so no bucket is connected to.
func TestFileInABucketThatAnotherRoomWritesIsTaken(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		in := func(room mesh.RoomName, path string) *Recording {
			outputs := []compose.Output{{Format: compose.MP4, Path: path, Store: &storage.Config{S3: storage.S3Config{Bucket: "calls"}}}}
			return &Recording{ID: "EG_" + string(room), Node: "a", Leg: 1, State: Active, Request: Request{Room: room, Job: compose.Job{Outputs: outputs}}}
		}
		m.a.index.Set("EG_one", in("one", "x.mp4").bucketKeys(0)...)
		time.Sleep(time.Second)
		require.Equal(t, []bool{true}, m.c.writtenElsewhere(t.Context(), in("two", "x.mp4")))
		require.Equal(t, []bool{false}, m.c.writtenElsewhere(t.Context(), in("two", "y.mp4")))
	})
}

func TestOtherNodesCannotChangeOrInventARecordingOfThisOne(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(time.Second)
		lie := m.a.find(id)
		lie.Version, lie.State, lie.EndedAt = 1000, Failed, now()
		m.b.mu.Lock()
		m.b.records.Put(&lie)
		m.b.mu.Unlock()
		time.Sleep(time.Second)
		require.Equal(t, Active, m.a.listKnown(&Query{ID: id})[0].State)

		for _, r := range []Recording{{ID: "EG_../x", Node: "a", Leg: 1}, {ID: "EG_x", Node: "c", Leg: 1}, {}} {
			_, err := act(t.Context(), m.b.methods.begin, "a", &r)
			require.ErrorIs(t, err, ErrInvalid)
		}
		_, err := act(t.Context(), m.b.methods.purge, "a", &purge{Recording: Recording{ID: "..", Node: "a", Leg: 1}})
		require.ErrorIs(t, err, ErrInvalid)
		require.Equal(t, 1, m.recording())
	})
}
