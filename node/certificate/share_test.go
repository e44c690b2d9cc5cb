package certificate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestChallengesReachEveryNode(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		start := func(id mesh.NodeID) (*Challenges, *clustertest.Node) {
			n := m.Add(id)
			defer n.Start()
			return SharedChallenges(n.Cluster, testLog(t)), n
		}
		a, _ := start("a")
		b, _ := start("b")
		_, dead := start("dead")
		time.Sleep(time.Second)
		dead.Kill()

		c, began := challenge{domain: "call.example.org", token: "a", keyAuth: "a.thumb"}.acme(), time.Now()
		require.NoError(t, a.Present(t.Context(), c))
		require.NoError(t, a.Wait(t.Context(), c))
		require.Less(t, time.Since(began), shareTimeout, "a silent node is not waited for")
		require.Len(t, b.TXT("call.example.org"), 1)

		_, err := a.share.Call(t.Context(), "b", message("call", "c"))
		require.Error(t, err)
		require.Empty(t, b.TXT("call"))
	})
}
