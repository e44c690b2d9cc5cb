package recording

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// stall replaces a node with one that answers probes, but no question about recordings.
func (m *testMesh) stall(id mesh.NodeID) {
	m.nodes[id].stop()
	peer := m.net.Add(id)
	service := peer.Service("recording", limits)
	for _, name := range []string{"list", "recorded", "index.find"} {
		cluster.NewMethod(service, name, time.Minute, func(ctx context.Context, _ mesh.NodeID, _ *struct{}) (*struct{}, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
	}
	peer.Start()
	m.drain(id)
	time.Sleep(time.Second)
}

func TestRoomIsRecordedAlthoughItsFirstHomeDoesNotAnswer(t *testing.T) {
	for name, fail := range map[string]func(*testMesh, mesh.NodeID){
		"killed": func(m *testMesh, id mesh.NodeID) { m.nodes[id].kill() }, "stalled": (*testMesh).stall,
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, nil, func(t *testing.T, m *testMesh) {
				m.b.record(ofAda())
				time.Sleep(time.Second)
				homes := slices.DeleteFunc(m.a.cluster.Homes("r", 8), func(id mesh.NodeID) bool { return id == "a" })
				fail(m, homes[0])
				began := time.Now()
				require.Equal(t, map[mesh.RoomName]bool{"r": true}, m.nodes[homes[6]].recorded())
				require.Less(t, time.Since(began), 2*briefTimeout)
			})
		})
	}
}

func TestHomeThatStallsDelaysASuccessorLittle(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		m.stall(m.a.coordinator("r", ""))
		heir := m.heirOfA()
		m.a.kill()
		time.Sleep(8 * time.Second)
		require.Equal(t, 2, heir.listKnown(&Query{ID: id})[0].Leg)
	})
}

func TestRequestThatIsGivenUpBeginsNoSecondRecording(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		coordinator := m.nodes[m.a.coordinator("r", "")]
		m.net.Delay(100 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err := coordinator.Start(ctx, ofAda())
		require.ErrorIs(t, err, ErrUnavailable)
		time.Sleep(2 * time.Second)
		for _, r := range m.a.List(t.Context(), Query{}) {
			require.EqualValues(t, "a", r.Node)
		}
	})
}
