package recording

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestFullDiskEndsARecordingWithWhatItHas(t *testing.T) {
	dir := testneed.Disk(t, "size=4m")
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		m.a.stop()
		m.a = m.start("a", dir)
		time.Sleep(3 * time.Second)
		id := m.a.record(ofAda())
		time.Sleep(3 * time.Second)
		synctest.Wait() // the recording does not free space while the disk is filled
		require.ErrorIs(t, os.WriteFile(filepath.Join(dir, "filler"), make([]byte, 4<<20), 0o600), syscall.ENOSPC)
		time.Sleep(10 * time.Second)
		r := m.b.find(id)
		require.Equal(t, Failed, r.State)
		require.Contains(t, r.Error, "no space for recordings")
		require.Zero(t, m.recording())
		require.Greater(t, m.b.sound(id+"/"+m.b.events(id, timeline.File)[0].File), 2*time.Second)

		id = m.a.record(ofAda())
		time.Sleep(time.Second)
		require.Equal(t, []State{Starting, Active, Ending, Failed}, m.states()[:4])
		require.Contains(t, m.b.find(id).Error, "no space for recordings")
	})
}
