package recording

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// The folders in testdata are what released nodes have written: never change them. Each has the storage and the list of a recording of two legs, the
// first of which was cut off by a failure.
func TestEveryFormatOpens(t *testing.T) {
	for name, key := range map[string]string{"format-1": "", "format-1-encrypted": strings.Repeat("0", 64)} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", name))))
			stored := func(c *Config) { c.Storage.Folder, c.Storage.Key = filepath.Join(dir, "storage"), key }
			inCluster(t, stored, func(t *testing.T, m *testMesh) {
				m.c.stop()
				n := m.start("c", dir)
				all := n.listKnown(&Query{})
				require.Len(t, all, 1)
				r := all[0]
				require.Equal(t, []any{Complete, 2, OfSource}, []any{r.State, r.Leg, r.Request.Kind})
				require.Equal(t, []any{mesh.DefaultProject, "r", r.ID}, []any{r.project(), r.Request.Room.Local(), r.Folder()})
				require.Empty(t, n.listKnown(&Query{Project: shop}))
				near(t, 10*time.Second, r.Duration())
				require.Len(t, n.events(r.ID, timeline.Gap), 1)
				files := n.events(r.ID, timeline.File)
				require.Len(t, files, 2)
				near(t, 4*time.Second, n.sound(r.ID+"/"+files[0].File))
				near(t, 4*time.Second, n.sound(r.ID+"/"+files[1].File))
				near(t, 8*time.Second, n.sound(r.Results[0].Path))
			})
		})
	}
}
