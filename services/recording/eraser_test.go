package recording

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

func TestEraserTakesAUserOutOfEarlierRecordingsOnceTheyHaveEnded(t *testing.T) {
	inCluster(t, func(*Config) {}, func(t *testing.T, m *testMesh) {
		m.enter("bob")
		both := ofAda()
		both.Sources = append(both.Sources, "TR_bob")
		record := func() string {
			id := m.a.record(both)
			time.Sleep(time.Second)
			return id
		}
		fileOf := func(id, who string) string {
			for _, e := range m.a.events(id, timeline.File) {
				if e.Identity == who {
					return filepath.Join(m.cfg.Storage.Folder, id, e.File)
				}
			}
			return ""
		}
		earlier, erasure, eraser := record(), time.Now(), m.a.NewEraser()
		erase := func() bool {
			again, err := eraser.Erase(t.Context(), func(_ mesh.Project, user string) time.Time {
				return map[string]time.Time{"ada": erasure}[user]
			})
			require.NoError(t, err)
			return again
		}
		require.True(t, erase(), "it has not ended")
		m.a.end(earlier)
		later := record()
		m.a.end(later)
		require.FileExists(t, fileOf(earlier, "ada"))

		require.False(t, erase())
		require.NoFileExists(t, fileOf(earlier, "ada"))
		require.FileExists(t, fileOf(earlier, "bob"))
		require.FileExists(t, fileOf(later, "ada"), "somebody has got the ID since")
	})
}
