package recording

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// healed is longer than the mesh takes to give up a node, and to replace its mirrors.
const healed = giveUpAfter + 2*mirrorInterval

// withFiles runs a test with own disks, after node a has ended a recording into x.webm. It gets that file's content.
func withFiles(t *testing.T, letters string, test func(t *testing.T, m *testMesh, r Recording, want string)) {
	inMeshOf(t, letters, ownDisks, func(t *testing.T, m *testMesh) {
		r := m.a.recordFor(time.Second, to("ada", "x.webm"))
		m.silence()
		want, err := m.a.content(r.ID, "x.webm")
		require.NoError(t, err)
		time.Sleep(time.Second)
		test(t, m, r, want)
	})
}

// lose crashes a node, and lets the others notice.
func (m *testMesh) lose(n *node) {
	crash(n)
	m.net.Unlist(n.id)
	time.Sleep(5 * time.Second)
}

func (m *testMesh) running() (nodes []*node) {
	for _, n := range m.all() {
		n.mu.Lock()
		if n.ctx != nil {
			nodes = append(nodes, n)
		}
		n.mu.Unlock()
	}
	return nodes
}

// keepers returns the running nodes whose disks have a file with a part in its name.
func (m *testMesh) keepers(part string) (nodes []*node) {
	for _, n := range m.running() {
		if strings.Contains(strings.Join(filesIn(m.t, n.storage.Folder), "\n"), part) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

func (m *testMesh) mirrorOfA(id string) *node {
	nodes := m.keepers(id)
	require.Len(m.t, nodes, 2)
	require.Same(m.t, m.nodes["a"], nodes[0])
	return nodes[1]
}

func (m *testMesh) requireServed(id, want string) {
	m.t.Helper()
	for _, n := range m.running() {
		for _, q := range []Query{{}, {Room: "r"}, {ID: id}} {
			require.Contains(m.t, idsOf(n.List(m.t.Context(), q)), id, "%+v at %s", q, n.id)
		}
		text, err := n.content(id, "x.webm")
		require.NoError(m.t, err, n.id)
		require.True(m.t, text == want, n.id)
	}
}

func idsOf(list []Recording) (ids []string) {
	for i := range list {
		ids = append(ids, list[i].ID)
	}
	return ids
}

func (m *testMesh) requireGone(id string) {
	m.t.Helper()
	require.Empty(m.t, m.keepers(id))
	require.Empty(m.t, m.keepers("x.webm"))
	for _, n := range m.running() {
		require.Empty(m.t, n.List(m.t.Context(), Query{}), n.id)
		require.Empty(m.t, filesIn(m.t, n.files.dir, n.mirror.files.dir), n.id)
	}
}

func (m *testMesh) onlyCopies() (all int) {
	for _, n := range m.running() {
		recordings, _ := n.OnlyCopies()
		all += recordings
	}
	return all
}

// restartAfter stops all nodes, so that a long time passes at once, and starts those that ran.
func (m *testMesh) restartAfter(d time.Duration) {
	nodes := m.running()
	for _, n := range nodes {
		n.stop()
	}
	time.Sleep(d)
	for _, n := range nodes {
		m.start(n.id, n.dir)
	}
	time.Sleep(10 * time.Second)
}

func TestRecordingOutlastsEachOfItsNodesInTurn(t *testing.T) {
	for name, age := range map[string]time.Duration{"recent": 0, "beyond the records": remembered + time.Hour} {
		t.Run(name, func(t *testing.T) {
			withFiles(t, "abcde", func(t *testing.T, m *testMesh, r Recording, want string) {
				m.restartAfter(age)
				for _, lost := range []string{"its node", "its mirror", "its node"} {
					require.Zero(t, m.onlyCopies())
					nodes := m.keepers(r.ID)
					require.Len(t, nodes, 2)
					if (nodes[0].id == nodes[0].find(r.ID).Node) != (lost == "its node") {
						nodes[0], nodes[1] = nodes[1], nodes[0]
					}
					m.lose(nodes[0])
					m.requireServed(r.ID, want)
					recordings, bytes := nodes[1].OnlyCopies()
					require.Equal(t, 1, recordings, lost)
					require.Greater(t, bytes, int64(len(want)))
					time.Sleep(healed)
				}
				require.Len(t, m.keepers(r.ID), 2)
				require.NoError(t, m.running()[0].Delete(t.Context(), r.ID))
				time.Sleep(time.Second)
				m.requireGone(r.ID)
			})
		})
	}
}

func TestNodeThatReturnsWithAnEmptyDiskLosesNothing(t *testing.T) {
	for name, age := range map[string]time.Duration{"recent": 0, "beyond the records": remembered + time.Hour} {
		t.Run(name, func(t *testing.T) {
			withFiles(t, "abc", func(t *testing.T, m *testMesh, r Recording, want string) {
				m.restartAfter(age)
				for _, n := range append(m.all(), m.all()...) {
					crash(m.nodes[n.id])
					m.start(n.id, t.TempDir())
					time.Sleep(10 * time.Second)
					m.requireServed(r.ID, want)
					require.Len(t, m.keepers(r.ID), 2, n.id)
				}
			})
		})
	}
}

func TestNodeThatReturnsLateKeepsItsFilesInPlace(t *testing.T) {
	withFiles(t, "abc", func(t *testing.T, m *testMesh, r Recording, want string) {
		m.restartAfter(remembered + time.Hour)
		m.lose(m.nodes["a"])
		time.Sleep(healed)
		a := m.start("a", m.nodes["a"].dir)
		time.Sleep(10 * time.Second)
		require.FileExists(t, filepath.Join(a.storage.Folder, "x.webm"))
		owner := m.mirrorOfA(r.ID)
		require.Equal(t, owner.id, a.find(r.ID).Node)
		require.Empty(t, filesIn(t, a.files.dir))
		m.lose(owner)
		m.requireServed(r.ID, want)
	})
}

func TestDeletionReachesTheNodeThatWasAway(t *testing.T) {
	for _, away := range []string{"its node", "its mirror"} {
		t.Run(away, func(t *testing.T) {
			withFiles(t, "abcd", func(t *testing.T, m *testMesh, r Recording, _ string) {
				m.restartAfter(remembered + time.Hour)
				n := m.mirrorOfA(r.ID)
				if away == "its node" {
					n = m.nodes["a"]
				}
				m.lose(n)
				require.NoError(t, m.running()[2].Delete(t.Context(), r.ID))
				m.restartAfter(remembered + time.Hour)
				m.start(n.id, n.dir)
				time.Sleep(healed)
				m.requireGone(r.ID)
			})
		})
	}
}

func TestDeletionDoesNotTakeSilenceForAbsence(t *testing.T) {
	withFiles(t, "abcde", func(t *testing.T, m *testMesh, r Recording, _ string) {
		m.restartAfter(remembered + time.Hour)
		nodes := m.running()
		asked := nodes[slices.IndexFunc(nodes, func(n *node) bool { return !n.knows(r.ID) })]
		require.ErrorIs(t, asked.Delete(t.Context(), "EG_other"), ErrNotFound)
		for _, n := range nodes {
			if n.knows(r.ID) {
				asked.peer.Cut(n.peer)
			}
		}
		require.ErrorIs(t, asked.Delete(t.Context(), r.ID), ErrUnavailable)
	})
}

func TestRetentionGoesOnAtTheMirror(t *testing.T) {
	withFiles(t, "abc", func(t *testing.T, m *testMesh, r Recording, _ string) {
		m.lose(m.a)
		m.cfg.Keep = time.Hour
		m.restartAfter(time.Hour)
		time.Sleep(healed + expireInterval)
		m.requireGone(r.ID)
	})
}

func TestErasureReachesEveryMirror(t *testing.T) {
	for _, away := range []string{"nobody", "its node", "its mirror"} {
		t.Run(away, func(t *testing.T) {
			inMeshOf(t, "abcd", ownDisks, func(t *testing.T, m *testMesh) {
				m.enter("bob")
				q := to("ada", "x")
				q.Sources = append(q.Sources, "TR_bob")
				id := m.a.record(q)
				time.Sleep(2 * time.Second)
				r := m.a.end(id)
				m.silence()
				time.Sleep(time.Second)
				require.Len(t, m.keepers("TR_bob"), 2)
				require.NoError(t, m.a.root.Put(t.Context(), id+"/000-b/TR_bob-unnamed.webm", strings.NewReader("x")))
				n := map[string]*node{"its node": m.a, "its mirror": m.mirrorOfA(r.ID)}[away]
				if n != nil {
					m.lose(n)
				}
				for _, n := range m.running() {
					_, err := n.Erase(t.Context(), "bob")
					require.NoError(t, err)
				}
				require.Empty(t, m.keepers("TR_bob"))
				if time.Sleep(time.Second); n != nil {
					m.start(n.id, n.dir)
				}
				time.Sleep(10 * time.Second)
				require.Empty(t, m.keepers("TR_bob"))
				require.Len(t, m.keepers("TR_ada"), 2)
			})
		})
	}
}

func (m *testMesh) pinProject(p mesh.Project, regions ...mesh.Region) {
	settings := project.Settings{Regions: regions}
	m.projects.Store(project.NewSet(&project.Project{ID: p, State: project.Active, Settings: settings}))
}

func TestMirrorSharesNoPathWithItsNode(t *testing.T) {
	inMeshOf(t, "ab", ownDisks, func(t *testing.T, m *testMesh) {
		ofA := m.a.recordFor(time.Second, to("ada", "x.webm"))
		m.change("ada", func(p *mesh.Participant) { p.Node = "b" })
		ofB := m.b.recordFor(3*time.Second, to("ada", "x.webm"))
		require.Equal(t, []any{mesh.NodeID("b"), "x.webm"}, []any{ofB.Node, ofB.Results[0].Path})
		m.silence()
		want := map[string]string{}
		for _, id := range []string{ofA.ID, ofB.ID} {
			want[id], _ = m.a.content(id, "x.webm")
		}
		time.Sleep(time.Second)
		m.lose(m.a)
		time.Sleep(healed)
		m.requireServed(ofA.ID, want[ofA.ID])
		require.NoError(t, m.b.Delete(t.Context(), ofA.ID))
		m.requireServed(ofB.ID, want[ofB.ID])
	})
}

func TestMirrorStaysInsideThePins(t *testing.T) {
	inMeshOf(t, "abcde", ownDisks, func(t *testing.T, m *testMesh) {
		m.pinProject(shop)
		m.locked(func() { m.pin = "a,d,e" })
		id := m.a.record(ofAdaIn(shop))
		time.Sleep(time.Second)
		m.a.endIn(shop, id)
		m.silence()
		time.Sleep(time.Second)
		first := m.mirrorOfA(id).id
		other := map[mesh.NodeID]mesh.NodeID{"d": "e", "e": "d"}[first]
		require.NotEmpty(t, other, first)

		m.pinProject(shop, "a", "b", mesh.Region(other))
		time.Sleep(expireInterval + 2*mirrorInterval)
		require.Equal(t, other, m.mirrorOfA(id).id)
		m.pinProject(shop, "a", "b")
		time.Sleep(expireInterval + 2*mirrorInterval)
		require.Len(t, m.keepers(id), 1)
		require.Equal(t, 1, m.onlyCopies())
	})
}

func TestDeletedProjectLeavesNoMirror(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		m.pinProject(shop)
		id := m.a.record(ofAdaIn(shop))
		time.Sleep(time.Second)
		m.a.endIn(shop, id)
		time.Sleep(time.Second)
		m.mirrorOfA(id)
		for _, n := range m.all() {
			require.NoError(t, n.DeleteProject(t.Context(), shop))
		}
		time.Sleep(time.Minute)
		m.requireGone(id)
	})
}

// Release 0.4 has stored the same list entries and files.
func TestRecordingGetsItsMirrorAfterTheUpgrade(t *testing.T) {
	own := func(c *Config) { c.Storage.Folder, c.Storage.Key = "", strings.Repeat("ab", 32) }
	inMeshOf(t, "abc", own, func(t *testing.T, m *testMesh) {
		m.announceProtocol(2, "a", "b", "c")
		r := m.a.recordFor(time.Second, to("ada", "x.webm"))
		m.silence()
		want := strings.Repeat("0123456789", legPieceBytes/4)
		require.NoError(t, m.a.root.Put(t.Context(), "x.webm", strings.NewReader(want)))
		time.Sleep(time.Minute)
		require.Len(t, m.keepers(r.ID), 1)
		require.Equal(t, 1, m.onlyCopies())
		m.restartAfter(remembered + time.Hour)
		m.lose(m.nodes["a"])
		m.requireServed(r.ID, want)
	})
}

func TestNodeThatCannotStoreAMirrorIsPassedOver(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		id := m.a.record(ofAda())
		nodes := m.a.mirrorCandidates(new(m.a.find(id)))
		require.NoError(t, os.WriteFile(m.nodes[nodes[0]].storage.Folder, nil, 0o600))
		time.Sleep(time.Second)
		m.a.end(id)
		time.Sleep(time.Second)
		require.Equal(t, nodes[1], m.mirrorOfA(id).id)
	})
}

func TestEphemeralNodeMayStopOnceItsRecordingsAreMirrored(t *testing.T) {
	inMeshOf(t, "abcde", ownDisks, func(t *testing.T, m *testMesh) {
		for _, id := range []mesh.NodeID{"a", "b", "c", "e"} {
			m.net.Describe(id, func(info *mesh.NodeInfo) { info.Ephemeral = true })
		}
		m.net.Delay(100 * time.Millisecond)
		end := m.refuseMirrors()
		r := m.a.recordFor(time.Second, to("ada", "x.webm"))
		m.silence()
		m.drain("a")
		end()
		require.Eventually(t, m.a.HandingOver, time.Second, 20*time.Millisecond)
		require.Eventually(t, func() bool { return !m.a.HandingOver() }, time.Minute, 20*time.Millisecond)
		require.EqualValues(t, "d", m.mirrorOfA(r.ID).id)
	})
}

func TestHLSOutlastsItsNode(t *testing.T) {
	inMeshOf(t, "abc", withoutComposer(ownDisks), func(t *testing.T, m *testMesh) {
		r, put, read := m.broadcast()
		put("90p_r_00001.m4s", "media")
		m.a.mu.Lock()
		j := m.a.jobs[r.ID]
		m.a.mu.Unlock()
		j.stop(now(), os.ErrClosed)
		j.composer.cancel()
		m.a.end(r.ID)
		time.Sleep(time.Second)
		m.lose(m.a)
		for _, n := range m.running() {
			text, err := read(n, "90p_r_00001.m4s")
			require.NoError(t, err)
			require.Equal(t, "media", text)
		}
	})
}

func TestEphemeralMirrorHandsOnWhatItStandsInFor(t *testing.T) {
	withFiles(t, "abcd", func(t *testing.T, m *testMesh, r Recording, want string) {
		n := m.mirrorOfA(r.ID)
		m.lose(m.a)
		m.net.Describe(n.id, func(info *mesh.NodeInfo) { info.Ephemeral, info.Draining = true, true })
		require.Eventually(t, n.HandingOver, time.Second, 20*time.Millisecond)
		require.Eventually(t, func() bool { return !n.HandingOver() }, time.Minute, 20*time.Millisecond)
		m.lose(n)
		m.requireServed(r.ID, want)
	})
}

func TestOldRecordingInASharedStorageOutlastsItsNodes(t *testing.T) {
	inMeshOf(t, "abcde", nil, func(t *testing.T, m *testMesh) {
		m.announceProtocol(2, "b", "c", "d", "e") // Release 0.4 has left no mirrors.
		r := m.a.recordFor(time.Second, to("ada", "x.webm"))
		m.silence()
		want, err := m.a.content(r.ID, "x.webm")
		require.NoError(t, err)
		m.restartAfter(remembered + time.Hour)
		for range 2 {
			require.Zero(t, m.onlyCopies())
			m.lose(m.nodes[m.running()[0].find(r.ID).Node])
			m.requireServed(r.ID, want)
			time.Sleep(healed)
		}
		m.cfg.Keep = remembered
		m.restartAfter(time.Minute)
		m.start("a", m.nodes["a"].dir)
		time.Sleep(time.Minute)
		m.requireGone(r.ID)
	})
}

func TestEntryWithoutFilesOutlastsItsNode(t *testing.T) {
	inMeshOf(t, "abc", nil, func(t *testing.T, m *testMesh) {
		r := m.a.recordFor(time.Second, to("ada", "x.webm"))
		m.silence()
		require.NoError(t, os.RemoveAll(m.cfg.Storage.Folder))
		m.restartAfter(remembered + time.Hour)
		m.lose(m.nodes["a"])
		require.NoError(t, m.running()[0].Delete(t.Context(), r.ID))
		time.Sleep(time.Second)
		m.requireGone(r.ID)
	})
}

func TestNodeWithAnotherStorageIsNoMirror(t *testing.T) {
	for name, folder := range map[string]string{"its own disk": "", "another shared one": t.TempDir()} {
		t.Run(name, func(t *testing.T) {
			inMeshOf(t, "ab", nil, func(t *testing.T, m *testMesh) {
				m.b.stop()
				m.cfg.Storage.Folder = folder
				b := m.start("b", m.b.dir)
				time.Sleep(5 * time.Second)
				m.a.recordFor(time.Second, to("ada", "x.webm"))
				time.Sleep(time.Minute)
				require.Empty(t, filesIn(t, b.mirror.files.dir))
				require.Zero(t, m.onlyCopies(), "the other node has its record")
			})
		})
	}
}
