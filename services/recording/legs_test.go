package recording

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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

// crashWhileRecording returns a recording of 20 s, which has just been stopped. Node a has crashed after the first 14.
func (m *testMesh) crashWhileRecording() (id string) {
	id = m.b.record(ofAda())
	time.Sleep(14 * time.Second)
	crash(m.a)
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
		id := m.b.record(ofAda())
		time.Sleep(8 * time.Second)
		m.drain("a")
		time.Sleep(8 * time.Second)
		m.a.stop()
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
