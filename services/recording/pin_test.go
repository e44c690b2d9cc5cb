package recording

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Each node is in the region of its name.
func TestRecordingOfAPinnedRoomStaysInItsRegions(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		m.locked(func() { m.pin = "a,g" })
		id := m.b.record(ofAda())
		onlyInside := func() {
			t.Helper()
			for _, n := range m.nodes {
				if n.id != "a" && n.id != "g" {
					require.False(t, n.knows(id), n.id)
				}
			}
		}
		time.Sleep(time.Second)
		onlyInside()
		require.True(t, m.c.recorded()["r"])
		m.a.kill()
		time.Sleep(5 * time.Second)
		require.EqualValues(t, "g", m.c.find(id).Node)
		onlyInside()
		m.nodes["g"].kill()
		m.net.Unlist("g")
		time.Sleep(time.Minute)
		onlyInside()
		_, err := m.b.Start(t.Context(), ofAda())
		require.ErrorIs(t, err, ErrUnavailable)
		require.ErrorContains(t, err, "pinned to a,g")
	})
}

func TestPinnedRoomIsNotComposedByWorkers(t *testing.T) {
	inCluster(t, func(c *Config) { c.Compose = ComposeOnWorker }, func(t *testing.T, m *testMesh) {
		m.locked(func() { m.pin = "a" })
		_, err := m.a.Start(t.Context(), ofAda())
		require.ErrorIs(t, err, ErrState)
		require.ErrorContains(t, err, "pinned to a")
	})
}
