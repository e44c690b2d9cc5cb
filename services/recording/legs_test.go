package recording

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

func TestDrainWithOwnDisksGivesTheWholeRecording(t *testing.T) {
	for name, key := range map[string]string{"plain": "", "encrypted": strings.Repeat("ab", 32)} {
		t.Run(name, func(t *testing.T) {
			own := func(c *Config) { c.Storage.Folder, c.Storage.Key = "", key }
			inMeshOf(t, "abcde", own, func(t *testing.T, m *testMesh) {
				id := m.b.record(ofAda())
				for range 2 {
					time.Sleep(8 * time.Second)
					former := m.nodes[m.a.find(id).Node]
					m.drain(former.id)
					time.Sleep(8 * time.Second)
					m.a = m.nodes[former.find(id).Node]
					former.stop() // for good
				}
				r := m.a.end(id)
				require.Equal(t, []any{Complete, 3, ""}, []any{r.State, r.Leg, r.Warning}, r.Error)
				near(t, 32*time.Second, m.a.sound(r.Results[0].Path))
			})
		})
	}
}

// refuseMirrors keeps node a from finding a mirror, until the function that it returns is called.
func (m *testMesh) refuseMirrors() (end func()) {
	announce := func(protocol uint32) {
		for _, n := range m.all()[1:] {
			m.net.Describe(n.id, func(info *mesh.NodeInfo) { info.Protocol = protocol })
		}
	}
	announce(2)
	time.Sleep(time.Second)
	return func() { announce(mesh.Protocol) }
}

// crashWhileRecording returns a recording of 20 s, which has just been stopped. Node a has crashed after the first 14,
// of which it had no mirror.
func (m *testMesh) crashWhileRecording() (id string) {
	end := m.refuseMirrors()
	id = m.b.record(ofAda())
	time.Sleep(14 * time.Second)
	crash(m.a)
	end()
	time.Sleep(6 * time.Second)
	_, err := m.b.Stop(m.t.Context(), id)
	require.NoError(m.t, err)
	return id
}

func TestRecordingWaitsForTheLegOfACrashedNode(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		id := m.crashWhileRecording()
		time.Sleep(time.Minute)
		r := m.b.find(id)
		require.Equal(t, Ending, r.State)
		require.Contains(t, r.Details, "node a")
		m.start("a", m.a.dir)
		r = m.b.end(id)
		require.Equal(t, Complete, r.State, r.Error)
		require.Greater(t, m.nodes[r.Node].sound(r.Results[0].Path), 16*time.Second)
		require.Regexp(t, "nothing was recorded from 1[34]s to 1[67]s", r.Warning)
	})
}

func TestRecordingSaysWhatIsMissing(t *testing.T) {
	for name, after := range map[string]func(*testMesh){
		"the node stays away":           func(*testMesh) { time.Sleep(giveUpAfter) },
		"it returns with an empty disk": func(m *testMesh) { m.start("a", m.t.TempDir()) },
	} {
		t.Run(name, func(t *testing.T) {
			inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
				id := m.crashWhileRecording()
				after(m)
				r := m.b.end(id)
				require.Equal(t, Failed, r.State)
				require.Regexp(t, "from 0s to 1[67]s.*node a", r.Error)
				require.Greater(t, m.nodes[r.Node].sound(r.Results[0].Path), 2*time.Second, "the rest is kept")
			})
		})
	}
}

// failWithoutA returns a recording once it has failed for lack of the leg of node a.
func (m *testMesh) failWithoutA(id string) Recording {
	m.silence()
	time.Sleep(giveUpAfter + time.Minute)
	r := m.b.end(id)
	require.Equal(m.t, Failed, r.State)
	require.Contains(m.t, r.Error, "node a")
	return r
}

// awaitReturnOfA starts node a with its disk, and returns a recording after the mesh has had time to mend it.
func (m *testMesh) awaitReturnOfA(id string) Recording {
	m.b = m.running()[0]
	m.start("a", m.a.dir)
	time.Sleep(2 * time.Minute)
	return m.b.find(id)
}

func TestRecordingBecomesWholeHoweverLateItsNodeReturns(t *testing.T) {
	for name, meanwhile := range map[string]func(m *testMesh, last *node){
		"soon":          func(*testMesh, *node) {},
		"after a month": func(m *testMesh, _ *node) { m.restartAfter(30 * 24 * time.Hour) },
		"after the last node is lost": func(m *testMesh, last *node) {
			m.lose(last)
			time.Sleep(healed)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inMeshOf(t, "abcde", ownDisks, func(t *testing.T, m *testMesh) {
				failed := m.failWithoutA(m.crashWhileRecording())
				meanwhile(m, m.nodes[failed.Node])
				r := m.awaitReturnOfA(failed.ID)
				require.Equal(t, []any{Complete, ""}, []any{r.State, r.Error})
				require.Regexp(t, "^nothing was recorded from 1[34]s to 1[67]s[^;]*$", r.Warning)
				require.Equal(t, []State{Failed, Complete}, m.states()[len(m.states())-2:])
				last := m.nodes[r.Node]
				name := strings.TrimSuffix(r.Folder(), r.ID) + r.Results[0].Path
				require.Greater(t, last.sound(name), 16*time.Second)

				want, err := m.b.content(r.ID, r.Results[0].Path)
				require.NoError(t, err)
				m.lose(last)
				other := m.running()[0]
				got, err := other.content(r.ID, r.Results[0].Path)
				require.NoError(t, err)
				require.True(t, got == want, "the mirror has the whole too")
				require.Equal(t, Complete, other.find(r.ID).State)
			})
		})
	}
}

func TestRecordingWhoseNodeFailedAfterTheStopIsMadeOnItsReturn(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		for range cap(m.a.composers) {
			m.a.composers <- struct{}{}
		}
		end := m.refuseMirrors()
		id := m.b.record(ofAda())
		time.Sleep(8 * time.Second)
		_, err := m.b.Stop(t.Context(), id)
		require.NoError(t, err)
		time.Sleep(2 * time.Second)
		m.lose(m.a)
		end()
		m.failWithoutA(id)
		r := m.awaitReturnOfA(id)
		require.Equal(t, []any{Complete, ""}, []any{r.State, r.Error})
		near(t, 8*time.Second, m.nodes[r.Node].sound(r.Results[0].Path))
	})
}

func TestLateLegReachesTheBucketOfTheRequest(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		id, s3 := m.crashWhileRecording(), tests3.New()
		m.nodes[m.b.find(id).Node].sendTo(s3, id)
		shown := []Recording{m.failWithoutA(id)}
		s3.SetOutage(tests3.Refuse)
		require.Equal(t, Failed, m.awaitReturnOfA(id).State)
		s3.SetOutage(tests3.None)
		time.Sleep(expireInterval)
		require.Equal(t, Complete, m.b.find(id).State)
		whole, _ := s3.Object("x.webm")
		require.Greater(t, time.Duration(strings.Count(string(whole), "\x18\x01\x02"))*frameTime, 16*time.Second)
		require.Empty(t, m.keepers(id), "the sources were kept only until then")

		m.locked(func() { shown = append(shown, m.announced...) })
		for _, n := range m.running() {
			n.mu.Lock()
			for _, r := range append(n.allLocked(), slices.Collect(maps.Values(n.mirror.held))...) {
				shown = append(shown, *r)
			}
			n.mu.Unlock()
		}
		text, err := json.Marshal(shown)
		require.NoError(t, err)
		require.NotContains(t, string(text), `"`+tests3.Secret+`"`)
	})
}

func TestLateLegBringsBackNoErasedUser(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		m.enter("bob")
		q := ofAda()
		q.Kind, q.Sources, q.Job.Outputs[0].Source = OfRoom, nil, "TR_ada"
		end := m.refuseMirrors()
		id := m.b.record(q)
		time.Sleep(14 * time.Second)
		m.lose(m.a)
		end()
		time.Sleep(3 * time.Second)
		_, err := m.b.Stop(t.Context(), id)
		require.NoError(t, err)
		_, err = m.nodes[m.failWithoutA(id).Node].Erase(t.Context(), "bob")
		require.NoError(t, err)
		r := m.awaitReturnOfA(id)
		require.Equal(t, Complete, r.State, r.Error)
		require.Empty(t, m.keepers("TR_bob"))
	})
}

func TestLateLegOverwritesNoOtherRecording(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		failed := m.failWithoutA(m.crashWhileRecording())
		last, name := m.nodes[failed.Node], failed.Results[0].Path
		require.NoError(t, last.root.Remove(t.Context(), name))
		other := &Recording{ID: "EG_other", Request: failed.Request}
		claimed, err := last.claimOutput(t.Context(), other, &other.Request.Job.Outputs[0])
		require.True(t, claimed, err)
		require.NoError(t, last.root.Put(t.Context(), name, strings.NewReader("other")))
		r := m.awaitReturnOfA(failed.ID)
		require.Equal(t, Complete, r.State, r.Error)
		require.Contains(t, r.Results[0].Path, r.ID)
	})
}

func TestRecordingWhoseTrackFileIsGoneFails(t *testing.T) {
	inMeshOf(t, "abc", nil, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(10 * time.Second)
		m.drain("a")
		time.Sleep(10 * time.Second)
		file := m.b.events(id, timeline.File)[0].File
		require.NoError(t, os.Remove(filepath.Join(m.cfg.Storage.Folder, id, file)))
		r := m.b.end(id)
		require.Equal(t, Failed, r.State)
		require.Contains(t, r.Error, file)
	})
}

// In a rolling upgrade the former node has release 0.4, which names no earlier legs and gives none until it returns.
func TestLegOfAnEarlierReleaseIsCopiedAfterItsUpgrade(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		m.announceProtocol(2, "a")
		end := m.refuseMirrors() // as that release sends none
		id := m.b.record(ofAda())
		time.Sleep(8 * time.Second)
		m.drain("a")
		time.Sleep(8 * time.Second)
		m.a.stop()
		end()
		last := m.nodes[m.b.find(id).Node]
		last.mu.Lock()
		j := last.jobs[id]
		last.mu.Unlock()
		j.update(func(r *Recording) { r.Earlier = nil })
		_, err := m.b.Stop(t.Context(), id)
		require.NoError(t, err)
		time.Sleep(time.Minute)
		m.start("a", m.a.dir)
		r := m.b.end(id)
		require.Equal(t, Complete, r.State, r.Error)
		near(t, 16*time.Second, last.sound(r.Results[0].Path))
	})
}

func TestDrainedNodeMayStopOnceItsLegIsCopied(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(8 * time.Second)
		m.drain("a")
		require.Eventually(t, func() bool { return !m.a.HandingOver() }, 20*time.Second, 20*time.Millisecond)
		m.a.stop()
		r := m.b.end(id)
		require.Equal(t, []any{Complete, ""}, []any{r.State, r.Warning}, r.Error)
		near(t, r.Duration(), m.nodes[r.Node].sound(r.Results[0].Path))
	})
}
