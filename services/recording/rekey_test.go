package recording

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/storage"
)

var formerKey, nextKey = strings.Repeat("ab", 32), strings.Repeat("cd", 32)

func (m *testMesh) restartWithKeys(key, old string, nodes ...*node) {
	m.cfg.Storage.Key, m.cfg.Storage.OldKey = key, old
	for _, n := range nodes {
		n.stop()
		m.start(n.id, n.dir)
		time.Sleep(5 * time.Second)
	}
	m.a, m.b, m.c = m.nodes["a"], m.nodes["b"], m.nodes["c"]
	time.Sleep(4 * rekeyInterval)
}

func (m *testMesh) problems() (all string) {
	for _, n := range m.running() {
		all += n.Problem(time.Now()) + "\n"
	}
	return all
}

// requireKey checks that one key opens every file of every node.
func (m *testMesh) requireKey(key string) {
	m.t.Helper()
	for _, n := range m.running() {
		store, err := storage.Open(storage.Config{Folder: n.storage.Folder, Key: key})
		require.NoError(m.t, err)
		for _, name := range filesIn(m.t, n.storage.Folder) {
			f, err := store.Open(m.t.Context(), name)
			require.NoError(m.t, err)
			require.NoError(m.t, f.Close())
		}
	}
}

func TestStorageKeyIsRotated(t *testing.T) {
	for name, change := range storages {
		t.Run(name, func(t *testing.T) {
			encrypted := func(c *Config) {
				if c.Storage.Key = formerKey; change != nil {
					change(c)
				}
			}
			inMeshOf(t, "abc", encrypted, func(t *testing.T, m *testMesh) {
				id := m.a.recordFor(time.Second, to("ada", "x.webm")).ID
				m.locked(func() { m.pin = "a,b" })
				m.a.recordFor(time.Second, to("ada", "pinned.webm"))
				m.locked(func() { m.pin = "" })
				want, err := m.a.content(id, "x.webm")
				require.NoError(t, err)
				m.restartWithKeys(formerKey, nextKey, m.a, m.b, m.c)

				running := m.a.record(to("ada", "across.webm"))
				time.Sleep(3 * time.Second)
				m.restartWithKeys(nextKey, formerKey, m.a, m.b)
				require.Contains(t, m.problems(), "node c has another recording.storage.key")
				require.NotContains(t, m.problems(), "remove it")
				m.requireServed(id, want)

				m.restartWithKeys(nextKey, formerKey, m.c)
				require.Contains(t, m.problems(), "remove it")
				require.NotContains(t, m.problems(), "keep")
				m.requireKey(nextKey)
				require.Equal(t, Complete, m.b.end(running).State)
				m.silence()

				m.restartWithKeys(nextKey, "", m.a, m.b, m.c)
				require.Empty(t, strings.TrimSpace(m.problems()))
				m.lose(m.a)
				m.requireServed(id, want)
			})
		})
	}
}

func TestOldKeyIsNeededForADamagedFile(t *testing.T) {
	inMeshOf(t, "abc", func(c *Config) { c.Storage.Key = formerKey }, func(t *testing.T, m *testMesh) {
		id := m.a.recordFor(time.Second, to("ada", "x.webm")).ID
		m.silence()
		require.NoError(t, os.Truncate(filepath.Join(m.cfg.Storage.Folder, "x.webm"), 200))
		m.restartWithKeys(nextKey, formerKey, m.a, m.b, m.c)
		require.Contains(t, m.problems(), "damaged or not accessible: 1;")
		require.NoError(t, m.a.Delete(t.Context(), id))
		time.Sleep(expireInterval + rekeyInterval)
		require.Contains(t, m.problems(), "remove it")
	})
}

func TestAnotherKeyIsNamedAndLosesNothing(t *testing.T) {
	key := strings.Repeat("ab", 32)
	inMeshOf(t, "a", func(c *Config) { c.Storage.Key = key }, func(t *testing.T, m *testMesh) {
		r := m.a.recordFor(time.Second, to("ada", "x.webm"))
		m.silence()
		m.cfg.Storage.Key = strings.Repeat("ac", 32)
		m.restartAfter(time.Second)
		a := m.nodes["a"]
		_, err := a.content(r.ID, "x.webm")
		require.ErrorContains(t, err, "another key")
		require.Contains(t, a.Problem(time.Now()), "another key")
		require.ErrorContains(t, a.Delete(t.Context(), r.ID), "another key")

		m.cfg.Storage.Key = key
		m.restartAfter(time.Second)
		require.NoError(t, m.nodes["a"].Delete(t.Context(), r.ID))
		m.requireGone(r.ID)
	})
}
