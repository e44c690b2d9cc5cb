package raft

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A founder has lost its disk, hears of its mesh, and crashes before it has rejoined. The other nodes are down by then.
func TestANodeThatHasHeardOfAGroupFoundsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, dir := newMemMesh(), t.TempDir()
		a := start(t, m, "a", "us", dir, bootstrap)
		a.heard("b", "RC_old")
		a.kill(t)

		a = start(t, m, "a", "us", dir, bootstrap)
		time.Sleep(time.Minute)
		require.Empty(t, a.Status().ClusterID)
		file := filepath.Join(dir, "a", groupFile)
		require.Contains(t, a.Status().WaitsFor, file)
		a.kill(t)

		require.NoError(t, os.Remove(file))
		requireOneGroup(t, start(t, m, "a", "us", dir, bootstrap))
	})
}
