package recording

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// soundOf returns how much sound the output of an ended recording has.
func (m *testMesh) soundOf(r *Recording) time.Duration {
	return m.nodes[r.Node].sound(strings.TrimSuffix(r.Folder(), r.ID) + r.Results[0].Path)
}

// A seed chooses the machines that are lost with their disks, one at a time, and when.
func TestRecordingOutlastsAnyDiskAtAnyTime(t *testing.T) {
	testneed.WithoutRace(t)
	for seed := range *faultSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(uint64(seed), 1))
			key := []string{"", strings.Repeat("ab", 32)}[random.IntN(2)]
			own := func(c *Config) { c.Storage.Folder, c.Storage.Key = "", key }
			inMeshOf(t, "abcde"[:3+2*random.IntN(2)], own, func(t *testing.T, m *testMesh) {
				m.net.Delay(time.Duration(random.IntN(60)) * time.Millisecond)
				id := m.b.record(ofAda())
				asker := func() *node { return m.running()[0] }
				var missed time.Duration
				fault := func() {
					victim := m.nodes[asker().find(id).Node]
					if keepers := m.keepers(id); random.IntN(3) == 0 {
						victim = keepers[random.IntN(len(keepers))]
					}
					crash(victim)
					time.Sleep(time.Duration(random.IntN(6000)) * time.Millisecond)
					m.start(victim.id, t.TempDir())
					missed += 7 * time.Second // until another node has noticed, and the last second before
					time.Sleep(10 * time.Second)
				}
				for range random.IntN(3) {
					time.Sleep(10*time.Second + time.Duration(random.IntN(2000))*time.Millisecond)
					fault()
				}
				time.Sleep(10 * time.Second)
				_, err := asker().Stop(t.Context(), id)
				require.NoError(t, err)
				m.silence()
				time.Sleep(time.Duration(random.IntN(1500)) * time.Millisecond)
				fault()
				missed -= 5 * time.Second
				r := asker().end(id)
				require.Equal(t, Complete, r.State, r.Error)
				require.Greater(t, m.soundOf(&r), r.Duration()-missed, r.Warning)

				time.Sleep(2 * mirrorInterval)
				require.Zero(t, m.onlyCopies())
				require.NoError(t, asker().Delete(t.Context(), id))
				time.Sleep(2 * reviewInterval)
				m.requireGone(id)
			})
		})
	}
}

func TestRecordingIsWholeWithoutItsFirstNode(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(14 * time.Second)
		m.lose(m.a)
		r := m.b.end(id)
		require.Equal(t, Complete, r.State, r.Error)
		require.Regexp(t, "^nothing was recorded from 1[234]s to 1[67]s", r.Warning)
		require.Greater(t, m.soundOf(&r), 15*time.Second)
		require.Len(t, m.keepers("out/ada"), 2, "the end is announced once the output has a copy")
	})
}

// The mirror has missed the second half of the leg.
func TestShortCopyOfALegGivesWayToTheWhole(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(5 * time.Second)
		end := m.refuseMirrors()
		time.Sleep(20 * time.Second)
		m.lose(m.a)
		end()
		_, err := m.b.Stop(t.Context(), id)
		require.NoError(t, err)
		require.Regexp(t, "lack the part from [456]s", m.failWithoutA(id).Error)
		r := m.awaitReturnOfA(id)
		require.Equal(t, Complete, r.State, r.Error)
		require.Greater(t, m.soundOf(&r), 27*time.Second)
	})
}

func TestShortCopyOfALegIsNotTakenForTheWhole(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		for range cap(m.a.composers) {
			m.a.composers <- struct{}{}
		}
		id := m.b.record(ofAda())
		time.Sleep(5 * time.Second)
		end := m.refuseMirrors()
		time.Sleep(20 * time.Second)
		_, err := m.b.Stop(t.Context(), id)
		require.NoError(t, err)
		m.lose(m.a)
		end()
		m.start("a", t.TempDir())
		require.Regexp(t, "lack the part from [456]s", m.b.end(id).Error)
	})
}

func TestRunningLegDoesNotWaitForEarlierOnes(t *testing.T) {
	inMeshOf(t, "abcd", ownDisks, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(5 * time.Second)
		large := strings.NewReader(strings.Repeat("x", 3*legPieceBytes))
		require.NoError(t, m.a.root.Put(t.Context(), id+"/001-a/large.webm", large))
		time.Sleep(2 * time.Second)
		for _, n := range m.all() { // Each large piece takes for ever.
			n.mirror.pace.Lock()
			defer n.mirror.pace.Unlock()
		}
		m.lose(m.mirrorOfA(id))
		m.drain("a")
		time.Sleep(10 * time.Second)
		last := m.nodes[m.a.find(id).Node]
		require.Len(t, m.keepers("002-"+string(last.id)+"/timeline"), 2)
	})
}

func TestEndDoesNotWaitLongForAMirrorThatHangs(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(3 * time.Second)
		n := m.mirrorOfA(id)
		n.mirror.pace.Lock()
		defer n.mirror.pace.Unlock()
		require.Equal(t, Complete, m.b.end(id).State)
		require.Len(t, m.keepers("out/ada"), 2)
	})
}

func TestMirrorTrustsNoGrowingFileAfterItsRestart(t *testing.T) {
	inMeshOf(t, "ab", ownDisks, func(t *testing.T, m *testMesh) {
		id := m.a.record(ofAda())
		time.Sleep(5 * time.Second)
		crash(m.b)
		tracks, _ := filepath.Glob(filepath.Join(m.b.dir, "own", mirrorsFolder, id, id, "*", "TR_*"))
		require.Len(t, tracks, 1)
		require.NoError(t, os.WriteFile(tracks[0], make([]byte, 500), 0o600))
		m.start("b", m.b.dir)
		time.Sleep(time.Minute)
		m.a.end(id)
		copied, err := os.ReadFile(tracks[0])
		require.NoError(t, err)
		original, err := os.ReadFile(filepath.Join(m.a.storage.Folder, id, "001-a", filepath.Base(tracks[0])))
		require.NoError(t, err)
		require.Equal(t, original, copied)
	})
}

func TestMirrorThatWasAwayAtTheEndKeepsTheOnlyCopyOfALeg(t *testing.T) {
	inMeshOf(t, "abcde", ownDisks, func(t *testing.T, m *testMesh) {
		m.drain(m.heirOfA().id)
		id := m.a.record(ofAda())
		time.Sleep(14 * time.Second)
		n := m.mirrorOfA(id)
		crash(m.a, n)
		time.Sleep(6 * time.Second)
		m.b = m.running()[0]
		_, err := m.b.Stop(t.Context(), id)
		require.NoError(t, err)
		m.failWithoutA(id)
		m.start(n.id, n.dir)
		time.Sleep(2 * time.Minute)
		r := m.b.find(id)
		require.Equal(t, Complete, r.State, r.Error)
		require.Greater(t, m.soundOf(&r), 15*time.Second)
		require.Len(t, m.keepers(id), 2)
	})
}

func TestRunningBroadcastOutlastsItsDisk(t *testing.T) {
	inMeshOf(t, "abc", withoutComposer(ownDisks), func(t *testing.T, m *testMesh) {
		r, put, _ := m.broadcast()
		put("90p_r.mp4", "init")
		for i := range 3 {
			put(fmt.Sprintf("90p_r_%05d.m4s", i), "media")
			put("state.json", fmt.Sprintf(`{"format":1,"runs":[{"id":"r","leg":1,"count":%d}],"stats":{"90p":{}}}`, i+1))
			time.Sleep(2 * followInterval)
		}
		m.lose(m.a)
		last := m.nodes[m.b.find(r.ID).Node]
		for _, name := range []string{"90p_r.mp4", "90p_r_00000.m4s", "90p_r_00002.m4s", "state-a.json"} {
			require.True(t, slices.Contains(m.keepers(name), last), name)
			require.Len(t, m.keepers(name), 2, name)
		}
	})
}

func TestTracksOfAStreamOutlastTheirDisk(t *testing.T) {
	inMeshOf(t, "abc", withoutComposer(ownDisks), func(t *testing.T, m *testMesh) {
		id := m.b.record(Request{Kind: OfRoom, Room: "r", Job: compose.Job{AwaitsStreams: true}})
		time.Sleep(5 * time.Second)
		m.lose(m.a)
		time.Sleep(5 * time.Second)
		last := m.nodes[m.b.find(id).Node]
		for _, name := range []string{"001-a/TR_", "002-" + string(last.id) + "/timeline"} {
			require.True(t, slices.Contains(m.keepers(name), last), name)
			require.Len(t, m.keepers(name), 2, name)
		}
	})
}

func TestRunningLegStaysInsideThePin(t *testing.T) {
	inMeshOf(t, "abcde", ownDisks, func(t *testing.T, m *testMesh) {
		m.locked(func() { m.pin = "a,e" })
		id := m.a.record(ofAda())
		time.Sleep(3 * time.Second)
		require.Equal(t, mesh.NodeID("e"), m.mirrorOfA(id).id)
	})
}
