package db

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestFileAsideExpiresOnlyWhileTheDatabaseWorks(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := placedMesh(t, "a", "b", "c")
		m.awaitCopies("a", "b", "c")
		n := m.others(m.leader())[0]
		file := filepath.Join(n.dir, asideDir, "19990101-000000-"+outdated+".db")
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, []byte("rows"), 0o600))
		restart := func(down time.Duration) {
			for _, n := range append(m.others(n), m.node(n.id)) {
				n.kill()
			}
			time.Sleep(down)
			m.start(n.id, n.dir)
			time.Sleep(2 * defendFor)
		}
		startOthers := func() {
			for _, o := range m.others(n) {
				m.start(o.id, o.dir)
			}
			time.Sleep(2 * defendFor)
		}

		for _, down := range []time.Duration{0, keepAside - time.Hour} {
			restart(down)
			startOthers()
			require.FileExists(t, file, "its time begins when a node first sees it")
		}
		restart(2 * time.Hour)
		require.FileExists(t, file)
		startOthers()
		left, err := os.ReadDir(filepath.Dir(file))
		require.NoError(t, err)
		require.Empty(t, left)
	})
}
