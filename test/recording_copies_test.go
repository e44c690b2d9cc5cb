package test

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node/api"
)

func TestNodeWarnsOfItsOnlyCopyOfARecording(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		egress, id := defaultApplication.recordAlice(t, us)
		time.Sleep(3 * time.Second)
		_, err := egress.StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: id})
		require.NoError(t, err)
		awaitEnd(t, egress, id)
		awaitCount := func(want int) {
			t.Helper()
			require.Eventually(t, func() bool { return us.status(t).UnmirroredRecordings.Count == want },
				patience(t), 100*time.Millisecond)
		}
		const words = "1 of the recordings"
		drain := func() string {
			status, text := us.ask(t, testAdminToken, http.MethodPost, "/v1/drain", "")
			require.Less(t, status, 300, text)
			return text
		}
		awaitCount(0)

		kill(t, eu)
		awaitCount(1)
		folder := filepath.Join(us.cfg.DataDir, "recordings")
		file, err := os.Stat(filepath.Join(folder, "r.webm"))
		require.NoError(t, err)
		require.GreaterOrEqual(t, us.status(t).UnmirroredRecordings.Bytes, file.Size())
		var m api.Mesh
		us.get(t, "/v1/mesh", &m)
		require.Len(t, m.SinglePointsOfFailure, 1)
		require.Equal(t, us.cfg.ID, m.SinglePointsOfFailure[0].Node)
		require.Contains(t, m.SinglePointsOfFailure[0].Holds, "the only copy of "+words)
		require.Contains(t, drain(), words+" (in "+us.cfg.DataDir+"): keep its disk")

		runNode(t, eu.cfg)
		awaitCount(0)
		time.Sleep(5 * time.Second) // A node reuses the views of its last survey for a moment.
		_, text := us.page(t, "/v1/mesh")
		require.NotContains(t, text+drain(), "of the recordings")
	})
}
