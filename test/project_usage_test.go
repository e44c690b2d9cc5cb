package test

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// usageByRegion returns what a project has used this month.
func (n *testNode) usageByRegion(t *testing.T, id mesh.Project) map[mesh.Region]api.UsageRow {
	t.Helper()
	var usage api.ProjectUsage
	require.NoError(t, json.Unmarshal([]byte(n.asOperator(t, http.MethodGet, "/v1/projects/"+id.String()+"/usage", "")), &usage))
	rows := map[mesh.Region]api.UsageRow{}
	for _, r := range usage.Usage {
		rows[r.Region] = r
	}
	return rows
}

func TestUsageOutlastsAKilledNode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, func(c *node.Config) { c.Calls.DatabaseNode = "ap-south" }, "ap-south", "eu-west", "us-east")
		shop := nodes[0].newApplication(t, "shop")
		began := time.Now()
		alice := shop.join(t, nodes[1], "standup", "alice", personOptions{})
		bob := shop.join(t, nodes[2], "standup", "bob", personOptions{silent: true})
		joining := time.Since(began)
		bob.gets(t, alice)
		visitor := join(t, nodes[0], "standup", "visitor", personOptions{silent: true})
		time.Sleep(100 * time.Millisecond)
		visitor.Disconnect()
		time.Sleep(5 * time.Second)

		sent := func() int64 { return int64(nodes[2].rooms.Tally()[shop.id].BytesOut) }
		sentEarlier := sent()
		time.Sleep(1100 * time.Millisecond)
		stayed := time.Since(began)
		kill(t, nodes[2])
		alice.Disconnect()
		aliceStayed := time.Since(began)
		time.Sleep(3 * time.Second)

		rows, lost := nodes[1].usageByRegion(t, shop.id), joining+time.Second
		visit := nodes[1].usageByRegion(t, mesh.DefaultProject)
		require.Len(t, visit, 1)
		require.Positive(t, visit["ap-south"].ParticipantMinutes, "a short visit, to the default project's room")
		require.InDelta(t, aliceStayed.Minutes(), rows["eu-west"].ParticipantMinutes, lost.Minutes())
		require.InDelta(t, stayed.Minutes(), rows["us-east"].ParticipantMinutes, (lost + time.Second/10).Minutes())
		require.Positive(t, sentEarlier)
		require.GreaterOrEqual(t, rows["us-east"].BytesOut, sentEarlier, "all but the last second")
		require.LessOrEqual(t, rows["us-east"].BytesOut, sent())
		require.Greater(t, rows["eu-west"].BytesIn, bob.counter("alice", "audio").Load()*(12+3+10), "headers, sound and tags")
		require.Zero(t, rows["us-east"].BytesIn)
	})
}
