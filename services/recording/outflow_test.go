package recording

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/project"
)

// The node serves 1 MB/s. The shop's viewers ask for ten times that, and the clinic's for a third of it.
func TestProjectsShareTheHLSOfANode(t *testing.T) {
	inMeshOf(t, "abc", withoutComposer(func(c *Config) { c.HLS.MaxMbps = 8 }), func(t *testing.T, m *testMesh) {
		const segment = "90p_r_00001.m4s"
		m.projects.Store(project.NewSet(
			&project.Project{ID: shop, State: project.Active}, &project.Project{ID: clinic, State: project.Active}))
		_, putShop, readShop := m.broadcastIn(shop)
		_, putClinic, readClinic := m.broadcastIn(clinic)
		putShop(segment, strings.Repeat("x", 100_000))
		putClinic(segment, strings.Repeat("x", 100_000))
		served := 0
		for i := range 3000 {
			if _, err := readShop(m.b, segment); err == nil {
				served++
			}
			if i%30 == 0 {
				_, err := readClinic(m.b, segment)
				require.NoError(t, err, "after %d ms", 10*i)
			}
			time.Sleep(10 * time.Millisecond)
		}
		require.InDelta(t, 200, served, 30, "the shop gets the rest")
	})
}
